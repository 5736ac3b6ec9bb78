using System.Net.Sockets;
using System.Text;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Server.Tests;

/// <summary>A member's messages to systemd, and the units that start a member.</summary>
[Trait("Suite", "Long")]
public sealed class ServiceManagerTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-service-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Systemd_receives_ready_watchdog_and_stopping_notifications(bool isAbstract)
    {
        using var systemd = new Listener(isAbstract ? "@" + _directory : Path.Combine(_directory, "notify"));
        var ports = FreePorts.Take(2);
        await using var server = ServerProcess.Start(
            new() { ["NOTIFY_SOCKET"] = systemd.Name, ["WATCHDOG_USEC"] = "500000" },
            "--data-dir",
            Path.Combine(_directory, "data"),
            "--listen-client-urls",
            $"http://127.0.0.1:{ports[0]}",
            "--listen-peer-urls",
            $"http://127.0.0.1:{ports[1]}"
        );

        Assert.Contains(
            $"STATUS=serving clients at http://127.0.0.1:{ports[0]}",
            await systemd.WaitForMessageAsync("READY=1"),
            StringComparison.Ordinal
        );
        await systemd.WaitForMessageAsync("WATCHDOG=1");
        Assert.Equal(0, await server.StopAsync());
        await systemd.WaitForMessageAsync("STOPPING=1");
    }

    [Fact]
    public async Task Without_a_majority_the_unit_counts_as_started_and_says_what_it_waits_for()
    {
        using var systemd = new Listener(Path.Combine(_directory, "notify"));
        var ports = FreePorts.Take(4);
        var cluster = $"n1=http://127.0.0.1:{ports[0]},n2=http://127.0.0.1:{ports[1]}";
        string[] Flags(int i) =>
            [
                "--name",
                $"n{i}",
                "--initial-cluster",
                cluster,
                "--data-dir",
                Path.Combine(_directory, $"n{i}"),
                "--listen-client-urls",
                $"http://127.0.0.1:{ports[i + 1]}",
            ];

        await using var first = ServerProcess.Start(new() { ["NOTIFY_SOCKET"] = systemd.Name }, Flags(1));
        var started = await systemd.WaitForMessageAsync("READY=1");
        await using var second = ServerProcess.Start([], Flags(2));
        var served = await systemd.WaitForMessageAsync("STATUS=serving");

        Assert.Contains(
            $"STATUS=waiting for a majority of the members n1@127.0.0.1:{ports[0]},n2@127.0.0.1:{ports[1]}",
            started,
            StringComparison.Ordinal
        );
        Assert.DoesNotContain("READY", served, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_unreachable_service_manager_does_not_prevent_serving()
    {
        var ports = FreePorts.Take(2);
        await using var server = ServerProcess.Start(
            new() { ["NOTIFY_SOCKET"] = Path.Combine(_directory, "nobody") },
            "--data-dir",
            Path.Combine(_directory, "data"),
            "--listen-client-urls",
            $"http://127.0.0.1:{ports[0]}",
            "--listen-peer-urls",
            $"http://127.0.0.1:{ports[1]}"
        );

        await server.ReadyAsync();

        Assert.Equal(0, await server.StopAsync());
        Assert.Contains("WRN Server failed to notify systemd", server.Log, StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task The_unit_is_valid()
    {
        var (code, output) = await Needs.RunAsync(
            "systemd-analyze",
            "verify",
            Path.Combine(Repository.Root, "config/paxosstore.service")
        );

        Assert.Equal((0, ""), (code, output));
    }

    /// <summary>
    /// Uses the unit from the etcd-server package with a different executable. Variables from /etc/default/etcd take
    /// precedence, as in systemd.
    /// </summary>
    [SkippableFact]
    public async Task The_Debian_etcd_unit_starts_the_launcher()
    {
        var unit = await File.ReadAllLinesAsync(Programs.Require("/lib/systemd/system/etcd.service"));
        using var systemd = new Listener(Path.Combine(_directory, "notify"));
        var ports = FreePorts.Take(2);
        var environment = unit.Where(line => line.StartsWith("Environment=", StringComparison.Ordinal))
            .Select(line => line.Split('=', 3))
            .ToDictionary(
                parts => parts[1],
                parts => parts[2].Replace("%H", Environment.MachineName, StringComparison.Ordinal)
            );
        Assert.Equal("/var/lib/etcd/default", environment["ETCD_DATA_DIR"]);
        environment["ETCD_DATA_DIR"] = Path.Combine(_directory, "data");
        environment["ETCD_LISTEN_CLIENT_URLS"] = environment["ETCD_ADVERTISE_CLIENT_URLS"] =
            $"http://localhost:{ports[0]}";
        environment["ETCD_LISTEN_PEER_URLS"] = $"http://localhost:{ports[1]}";
        environment["NOTIFY_SOCKET"] = systemd.Name;
        environment["PAXOSSTORE_LAUNCHED_AS"] = "etcd";

        await using var server = ServerProcess.Launch(ServerProcess.Program, [], environment);
        await systemd.WaitForMessageAsync("READY=1");

        Assert.Equal(0, await server.StopAsync());
        Assert.Contains($"name={Environment.MachineName} ", server.Log, StringComparison.Ordinal);
        Assert.DoesNotContain("WRN", server.Log, StringComparison.Ordinal);
    }

    /// <summary>systemd's end of the socket. A name that begins with @ is in the abstract namespace.</summary>
    private sealed class Listener : IDisposable
    {
        private readonly Socket _socket;

        internal Listener(string name)
        {
            Programs.RequireLinux("it plays systemd");
            Name = name;
            _socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
            _socket.Bind(new UnixDomainSocketEndPoint(name[0] == '@' ? '\0' + name[1..] : name));
        }

        internal string Name { get; }

        public void Dispose() => _socket.Dispose();

        /// <summary>Waits for the next message that contains this text.</summary>
        internal async Task<string> WaitForMessageAsync(string part)
        {
            using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
            var buffer = new byte[4096];
            while (true)
            {
                var length = await _socket.ReceiveAsync(buffer, limit.Token);
                var message = Encoding.UTF8.GetString(buffer, 0, length);
                if (message.Contains(part, StringComparison.Ordinal))
                {
                    return message;
                }
            }
        }
    }
}
