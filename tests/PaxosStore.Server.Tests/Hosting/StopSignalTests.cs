using Microsoft.AspNetCore.Builder;
using PaxosStore.Api.Consul.Agent;
using PaxosStore.Server.Agent;
using PaxosStore.Testing;

namespace PaxosStore.Server.Tests;

/// <summary>A process that is asked to stop while it starts exits with code 0.</summary>
public sealed class StopSignalTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-signal-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    [Trait("Suite", "Long")]
    public async Task SIGTERM_after_the_first_log_line_stops_a_member_cleanly()
    {
        var ports = FreePorts.Take(2);
        string[] flags =
        [
            $"--data-dir={Path.Combine(_directory, "data")}",
            $"--listen-client-urls=http://127.0.0.1:{ports[0]}",
            $"--listen-peer-urls=http://127.0.0.1:{ports[1]}",
        ];
        await using var interrupted = ServerProcess.Start([], flags);
        await interrupted.FirstLineAsync();

        Assert.Equal(0, await interrupted.StopAsync());
        Assert.Contains("Server stopped", interrupted.Log, StringComparison.Ordinal);

        await using var restarted = ServerProcess.Start([], flags);
        await restarted.ReadyAsync();
    }

    [Fact]
    public async Task An_agent_that_is_stopped_before_it_listens_exits_cleanly()
    {
        string[] flags = ["--servers=http://127.0.0.1:1", $"--http-port={FreePorts.One()}", "--dns-port=0", "--node=a"];
        var options = AgentFlags.ToOptions(AgentFlags.Parse(flags).Values);
        await using var app = ConsulAgent.Build(WebApplication.CreateEmptyBuilder(new()), options);
        app.Lifetime.StopApplication();

        Assert.Equal(0, await AgentProgram.RunAsync(app, options));
    }
}
