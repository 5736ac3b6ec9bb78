namespace PaxosStore.Testing.Processes;

/// <summary>
/// Runs a member as a real process. Tests can kill, pause, resume and restart it with the same data and ports.
/// </summary>
internal sealed class MemberProcess : IDisposable
{
    private readonly Target _target;
    private readonly string[] _flags;
    private readonly string _clientScheme;
    private readonly string _peerScheme;
    private readonly int _securePort;
    private readonly List<BackgroundProcess> _processes = [];
    private string[] _join = [];
    private BackgroundProcess? _process;
    private long _logStart;

    public MemberProcess(
        ClusterPlan plan,
        string name,
        string directory,
        MemberPorts ports,
        IEnumerable<string> extraFlags
    )
    {
        _target = plan.Journals.UsesSql && !plan.Target.HasSqlStorage ? Target.Managed : plan.Target;
        _clientScheme = plan.ClientScheme;
        _peerScheme = plan.PeerScheme;
        _securePort = plan.SecurePort;
        Name = name;
        Ports = ports;
        DataDirectory = Path.Combine(directory, name + ".data");
        LogFile = Path.Combine(directory, name + ".log");
        _flags = [.. OwnFlags(), .. plan.Journals.FlagsOf(name, DataDirectory), .. extraFlags];
        AppDomain.CurrentDomain.ProcessExit += OnHarnessExit;
    }

    public string Name { get; }

    public MemberPorts Ports { get; }

    public string DataDirectory { get; }

    public string LogFile { get; }

    /// <summary>
    /// Gets or sets a wrapper command, such as env, that starts the member. The wrapper must exec the member's process.
    /// </summary>
    public IReadOnlyList<string> Wrapper { get; set; } = [];

    public string ClientUrl => $"{_clientScheme}://127.0.0.1:{Ports.Client}";

    /// <summary>Gets the URL that peers use to reach the member.</summary>
    public string PeerUrl => $"{_peerScheme}://127.0.0.1:{Ports.Advertised}";

    public bool IsRunning => _process is { HasExited: false };

    public bool WasStarted => _process is not null;

    public int Pid => _process?.Id ?? throw new InvalidOperationException($"{Name} was never started");

    /// <summary>Gets the exit code of the last process.</summary>
    public int ExitCode => _process?.ExitCode ?? throw new InvalidOperationException($"{Name} was never started");

    /// <summary>Gets the log since the last start.</summary>
    public string LogSinceStart
    {
        get
        {
            if (!File.Exists(LogFile))
            {
                return "";
            }

            using var stream = new FileStream(LogFile, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
            stream.Seek(Math.Min(_logStart, stream.Length), SeekOrigin.Begin);
            return new StreamReader(stream).ReadToEnd();
        }
    }

    /// <summary>Gets the last lines of the log, for failure messages.</summary>
    public string LogTail => $"--- {LogFile}\n" + string.Join('\n', LogSinceStart.Split('\n').TakeLast(30));

    /// <summary>Gets the size of the data directory, in bytes.</summary>
    public long DataBytes => DataFiles.Size(DataDirectory);

    /// <summary>Gets the resident memory in megabytes.</summary>
    public double ResidentMegabytes =>
        long.Parse(
            File.ReadLines($"/proc/{Pid}/status")
                .First(l => l.StartsWith("VmRSS:", StringComparison.Ordinal))
                .Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries)[1]
        ) / 1024.0;

    /// <summary>Sets <c>--join</c> if the flags name none of the other members, as an operator must.</summary>
    public void Introduce(IReadOnlyList<MemberProcess> others)
    {
        var knowsOne = others.Any(other => _flags.Any(flag => flag.Contains(other.PeerUrl, StringComparison.Ordinal)));
        _join = knowsOne ? [] : ["--join", string.Join(',', others.Select(other => other.PeerUrl))];
    }

    /// <summary>Starts the process.</summary>
    public void Start()
    {
        if (IsRunning)
        {
            throw new InvalidOperationException($"{Name} is running already");
        }

        _logStart = File.Exists(LogFile) ? new FileInfo(LogFile).Length : 0;

        // Keep the previous process until Dispose, because another thread may still use it.
        _processes.Add(
            _process = new BackgroundProcess(LogFile, [.. Wrapper, .. _target.Command, .. _flags, .. _join])
        );
    }

    /// <summary>Waits until the member logs that it serves clients.</summary>
    public async Task WaitReadyAsync(TimeSpan limit)
    {
        await Poll.UntilAsync($"{Name} is ready", () => IsReady() || !IsRunning, limit, () => LogTail);
        if (!IsReady())
        {
            throw new InvalidOperationException(
                $"{Name} exited with code {_process?.ExitCode} before it was ready\n{LogTail}"
            );
        }

        bool IsReady() => LogSinceStart.Contains("ready to serve client requests", StringComparison.Ordinal);
    }

    /// <summary>Sends a signal. Throws if the member has died by itself, which a test must notice.</summary>
    public void Signal(int signal) =>
        (_process ?? throw new InvalidOperationException($"{Name} was never started")).Signal(signal);

    /// <summary>Kills the process (SIGKILL).</summary>
    public void Kill()
    {
        Signal(Signals.Kill);
        _process!.WaitForExit();
    }

    /// <summary>Pauses the process (SIGSTOP). Its connections stay open.</summary>
    public void Pause() => Signal(Signals.Stop);

    /// <summary>Resumes the process (SIGCONT).</summary>
    public void Resume() => Signal(Signals.Continue);

    /// <summary>
    /// Stops the process (SIGTERM) and returns its exit code. Throws if it still runs after <paramref name="limit"/>.
    /// </summary>
    public async Task<int> StopAsync(TimeSpan limit)
    {
        Signal(Signals.Terminate);
        return await WaitExitAsync(limit);
    }

    /// <summary>Waits for the process to exit and returns its exit code.</summary>
    public async Task<int> WaitExitAsync(TimeSpan limit)
    {
        using var cancellation = new CancellationTokenSource(limit);
        try
        {
            await _process!.WaitForExitAsync(cancellation.Token);
        }
        catch (OperationCanceledException)
        {
            throw new TimeoutException($"{Name} did not end within {limit.TotalSeconds} s\n{LogTail}");
        }

        return _process.ExitCode;
    }

    public void Dispose()
    {
        AppDomain.CurrentDomain.ProcessExit -= OnHarnessExit;
        _processes.ForEach(p => p.Dispose());
    }

    private void OnHarnessExit(object? sender, EventArgs e)
    {
        if (IsRunning)
        {
            Signal(Signals.Kill);
        }
    }

    public override string ToString() => Name;

    private string[] OwnFlags() =>
        [
            "--name",
            Name,
            "--data-dir",
            DataDirectory,
            "--listen-client-urls",
            _securePort == 0 ? ClientUrl : $"{ClientUrl},https://127.0.0.1:{_securePort}",
            "--advertise-client-urls",
            ClientUrl,
            "--listen-peer-urls",
            $"{_peerScheme}://127.0.0.1:{Ports.Peer}",
            "--initial-advertise-peer-urls",
            PeerUrl,
        ];
}

/// <summary>
/// The ports of one member. A member can advertise a proxy's port instead of its own peer port, so that the proxy can
/// inject network faults.
/// </summary>
internal readonly record struct MemberPorts(int Client, int Peer, int Advertised)
{
    public MemberPorts(int client, int peer)
        : this(client, peer, peer) { }

    public static MemberPorts Allocate() => new(FreePorts.One(), FreePorts.One());
}
