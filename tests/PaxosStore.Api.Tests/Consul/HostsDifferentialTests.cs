using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Consul;

/// <summary>Hosts without agents send us the random requests that they also send to their Consul agents.</summary>
[Trait("Suite", "Long")]
public sealed class HostsDifferentialTests : ConsulTestBase
{
    private const int Hosts = 3;

    private static readonly string[] Ids = ["web", "web-8080", "web-8081"];

    private readonly List<string> _story = [];

    [SkippableFact]
    public async Task We_list_every_healthy_instance_that_consul_lists()
    {
        RealConsul.Require();
        await using var server = await RealConsul.StartAsync();
        var catalog = new ConsulClient(server.Address);
        var gossipPort = (await catalog.OkAsync("GET agent/self")).Json["Member"]!["Port"];
        await using var second = await JoinAsync("n2", $"{gossipPort}");
        await using var third = await JoinAsync("n3", $"{gossipPort}");
        ConsulClient[] agents = [catalog, new(second.Address), new(third.Address)];

        var seed = TestEnvironment.Seed ?? 1;
        var random = new Random(seed);
        _story.Add($"seed {seed}");
        for (var step = 0; step < Profile.Choose(ci: 100, full: 3_000); step++)
        {
            var host = random.Next(Hosts);
            await (
                random.Next(12) == 0 ? MissHeartbeatsAsync(agents) : SendAsync(agents, host, NextRequest(random, host))
            );

            // An agent knows at once what its catalog will list.
            var lacking = (await ListAtAgentsAsync(agents)).Except(await ListAsync(Client)).ToList();
            Assert.True(lacking.Count == 0, $"we lack {string.Join(", ", lacking)} after\n{string.Join('\n', _story)}");
        }

        var ours = await ListAsync(Client);
        await Poll.UntilAsync("both catalogs list the same", async () =>
            (await ListAsync(catalog)).SequenceEqual(ours)
        );
    }

    private static Task<RealConsul> JoinAsync(string node, string port) =>
        RealConsul.StartAsync(
            hcl: $"""
            server = false
            bootstrap = false
            node_name = "{node}"
            retry_join = ["127.0.0.1:{port}"]
            """
        );

    private static string AddressOf(int host) => $"10.0.0.{host + 7}";

    private static string NextRequest(Random random, int host)
    {
        var id = Ids[random.Next(Ids.Length)];
        var service = $"'ID':'{id}','Name':'web','Address':'{AddressOf(host)}','Port':8080";
        var request = random.Next(8) switch
        {
            0 => Register + $"{{{service}}}",
            1 or 2 => Register + $"{{{service},'Check':{{'TTL':'10m','Status':'passing'}}}}",
            3 or 4 => $"PUT agent/check/pass/service:{id}",
            5 => $"PUT agent/check/fail/service:{id}",
            _ => $"PUT agent/service/deregister/{id}",
        };
        return request.Replace('\'', '"');
    }

    private static async Task<List<string>> ListAsync(ConsulClient catalog)
    {
        var reply = await catalog.OkAsync("GET health/service/web?passing");
        return [.. reply.Column("Service", "ID").Zip(reply.Column("Service", "Address"), NameOf).Order()];
    }

    private static async Task<List<string>> ListAtAgentsAsync(ConsulClient[] agents)
    {
        var replies = await Task.WhenAll(agents.Select(agent => agent.SendAsync("GET agent/health/service/name/web")));
        return
        [
            .. from reply in replies
            where reply.Status != 404
            from instance in reply.Json.AsArray()
            where $"{instance!["AggregatedStatus"]}" == "passing"
            select NameOf($"{instance!["Service"]!["ID"]}", $"{instance!["Service"]!["Address"]}"),
        ];
    }

    private static string NameOf(string id, string address) => $"{id} at {address}";

    private async Task SendAsync(ConsulClient[] agents, int host, string request)
    {
        var theirs = await agents[host].SendAsync(request);
        var ours = await Client.From(AddressOf(host)).SendAsync(request);
        _story.Add($"{AddressOf(host)}: {request}: Consul {theirs.Status}, we {ours.Status}");
    }

    /// <summary>
    /// Ends all TTLs. Consul's clock can't jump, and a short TTL would end at random on a busy machine, so its checks
    /// are failed by hand.
    /// </summary>
    private async Task MissHeartbeatsAsync(ConsulClient[] agents)
    {
        _story.Add("all TTLs end");
        await Task.WhenAll(
            agents.SelectMany(agent => Ids.Select(id => agent.SendAsync($"PUT agent/check/fail/service:{id}")))
        );

        // The write keeps the in-memory store's own client session from expiring after several jumps.
        await Client.OkAsync("PUT kv/alive");
        Host.Store.TimeJump += TimeSpan.FromMinutes(10);
        await Poll.UntilAsync("our TTLs have ended", async () =>
            (await Client.OkAsync("GET health/checks/web")).Column("Status").All(status => status == "critical")
        );
    }
}
