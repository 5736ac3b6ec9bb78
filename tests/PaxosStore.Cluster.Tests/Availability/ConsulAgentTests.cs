using System.Diagnostics;
using System.Net;
using System.Text.Json.Nodes;
using ARSoft.Tools.Net;
using ARSoft.Tools.Net.Dns;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Availability;

/// <summary>Two hosts with agents on three members. One run covers all faults, so that their waits overlap.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Light")]
[Trait("Suite", "Long")]
public sealed class ConsulAgentTests(ITestOutputHelper output)
{
    // The pause is longer than the lease and the service's TTL, both 12 seconds.
    private static readonly int PauseSeconds = Profile.Choose(ci: 14, full: 60);
    private static readonly int LockDelay = Profile.Choose(ci: 0, full: 15);

    private readonly Uri[] _servers =
    [
        .. FreePorts.Take(3).Select((port, i) => new Uri($"http://127.0.0.{i + 2}:{port}")),
    ];
    private readonly int _dnsPort = FreePorts.One();
    private int _heartbeats;

    [SkippableFact]
    public async Task Hosts_survive_a_paused_store_and_a_dead_member_and_a_cut_off_host_loses_its_lock()
    {
        var plan = new ClusterPlan("consul-agent", 3)
        {
            FlagsOf = i => [$"--consul-listen-urls=http://{_servers[i].Authority}", $"--consul-dns-port={_dnsPort}"],
        };
        await using var cluster = await TestCluster.StartAsync(plan);
        var links = _servers.Select(server => new FaultyLink(server)).ToList();
        using var stop = new CancellationTokenSource();
        try
        {
            await cluster.RunAsync(() => RunAsync(cluster, links, stop.Token));
        }
        finally
        {
            await stop.CancelAsync();
            links.ForEach(link => link.Dispose());
        }
    }

    private async Task RunAsync(TestCluster cluster, List<FaultyLink> links, CancellationToken stop)
    {
        var files = Directory.CreateDirectory(Path.Combine(cluster.Directory, "consul.d")).FullName;
        using var a = new AgentProcess(
            Path.Combine(cluster.Directory, "a.log"),
            _servers,
            "--advertise=127.0.1.1",
            $"--config-dir={files}",
            $"--dns-port={_dnsPort}",
            $"--server-dns-port={_dnsPort}"
        );
        using var b = new AgentProcess(
            Path.Combine(cluster.Directory, "b.log"),
            links.Select(link => link.Url),
            "--advertise=127.0.1.2",
            "--node=host-b",
            "--dns-port=0"
        );
        await a.WaitForLogAsync($"holding the lease of node {Dns.GetHostName()}");
        await b.WaitForLogAsync("holding the lease of node host-b");

        // The TCP target listens on loopback only, so a server that probed the node's address would fail.
        await File.WriteAllTextAsync(
            Path.Combine(files, "web.hcl"),
            $$"""
            service {
              name = "web"
              check { id = "beat", ttl = "12s" }
              check { tcp = "localhost:{{a.Client.BaseAddress!.Port}}", interval = "1s" }
            }
            """,
            stop
        );
        a.Reload();
        _ = SendHeartbeatsAsync(a, stop);
        await PutAsync(b, "agent/service/register", """{"Name":"db"}""");
        var sessionA = await LockAsync(a, "a");
        var sessionB = await LockAsync(b, "b");
        await Poll.UntilAsync("web passes", async () => await GetAsync(a, "health/service/web?passing") != "[]");

        // The replies have modify indexes, so equal replies prove that nothing changed in between.
        var stateA = await GetStateAsync(a, "web", "a");
        var stateB = await GetStateAsync(b, "db", "b");

        cluster.Members.ToList().ForEach(member => member.Pause());
        await Task.Delay(TimeSpan.FromSeconds(PauseSeconds), stop);
        cluster.Members.ToList().ForEach(member => member.Resume());
        await AssertNothingLostAsync($"the store paused for {PauseSeconds} s");

        var waiting = a.Client.GetStringAsync(new Uri("kv/signal?raw&index=1000000", UriKind.Relative), stop);
        cluster.Members[Array.IndexOf(_servers, a.Server)].Kill();
        Assert.Equal("127.0.1.1", await ResolveAsync("web.service.consul"));
        await AssertNothingLostAsync("the agent's member died");
        await PutAsync(a, "kv/signal", "go");
        Assert.Equal("go", await waiting);

        var monitor = b.Client.GetAsync(new Uri("kv/never?index=1000000", UriKind.Relative), stop);
        links.ForEach(link => link.IsCut = true);
        var sinceCut = Stopwatch.StartNew();
        await Poll.UntilAsync("the lock is free", async () =>
            (await SendAsync(a, $"kv/b?acquire={sessionA}", "")) == "true"
        );
        Measurements.Report(
            output,
            $"lock taken {sinceCut.Elapsed.TotalSeconds:F1} s after the cut, lock delay {LockDelay} s"
        );
        Assert.InRange(sinceCut.Elapsed.TotalSeconds, LockDelay, 30);
        Assert.Equal("[]", await GetAsync(a, $"session/info/{sessionB}"));
        Assert.Equal("[]", await GetAsync(a, "health/service/db?passing"));
        Assert.Equal(HttpStatusCode.InternalServerError, (await monitor).StatusCode);

        links.ForEach(link => link.IsCut = false);
        await Poll.UntilAsync("the host is back", async () => await GetAsync(a, "health/service/db?passing") != "[]");

        // A whole TTL has passed since the member died.
        Assert.Equal(stateA, await GetStateAsync(a, "web", "a"));

        async Task AssertNothingLostAsync(string fault)
        {
            var goal = Volatile.Read(ref _heartbeats) + 6;
            await Poll.UntilAsync($"heartbeats resume after {fault}", () => Volatile.Read(ref _heartbeats) >= goal);
            Assert.Equal(stateA, await GetStateAsync(a, "web", "a"));
            Assert.Equal(stateB, await GetStateAsync(b, "db", "b"));
            Measurements.Report(output, $"{fault}: services and locks of both hosts are unchanged");
        }
    }

    private async Task SendHeartbeatsAsync(AgentProcess agent, CancellationToken stop)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(500));
        while (await timer.WaitForNextTickAsync(stop))
        {
            if (await SendAsync(agent, "agent/check/pass/beat", "") is not null)
            {
                Interlocked.Increment(ref _heartbeats);
            }
        }
    }

    private async Task<string> ResolveAsync(string name)
    {
        using var client = new DnsClient([IPAddress.Loopback], [new UdpClientTransport(_dnsPort)], true, 30_000);
        var response = await client.ResolveAsync(DomainName.Parse(name));
        return Assert.IsType<ARecord>(Assert.Single(response!.AnswerRecords)).Address.ToString();
    }

    private static async Task<string> LockAsync(AgentProcess agent, string key)
    {
        var created = await PutAsync(agent, "session/create", $$"""{"LockDelay":"{{LockDelay}}s"}""");
        var session = (string)JsonNode.Parse(created)!["ID"]!;
        Assert.Equal("true", await PutAsync(agent, $"kv/{key}?acquire={session}", ""));
        return session;
    }

    private static async Task<string> GetStateAsync(AgentProcess agent, string service, string key) =>
        await GetAsync(agent, $"health/service/{service}") + await GetAsync(agent, $"kv/{key}");

    private static Task<string> GetAsync(AgentProcess agent, string path) =>
        agent.Client.GetStringAsync(new Uri(path, UriKind.Relative));

    /// <summary>Repeats a write as an application does, because the agent does not.</summary>
    private static async Task<string> PutAsync(AgentProcess agent, string path, string body)
    {
        string? reply = null;
        await Poll.UntilAsync($"{path} succeeds", async () => (reply = await SendAsync(agent, path, body)) is not null);
        return reply!;
    }

    /// <summary>Returns null if the write fails.</summary>
    private static async Task<string?> SendAsync(AgentProcess agent, string path, string body)
    {
        using var content = new StringContent(body);
        using var response = await agent.Client.PutAsync(new Uri(path, UriKind.Relative), content);
        return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync() : null;
    }
}
