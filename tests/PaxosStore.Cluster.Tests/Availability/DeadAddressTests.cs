using System.Net;
using System.Net.Sockets;
using ARSoft.Tools.Net;
using ARSoft.Tools.Net.Dns;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Availability;

/// <summary>
/// All programs reach each other by a name whose first address drops packets. Each program has its own
/// <c>/etc/hosts</c>, in a mount namespace.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Light")]
[Trait("Suite", "Long")]
public sealed class DeadAddressTests : IDisposable
{
    private const string Name = "store.test";
    private const string Live = "127.0.0.2";

    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-names-").FullName;
    private readonly List<IDisposable> _resources = [];
    private readonly List<BackgroundProcess> _processes = [];

    private string Hosts => Path.Combine(_directory, "hosts");

    private string[] WithHosts =>
        ["unshare", "--map-root-user", "--mount", "sh", "-c", "mount --bind \"$0\" /etc/hosts && exec \"$@\"", Hosts];

    public void Dispose()
    {
        _processes.ForEach(process => process.Dispose());
        _resources.ForEach(resource => resource.Dispose());
        Directory.Delete(_directory, recursive: true);
    }

    [SkippableTheory]
    [InlineData("::1")]
    [InlineData("127.0.0.1")]
    public async Task Members_clients_agents_and_checks_use_the_address_that_works(string deadAddress)
    {
        var dead = IPAddress.Parse(deadAddress);
        Skip.If(dead.AddressFamily == AddressFamily.InterNetworkV6 && !HasIPv6Loopback(), "the machine has no IPv6");
        await File.WriteAllTextAsync(Hosts, $"127.0.0.1 localhost\n{dead} {Name}\n{Live} {Name}\n");
        var resolved = await RunAsync("getent", "ahosts", Name);
        Programs.Require(resolved.ExitCode == 0, "permission to create a mount namespace");
        Assert.StartsWith($"{dead} ", resolved.Output, StringComparison.Ordinal);

        int[] peers = [TakePort(dead), TakePort(dead)];
        int[] clients = [TakePort(dead), TakePort(dead)];
        var consul = TakePort(dead);
        var dns = TakePort(dead);
        string[] consulFlags = [$"--consul-listen-urls=http://{Live}:{consul}", $"--consul-dns-port={dns}"];
        for (var i = 0; i < peers.Length; i++)
        {
            Start([
                $"--name=n{i}",
                $"--data-dir={_directory}/n{i}",
                $"--listen-peer-urls=http://{Live}:{peers[i]}",
                $"--listen-client-urls=http://{Live}:{clients[i]}",
                $"--initial-cluster=n0=http://{Name}:{peers[0]},n1=http://{Name}:{peers[1]}",
                .. i == 0 ? consulFlags : [],
            ]);
        }

        await UntilAsync("both members are ready", () =>
            Task.FromResult(_processes.All(member => member.Log.Contains("ready to serve", StringComparison.Ordinal)))
        );

        // The client has a timeout of its own for each of several endpoints.
        foreach (
            var ports in (int[][])
                [
                    [clients[0]],
                    clients,
                ]
        )
        {
            var endpoints = string.Join(',', ports.Select(port => $"http://{Name}:{port}"));
            string[] put = ["--endpoints", endpoints, "--timeout=30", "put", "key", "value"];
            (await RunAsync([.. Programs.GetCommand(Target.ControlProgram()), .. put])).EnsureSuccess();
        }

        await AssertAgentServesAsync(consul, dns);
    }

    private static bool HasIPv6Loopback() =>
        File.Exists("/proc/net/if_inet6")
        && File.ReadAllText("/proc/net/if_inet6").Contains(" lo", StringComparison.Ordinal);

    private async Task AssertAgentServesAsync(int consul, int dns)
    {
        var agentHttp = FreePorts.One();
        var agentDns = FreePorts.One();
        var files = Directory.CreateDirectory(Path.Combine(_directory, "consul.d")).FullName;
        await File.WriteAllTextAsync(
            Path.Combine(files, "web.hcl"),
            $$"""
            service {
              name = "web"
              check { id = "tcp", tcp = "{{Name}}:{{consul}}", interval = "1s" }
              check { id = "http", http = "http://{{Name}}:{{consul}}/v1/status/leader", interval = "1s" }
            }
            """
        );
        Start([
            "agent",
            $"--servers=http://{Name}:{consul}",
            $"--server-dns-port={dns}",
            $"--http-port={agentHttp}",
            $"--dns-port={agentDns}",
            "--advertise=127.0.1.1",
            $"--config-dir={files}",
        ]);

        await UntilAsync("the agent runs", () =>
            Task.FromResult(_processes[^1].Log.Contains("holding the lease", StringComparison.Ordinal))
        );
        using var http = new HttpClient();
        await UntilAsync("the checks pass", async () =>
            await http.GetStringAsync($"http://127.0.0.1:{agentHttp}/v1/health/service/web?passing") != "[]"
        );

        // A resolver that gives up sooner than the agent does on the dead address.
        using var resolver = new DnsClient([IPAddress.Loopback], [new UdpClientTransport(agentDns)], true, 2_000);
        await UntilAsync("the agent forwards DNS", async () =>
            await resolver.ResolveAsync(DomainName.Parse("web.service.consul")) is { AnswerRecords: [ARecord] }
        );
    }

    /// <summary>Returns a port that is silent at one address. Linux drops connections beyond a full backlog.</summary>
    private int TakePort(IPAddress dead)
    {
        var endpoint = new IPEndPoint(dead, FreePorts.One());
        var listener = new Socket(dead.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        _resources.Add(listener);
        listener.Bind(endpoint);
        listener.Listen(0);
        var filler = new Socket(dead.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        _resources.Add(filler);
        filler.Connect(endpoint);
        _resources.Add(new UdpClient(endpoint));
        return endpoint.Port;
    }

    private void Start(string[] arguments)
    {
        var log = Path.Combine(_directory, $"{_processes.Count}.log");
        _processes.Add(new BackgroundProcess(log, [.. WithHosts, .. Target.PaxosStore.Command, .. arguments]));
    }

    private Task<ProgramResult> RunAsync(params string[] command) =>
        Programs.RunAsync(WithHosts[0], [.. WithHosts[1..], .. command]);

    private Task UntilAsync(string description, Func<Task<bool>> condition) =>
        Poll.UntilAsync(description, condition, details: () => string.Join('\n', _processes.Select(p => p.Log)));
}
