using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Server.Tests;

/// <summary>A process that a script has started with <c>nohup</c> and <c>&amp;</c> still obeys its signals.</summary>
[Trait("Suite", "Long")]
public sealed class IgnoredSignalTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-signal-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [SkippableTheory]
    [InlineData(Signals.Interrupt)]
    [InlineData(Signals.Quit)]
    public async Task A_member_in_the_background_survives_SIGHUP_and_stops_cleanly(int signal)
    {
        var ports = FreePorts.Take(2);
        await using var member = ServerProcess.StartWithIgnoredSignals(
            $"--data-dir={Path.Combine(_directory, "data")}",
            $"--listen-client-urls=http://127.0.0.1:{ports[0]}",
            $"--listen-peer-urls=http://127.0.0.1:{ports[1]}"
        );
        await member.ReadyAsync();

        member.Signal(Signals.Hangup);

        Assert.Equal(0, await member.StopAsync(signal));
        Assert.Contains("Server stopped", member.Log, StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task An_agent_in_the_background_reloads_on_SIGHUP_and_stops_on_SIGINT()
    {
        await using var agent = ServerProcess.StartWithIgnoredSignals(
            "agent",
            "--servers=http://127.0.0.1:1",
            $"--http-port={FreePorts.One()}",
            "--dns-port=0",
            $"--config-dir={_directory}"
        );
        await agent.FirstLineAsync();
        await File.WriteAllTextAsync(Path.Combine(_directory, "broken.json"), "{");

        agent.Signal(Signals.Hangup);

        await Poll.UntilAsync("the agent reads the file", () =>
            agent.Log.Contains("broken.json", StringComparison.Ordinal)
        );
        Assert.Equal(0, await agent.StopAsync(Signals.Interrupt));
    }
}
