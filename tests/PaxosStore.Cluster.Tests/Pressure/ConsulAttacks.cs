using System.Text;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Testing;
using static PaxosStore.Cluster.Tests.Pressure.PressureData;

namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>
/// Attacks each route of the Consul API's table, and DNS. A route without a form of its own names the largest service
/// or node, and gets a body with as many fields as fit.
/// </summary>
internal static class ConsulAttacks
{
    private const string CostlyPattern = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWX";
    private const string Filter = "filter=Node+matches+%22(c|r|o|w|d|e)%2B$%22";

    private static readonly string CostlyFilter = string.Join(
        "+or+",
        Enumerable.Repeat($"Node+matches+%22{CostlyPattern}%22", 16)
    );

    private static readonly byte[] DnsQuery =
    [
        .. new byte[] { 0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 3 },
        .. "web\aservice\u0006consul"u8,
        .. new byte[] { 0, 0, 33, 0, 1 },
    ];

    public static async Task<Attack[]> ListAsync()
    {
        await using var host = await ConsulHost.StartAsync();
        var routes = host
            .Services.GetServices<IConsulEndpoint>()
            .Where(endpoint => endpoint is not Api.Consul.Endpoints.UnsupportedEndpoint)
            .SelectMany(endpoint => endpoint.Routes);
        return
        [
            .. from route in routes
            from form in GetForms(route.Method, route.Path)
            select new Attack($"consul {route.Method} {route.Path}{form.Name}", () => Prepare(route, form))
            {
                NeedsChurn = form.Name == " blocking" || (route.Method, route.Path) is ("GET", "/v1/snapshot"),
                Writes = route.Method != "GET",
            },
            new Attack("dns SRV", () => attacker => attacker.QueryAsync(DnsQuery)),
        ];
    }

    private static Func<Attacker, Task> Prepare(ConsulRoute route, Form form)
    {
        var body = form.Body is { } build ? JsonSerializer.SerializeToUtf8Bytes(build()) : null;
        return attacker => attacker.SendAsync(route.Method, attacker.Member.Consul, route.Path + form.Suffix, body);
    }

    private static Form[] GetForms(string method, string path) =>
        (method, path) switch
        {
            ("GET", "/v1/kv/") =>
            [
                new("?recurse&pretty"),
                new("?keys", Name: " keys"),
                new("tiny/?recurse&index=99999999&wait=2s", Name: " blocking"),
            ],
            ("PUT", "/v1/kv/") => [new("junk", () => new string('j', 500_000))],
            ("DELETE", "/v1/kv/") => [new("tiny/?recurse")],
            ("PUT", "/v1/txn") =>
            [
                new("", () => Enumerable.Repeat(KeyOp("get-tree", "tiny/"), 128), " reads"),
                new("", () => new[] { KeyOp("set", "junk"), KeyOp("get-tree", "tiny/0") }, " logged"),
                new("", () => Enumerable.Repeat(new { }, 170_000), " empty fields"),
            ],
            ("PUT", "/v1/catalog/register") => [new("", () => Registration("junk", services: "junk", tags: 100_000))],
            ("PUT", "/v1/catalog/deregister") => [new("", () => new { Node = CrowdedNode })],
            ("PUT", "/v1/agent/service/register") => [new("", () => new { Name = "junk", Tags = Tags(100_000) })],
            ("PUT", "/v1/session/create") => [new("", () => new { Name = new string('j', 100_000), TTL = "10s" })],
            ("PUT", "/v1/acl/policy") => [new("", () => new { Name = "junk", Rules = ManyRules() })],
            ("POST", "/v1/query") =>
            [
                new("", () => new { Name = "junk", Service = new { Service = "web", Tags = Tags(100_000) } }),
            ],
            ("GET", "/v1/catalog/nodes") => [new("?index=99999999999&wait=2s&filter=" + CostlyFilter)],
            ("PUT", "/v1/event/fire/") =>
            [
                new($"junk?node={CostlyPattern}&service={CostlyPattern}&tag={CostlyPattern}"),
            ],
            ("GET", "/v1/query/") => [new("all/execute?pretty")],
            ("GET", _) when path.Contains("health/state", StringComparison.Ordinal) => [new("any?pretty&" + Filter)],
            ("GET", _) => [new(GetArgument(path) + "?pretty")],
            _ => [new(path.EndsWith('/') ? "junk" : "", () => new { Name = "junk", Unknown = Tags(100_000) })],
        };

    private static string GetArgument(string path) =>
        (path.EndsWith('/'), path.Contains("node", StringComparison.Ordinal)) switch
        {
            (false, _) => "",
            (true, true) => CrowdedNode,
            (true, false) => "web",
        };

    private static object KeyOp(string verb, string key) => new { KV = new { Verb = verb, Key = key } };

    private static object Registration(string node, string services, int tags) =>
        new
        {
            Node = node,
            Address = "127.0.0.9",
            Service = new { Service = services, Tags = Tags(tags) },
        };

    private static IEnumerable<string> Tags(int count) => Enumerable.Repeat("t", count);

    private static string ManyRules() =>
        new StringBuilder()
            .AppendJoin('\n', Enumerable.Range(0, 10_000).Select(i => $"key \"{i}\" {{ policy = \"read\" }}"))
            .ToString();

    private sealed record Form(string Suffix, Func<object>? Body = null, string Name = "");
}
