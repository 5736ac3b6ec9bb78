using System.Net;
using System.Net.Sockets;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Server.Tests;

/// <summary>Real members with addresses as operators write them.</summary>
[Trait("Suite", "Long")]
public sealed class ReachableAddressTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-addresses-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [SkippableFact]
    public async Task A_typical_compose_command_starts_a_reachable_member_that_survives_an_address_change()
    {
        // The members listen on all interfaces, without authentication.
        Programs.RequireSandbox();
        var ports = FreePorts.Take(3);
        string[] Flags(int peer) =>
            [
                "--data-dir",
                Path.Combine(_directory, "data"),
                "--listen-client-urls",
                $"http://0.0.0.0:{ports[0]}",
                "--advertise-client-urls",
                $"http://0.0.0.0:{ports[0]}",
                "--listen-peer-urls",
                $"http://0.0.0.0:{peer}",
                "--initial-advertise-peer-urls",
                $"http://0.0.0.0:{peer}",
                "--initial-cluster",
                $"default=http://0.0.0.0:{peer}",
            ];

        await using (var server = ServerProcess.Start([], Flags(ports[1])))
        {
            await server.ReadyAsync();
            var members = await Needs.RunAsync(Target.Etcdctl, $"--endpoints=127.0.0.1:{ports[0]}", "member", "list");
            var advertisedUrl = new Uri(members.Output.Split(", ")[4]);
            Assert.DoesNotContain("0.0.0.0", members.Output, StringComparison.Ordinal);
            Assert.Equal(
                (0, "OK\n"),
                await Needs.RunAsync(Target.Etcdctl, $"--endpoints={advertisedUrl.Authority}", "put", "k", "v")
            );
            Assert.Single(server.Log.Split('\n'), line => line.Contains("WRN", StringComparison.Ordinal));
            Assert.Equal(0, await server.StopAsync());
        }

        // A new container has a different address. A different port simulates that.
        await using (var server = ServerProcess.Start([], Flags(ports[2])))
        {
            await server.ReadyAsync();
            Assert.Equal(
                (0, "k\nv\n"),
                await Needs.RunAsync(Target.Etcdctl, $"--endpoints=127.0.0.1:{ports[0]}", "get", "k")
            );
            Assert.Equal(0, await server.StopAsync());
        }

        // If the name also differs, it is a different member.
        await using var other = ServerProcess.Start(
            [],
            "--name",
            "other",
            "--data-dir",
            Path.Combine(_directory, "data"),
            "--listen-client-urls",
            $"http://127.0.0.1:{ports[0]}",
            "--listen-peer-urls",
            $"http://127.0.0.1:{ports[2]}"
        );
        Assert.Equal(1, await other.EndAsync());
        Assert.Contains("belongs to member", other.Log, StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task Members_find_each_other_over_IPv6_and_clients_of_both_families_are_served()
    {
        Programs.RequireSandbox();
        Skip.IfNot(HasIPv6(), "this machine has no IPv6 address on its loopback interface");
        var ports = FreePorts.Take(4);
        var cluster = $"n1=http://[::1]:{ports[0]},n2=http://[::1]:{ports[1]}";
        string[] wildcards = ["[::]", "0.0.0.0"];
        string[] Flags(int i) =>
            [
                "--name",
                $"n{i}",
                "--initial-cluster",
                cluster,
                "--data-dir",
                Path.Combine(_directory, $"n{i}"),
                "--listen-client-urls",
                $"http://{wildcards[i - 1]}:{ports[i + 1]}",
                "--advertise-client-urls",
                $"http://[::1]:{ports[i + 1]}",
                "--listen-peer-urls",
                $"http://{wildcards[i - 1]}:{ports[i - 1]}",
                "--audit-log",
                Path.Combine(_directory, $"n{i}.audit"),
            ];

        await using var first = ServerProcess.Start([], Flags(1));
        await using var second = ServerProcess.Start([], Flags(2));
        await Task.WhenAll(first.ReadyAsync(), second.ReadyAsync());

        Assert.Equal(
            (0, "OK\n"),
            await Needs.RunAsync(Target.Etcdctl, $"--endpoints=127.0.0.1:{ports[2]}", "put", "k", "v")
        );
        Assert.Equal((0, "k\nv\n"), await Needs.RunAsync(Target.Etcdctl, $"--endpoints=[::1]:{ports[3]}", "get", "k"));
        var health = await Needs.RunAsync(
            Target.Etcdctl,
            $"--endpoints=127.0.0.1:{ports[2]}",
            "endpoint",
            "health",
            "--cluster"
        );
        Assert.Equal(0, health.Code);
        Assert.Contains($"http://[::1]:{ports[3]} is healthy", health.Output, StringComparison.Ordinal);

        Assert.Equal(0, await first.StopAsync());
        var audit = await File.ReadAllTextAsync(Path.Combine(_directory, "n1.audit"));
        Assert.Contains("\"127.0.0.1", audit, StringComparison.Ordinal);
    }

    private static bool HasIPv6()
    {
        try
        {
            using var listener = new TcpListener(IPAddress.IPv6Loopback, 0);
            listener.Start();
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
