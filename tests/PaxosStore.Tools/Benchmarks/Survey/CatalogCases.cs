using System.Net;
using System.Net.Sockets;
using System.Text;
using static PaxosStore.Tools.Benchmarks.ConsulCases;
using static PaxosStore.Tools.Benchmarks.SurveyRun;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>The survey's cases for Consul's catalog, health, DNS, agent, prepared queries and events.</summary>
internal static class CatalogCases
{
    private const int BlockedQueries = 200;

    // Each node has an instance of "web", and a hundredth of those have the tag z7 and are in rack 7. Three nodes also
    // have "db".
    private static readonly string[] LinearPaths =
    [
        "health/service/web?passing",
        "health/service/web?tag=z7",
        "health/checks/web",
        "health/state/any",
        "catalog/service/web",
        "catalog/service/web?tag=z7",
        "catalog/nodes",
        "catalog/nodes?filter=Node==n7",
        "catalog/nodes?node-meta=rack:7",
        "catalog/services?node-meta=rack:7",
        "catalog/services?filter=ServicePort==81",
        "catalog/service/web?node-meta=rack:7",
        "catalog/service/web?filter=Node==n7",
        "health/service/web?node-meta=rack:7",
        "health/service/web?filter=Node.Node==n7",
        "health/checks/web?node-meta=rack:7",
        "health/checks/web?filter=Node==n7",
        "health/state/any?node-meta=rack:7",
        "health/state/passing?filter=Node==n7",
    ];

    private static readonly string[] FlatPaths =
    [
        "health/service/db",
        "health/checks/db",
        "health/state/critical",
        "health/node/n7",
        "catalog/services",
        "catalog/node/n7",
        "catalog/datacenters",
        "agent/self",
        "status/leader",
        "operator/autopilot/health",
    ];

    // A reply over UDP has only a few records, but a server chooses them from all that match.
    private static readonly (string Name, DnsType Type, bool IsLinear)[] DnsQueries =
    [
        ("web.service.consul", DnsType.A, true),
        ("web.service.consul", DnsType.Srv, true),
        ("z7.web.service.consul", DnsType.A, true),
        ("db.service.consul", DnsType.A, false),
        ("n7.node.consul", DnsType.A, false),
        ("7.0.1.10.in-addr.arpa", DnsType.Ptr, false),
    ];

    private enum DnsType : byte
    {
        A = 1,
        Ptr = 12,
        Srv = 33,
    }

    public static async Task CatalogAsync(SurveyRun run)
    {
        using var http = Connect(run);
        using var dns = new UdpClient();
        dns.Connect(IPAddress.Loopback, run.Members[0].DnsPort);
        foreach (var at in run.At(100, 10_000))
        {
            await at.EachAsync("register", at.Added, Clients, i => RegisterAsync(http, at.Size - 1 - i, "web"));
            await SpreadAsync(3, clients: 1, i => RegisterAsync(http, i, "db"));
            foreach (var path in LinearPaths)
            {
                await at.LinearAsync(path, () => http.GetAsync(path));
            }

            foreach (var path in FlatPaths)
            {
                await at.FlatAsync(path, () => http.GetAsync(path));
            }

            foreach (var (name, type, isLinear) in DnsQueries)
            {
                var title = $"DNS {type.ToString().ToUpperInvariant()} {name}";
                Task AskAsync() => ResolveAsync(dns, name, type);
                await (isLinear ? at.LinearAsync(title, AskAsync) : at.FlatAsync(title, AskAsync));
            }

            var changes = 0;
            await at.FlatAsync("a check changes", () =>
                RegisterAsync(http, 5, "web", changes++ % 2 == 0 ? "warning" : "passing")
            );
            await at.FlatAsync("register without a change", () => RegisterAsync(http, 6, "web"));
            var replies = await BlockAsync(at, http, "health/service/db", BlockedQueries);
            await at.EachAsync("wake a blocked health query", BlockedQueries, () =>
                Task.WhenAll(RegisterAsync(http, 1, "db", "warning"), replies)
            );
            await at.EachAsync("deregister", 50, Clients, i =>
                http.PutAsync("catalog/deregister", new { Node = $"n{at.Size - 1 - i}" })
            );
        }
    }

    public static async Task AgentAsync(SurveyRun run)
    {
        using var http = Connect(run);
        foreach (var at in run.At(10, 500))
        {
            await at.EachAsync("register a service", at.Added, clients: 1, i =>
            {
                var name = $"s{at.Size - 1 - i}";
                return http.PutAsync("agent/service/register", new { Name = name, Check = new { TTL = "600s" } });
            });
            await at.FlatAsync("pass a TTL check", () => http.PutAsync("agent/check/pass/service:s1"));
            await at.LinearAsync("agent/services", () => http.GetAsync("agent/services"));
            await at.LinearAsync("agent/checks", () => http.GetAsync("agent/checks"));
            foreach (
                var path in (string[])["agent/service/s1", "agent/health/service/id/s1", "agent/health/service/name/s1"]
            )
            {
                await at.FlatAsync(path, () => http.GetAsync(path));
            }

            await at.FlatAsync("maintenance of a service, on and off", async () =>
            {
                await http.PutAsync("agent/service/maintenance/s2?enable=true");
                await http.PutAsync("agent/service/maintenance/s2?enable=false");
            });
        }
    }

    public static async Task QueriesAsync(SurveyRun run)
    {
        using var http = Connect(run);
        await SpreadAsync(3, clients: 1, i => RegisterAsync(http, i, "db"));
        await http.PostAsync(
            "query",
            new
            {
                Name = "any-",
                Template = new { Type = "name_prefix_match" },
                Service = new { Service = "${name.suffix}" },
            }
        );
        foreach (var at in run.At(20, 1_000))
        {
            await at.EachAsync("create a prepared query", at.Added, Clients, i =>
                http.PostAsync("query", new { Name = $"q{at.Size - 1 - i}", Service = new { Service = "db" } })
            );
            await at.LinearAsync("list them", () => http.GetAsync("query"));
            await at.FlatAsync("execute one", () => http.GetAsync("query/q7/execute"));
            await at.FlatAsync("execute a template", () => http.GetAsync("query/any-db/execute"));
        }

        // Both servers keep the last 256 events.
        await run.EachAsync("fire an event", 256, clients: 1, i => http.PutAsync($"event/fire/e{i}", "payload"));
        await run.FlatAsync("list 256 events", () => http.GetAsync("event/list"));
    }

    private static Task<HttpCaller.Reply> RegisterAsync(
        HttpCaller http,
        int node,
        string service,
        string status = "passing"
    ) =>
        http.PutAsync(
            "catalog/register",
            new
            {
                Node = $"n{node}",
                Address = $"10.1.{node / 256}.{node % 256}",
                NodeMeta = new Dictionary<string, string> { ["rack"] = $"{node % 100}" },
                Service = new
                {
                    ID = service,
                    Service = service,
                    Port = 80,
                    Tags = new[] { "v1", $"z{node % 100}" },
                },
                Check = new
                {
                    CheckID = service,
                    Name = service,
                    ServiceID = service,
                    Status = status,
                },
            }
        );

    private static async Task ResolveAsync(UdpClient dns, string name, DnsType type)
    {
        byte[] header = [0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        var labels = name.Split('.').SelectMany(label => Encoding.ASCII.GetBytes(label).Prepend((byte)label.Length));
        byte[] query = [.. header, .. labels, 0, 0, (byte)type, 0, 1];
        await dns.SendAsync(query);
        var reply = (await dns.ReceiveAsync().WaitAsync(ClientApi.Timeout)).Buffer;
        var (code, answers) = (reply[3] & 0xF, reply[7]);
        Check(code == 0 && answers > 0, $"DNS has no answer for {name}");
    }
}
