using Akka.Configuration;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Network.Wire;

/// <summary>Tests the log messages about peer connections.</summary>
public sealed class PeerLinkLogTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-link-log-").FullName;
    private readonly int[] _ports = FreePorts.Take(2);

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task Failed_established_and_lost_connections_are_logged()
    {
        var log = new FakeLogger();
        await using var first = PaxosMember.Start(Settings(0), log);
        await WaitForLineAsync(log, $"no connection to peer=127.0.0.1:{_ports[1]}, retrying: Connection refused");
        await using (PaxosMember.Start(Settings(1), NullLogger.Instance))
        {
            await WaitForLineAsync(log, $"connected to peer=127.0.0.1:{_ports[1]}");
        }

        await WaitForLineAsync(log, $"lost the connection to peer=127.0.0.1:{_ports[1]};");
    }

    private MemberSettings Settings(int member) =>
        MemberSettings.FromConfig(
            ConfigurationFactory.ParseString(
                $$"""
                akka.coordinated-shutdown.run-by-actor-system-terminate = off
                paxosstore {
                  name = "n{{member}}"
                  data-dir = "{{Path.Combine(_directory, $"n{member}")}}"
                  listen-peer-urls = "http://127.0.0.1:{{_ports[member]}}"
                  initial-advertise-peer-urls = "http://127.0.0.1:{{_ports[member]}}"
                  initial-cluster = "n0=http://127.0.0.1:{{_ports[0]}},n1=http://127.0.0.1:{{_ports[1]}}"
                }
                """
            )
        );

    private static Task WaitForLineAsync(FakeLogger log, string prefix) =>
        Poll.UntilAsync(
            $"a line begins with '{prefix}'",
            () => log.Lines().Any(l => l.StartsWith(prefix, StringComparison.Ordinal)),
            details: () => string.Join('\n', log.Lines())
        );
}
