using System.Collections.Concurrent;
using System.Text;
using CliWrap;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Server.Tests;

/// <summary>
/// Runs the server in a child process, and stops it on disposal. Unlike <see cref="BackgroundProcess"/>, it reads the
/// log from a pipe. A test that polled a log file would often send its signal only after the start had finished.
/// </summary>
internal sealed class ServerProcess : IAsyncDisposable
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(60);
    private readonly CommandTask<CommandResult> _process;
    private readonly ConcurrentQueue<string> _log = [];
    private readonly TaskCompletionSource _firstLine = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private ServerProcess(Command command) =>
        _process = command.WithStandardErrorPipe(PipeTarget.ToDelegate(Add, Encoding.UTF8)).ExecuteAsync();

    /// <summary>Gets the published server if the environment names one, or else the one built with the tests.</summary>
    internal static string Program { get; } =
        TestEnvironment.Server ?? Path.Combine(AppContext.BaseDirectory, "PaxosStore.Server.dll");

    /// <summary>Gets the log so far.</summary>
    internal string Log => string.Join('\n', _log);

    internal static ServerProcess Start(Dictionary<string, string> environment, params string[] flags) =>
        Launch(Program, flags, environment);

    /// <summary>Starts the server as a service manager does: with only these variables and the search path.</summary>
    internal static ServerProcess Launch(string program, string[] arguments, Dictionary<string, string> environment)
    {
        Programs.RequireLinux("it controls the server with signals");
        var variables = Environment
            .GetEnvironmentVariables()
            .Keys.Cast<string>()
            .Where(name => name is not ("PATH" or "DOTNET_ROOT"))
            .ToDictionary(name => name, string? (_) => null);
        foreach (var (name, value) in environment)
        {
            variables[name] = value;
        }

        return new ServerProcess(Programs.Wrap(program, arguments).WithEnvironmentVariables(variables));
    }

    /// <summary>Starts the server as <c>nohup paxosstore &amp;</c> does in a script.</summary>
    internal static ServerProcess StartWithIgnoredSignals(params string[] arguments)
    {
        const string Script = """trap '' HUP INT QUIT && exec "$@" """;
        return Launch("sh", ["-c", Script, "sh", .. Programs.GetCommand(Program), .. arguments], []);
    }

    /// <summary>Waits until the server has logged a line.</summary>
    internal Task FirstLineAsync() => _firstLine.Task.WaitAsync(MaxWait);

    /// <summary>Waits until the server serves clients.</summary>
    internal async Task ReadyAsync()
    {
        await Task.WhenAny(_ready.Task, _process.Task).WaitAsync(MaxWait);
        Assert.True(_ready.Task.IsCompleted, $"the server ended:\n{Log}");
    }

    internal void Signal(int signal)
    {
        Assert.False(_process.Task.IsCompleted, $"the server ended:\n{Log}");
        Signals.Send(_process.ProcessId, signal);
    }

    /// <summary>Stops the server and returns its exit code.</summary>
    internal async Task<int> StopAsync(int signal = Signals.Terminate)
    {
        Signal(signal);
        return await EndAsync();
    }

    /// <summary>Waits until the process ends, and returns its exit code.</summary>
    internal async Task<int> EndAsync() => (await _process.Task.WaitAsync(MaxWait)).ExitCode;

    public async ValueTask DisposeAsync()
    {
        if (!_process.Task.IsCompleted)
        {
            Signals.SendUnlessExited(_process.ProcessId, Signals.Kill);
        }

        await _process;
        Programs.ThrowIfCodeIsMissing(_log);
    }

    private void Add(string line)
    {
        _log.Enqueue(line);
        _firstLine.TrySetResult();
        if (line.Contains("ready to serve client requests", StringComparison.Ordinal))
        {
            _ready.TrySetResult();
        }
    }
}
