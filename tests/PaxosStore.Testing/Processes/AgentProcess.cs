namespace PaxosStore.Testing.Processes;

/// <summary>Runs a Consul agent as a real process.</summary>
internal sealed class AgentProcess : IDisposable
{
    private readonly BackgroundProcess _process;
    private readonly string _logFile;

    public AgentProcess(string logFile, IEnumerable<Uri> servers, params string[] flags)
    {
        var port = FreePorts.One();
        _logFile = logFile;
        Client = new HttpClient { BaseAddress = new Uri($"http://127.0.0.1:{port}/v1/") };
        File.WriteAllText(logFile, "");
        string[] arguments =
        [
            .. Target.PaxosStore.Command,
            "agent",
            "--servers=" + string.Join(',', servers.Select(server => server.GetLeftPart(UriPartial.Authority))),
            $"--http-port={port}",
            .. flags,
        ];
        _process = new BackgroundProcess(logFile, arguments);
    }

    /// <summary>Gets a client whose paths are relative to the agent's <c>/v1/</c>.</summary>
    public HttpClient Client { get; }

    /// <summary>Gets the server that the agent has logged as its latest choice.</summary>
    public Uri Server => new(Log.Split("using server ")[^1].Split(' ', '\n')[0]);

    private string Log => File.ReadAllText(_logFile);

    public Task WaitForLogAsync(string text) => Poll.UntilAsync($"{_logFile} contains '{text}'", () =>
        {
            Assert.False(_process.HasExited, Log);
            return Log.Contains(text, StringComparison.Ordinal);
        });

    public void Reload() => _process.Signal(Signals.Hangup);

    public void Dispose()
    {
        _process.Dispose();
        Client.Dispose();
        Programs.ThrowIfCodeIsMissing(File.ReadLines(_logFile));
    }
}
