using System.Text;
using System.Text.Json;

namespace PaxosStore.Testing;

/// <summary>Random requests to Consul's API on few keys and sessions, so that they meet.</summary>
/// <param name="seed">The same seed gives the same requests.</param>
/// <param name="run">Number of the run: each has keys of its own.</param>
public sealed class ConsulGenerator(int seed, int run)
{
    private static readonly string[] Names = ["a", "a/b", "ab", "a/b/c", "%20x%2Fy"];
    private static readonly string[] Verbs =
    [
        "set",
        "set",
        "cas",
        "lock",
        "lock",
        "unlock",
        "get",
        "get-tree",
        "check-index",
        "check-session",
        "check-not-exists",
        "delete",
        "delete-cas",
        "delete-tree",
    ];

    private static readonly string[] Nodes = ["x", "y"];
    private static readonly string[] Ids = ["web", "db", "web/2"];
    private static readonly string[] Checks = ["c1", "c2"];

    private readonly Random _random = new((seed * 7919) + run);

    /// <summary>Requests that begin a run.</summary>
    public IEnumerable<ConsulRequest> Begin()
    {
        yield return Session("s0");
        yield return Session("s1");
    }

    /// <summary>Requests that end a run, so that lists of everything stay short.</summary>
    public IEnumerable<ConsulRequest> End()
    {
        foreach (var node in Nodes)
        {
            yield return new("PUT", "/v1/catalog/deregister", $$"""{"Node":"run{{run}}-{{node}}"}""");
        }

        foreach (var id in Ids)
        {
            yield return new("PUT", $"/v1/agent/service/deregister/run{run}-{id}");
        }

        foreach (var id in Checks)
        {
            yield return new("PUT", $"/v1/agent/check/deregister/run{run}-{id}");
        }

        yield return new("PUT", "/v1/agent/maintenance?enable=false");
    }

    /// <summary>The next request.</summary>
    public ConsulRequest Next() =>
        _random.Next(100) switch
        {
            < 34 => Keys(),
            < 40 => new(
                "PUT",
                "/v1/txn",
                $"[{string.Join(',', Enumerable.Range(0, 1 + _random.Next(2)).Select(_ => CatalogOp()))}]"
            ),
            < 48 => Sessions(),
            < 64 => Catalog(),
            < 78 => Health(),
            < 98 => Agent(),
            _ => Odd(),
        };

    private ConsulRequest Keys() =>
        _random.Next(90) switch
        {
            < 14 => new("PUT", $"/v1/kv/{Key()}{Flags('?')}", Value()),
            < 22 => new("PUT", $"/v1/kv/{Key()}?cas={Index()}{Flags('&')}", Value()),
            < 32 => new("PUT", $"/v1/kv/{Key()}?acquire={{s{_random.Next(2)}}}", Value()),
            < 38 => new("PUT", $"/v1/kv/{Key()}?release={{s{_random.Next(2)}}}", Value()),
            < 52 => new("GET", $"/v1/kv/{Key()}", Keeps: "index"),
            < 56 => new("GET", $"/v1/kv/{Key()}?raw"),
            < 62 => new("GET", $"/v1/kv/{Prefix()}?recurse"),
            < 68 => new("GET", $"/v1/kv/{Prefix()}?keys{(_random.Next(2) == 0 ? "" : "&separator=/")}"),
            < 74 => new("DELETE", $"/v1/kv/{Key()}"),
            < 78 => new("DELETE", $"/v1/kv/{Key()}?cas={Index()}"),
            < 80 => new("DELETE", $"/v1/kv/{Prefix()}?recurse"),
            _ => new(
                "PUT",
                "/v1/txn",
                $"[{string.Join(',', Enumerable.Range(0, 1 + _random.Next(3)).Select(_ => Op()))}]"
            ),
        };

    private ConsulRequest Sessions() =>
        _random.Next(14) switch
        {
            < 3 => new("GET", $"/v1/session/info/{{s{_random.Next(2)}}}"),
            < 5 => new("PUT", $"/v1/session/renew/{{s{_random.Next(2)}}}"),
            < 7 => new("PUT", $"/v1/session/destroy/{{s{_random.Next(2)}}}"),
            < 9 => new("GET", $"/v1/session/node/{Node()}"),
            < 12 => new(
                "PUT",
                "/v1/session/create",
                Json(("Node", Node()), ("LockDelay", "0s"), ("NodeChecks", new[] { Check() })),
                $"s{_random.Next(2)}"
            ),
            _ => Session($"s{_random.Next(2)}"),
        };

    private ConsulRequest Catalog() =>
        _random.Next(16) switch
        {
            < 6 => new("PUT", "/v1/catalog/register", Registration()),
            6 => new("PUT", "/v1/catalog/deregister", Json(("Node", Node()), ("ServiceID", Maybe(Id())))),
            7 => new("PUT", "/v1/catalog/deregister", Json(("Node", Node()), ("CheckID", Check()))),
            8 => new("GET", "/v1/catalog/nodes?" + Filter("Meta.rack == a", "Meta is empty", $"Node == \"{Node()}\"")),
            9 => new("GET", "/v1/catalog/services?" + Maybe("node-meta=rack:a")),
            < 13 => new(
                "GET",
                $"/v1/catalog/service/{Name()}?{Maybe("tag=v1")}&"
                    + $"{Filter([.. ServiceFilters("Service"), "NodeMeta.rack == a"])}"
            ),
            13 => new("GET", $"/v1/catalog/node/{Node()}?{Filter(ServiceFilters(""))}"),
            14 => new("GET", $"/v1/catalog/node-services/{Node()}"),
            _ => new("GET", "/v1/catalog/node/n1?filter=ID!=consul"),
        };

    private ConsulRequest Health() =>
        _random.Next(10) switch
        {
            < 5 => new(
                "GET",
                $"/v1/health/service/{Name()}?{Maybe("passing")}&{Maybe("tag=V1")}"
                    + $"&{Filter([.. ServiceFilters("Service."), $"Checks.CheckID == \"{Check()}\""])}"
            ),
            < 7 => new("GET", $"/v1/health/checks/{Name()}?{Filter("Status == critical", "ServiceID contains web")}"),
            7 => new("GET", $"/v1/health/node/{Node()}"),
            8 => new("GET", "/v1/health/node/n1"),
            _ => new("GET", $"/v1/health/state/{Any("any", "passing", "warning", "critical", "odd")}"),
        };

    private ConsulRequest Agent() =>
        _random.Next(24) switch
        {
            < 6 => new("PUT", $"/v1/agent/service/register?{Maybe("replace-existing-checks")}", OwnService()),
            6 => new("PUT", $"/v1/agent/service/deregister/{Id()}"),
            7 => new(
                "PUT",
                $"/v1/agent/service/maintenance/{Id()}?enable={Any("true", "false")}&reason={Any("", "r1", "r2")}"
            ),
            8 => new("PUT", $"/v1/agent/maintenance?enable={Any("true", "false", "false")}"),
            < 11 => new("PUT", "/v1/agent/check/register", OwnCheck()),
            11 => new("PUT", $"/v1/agent/check/deregister/{Check()}"),
            < 15 => new(
                "PUT",
                $"/v1/agent/check/{Any("pass", "warn", "fail")}/{Any(Check(), $"service:{Id()}")}?{Maybe("note=hello")}"
            ),
            15 => new(
                "PUT",
                $"/v1/agent/check/update/{Check()}",
                Json(("Status", Any("passing", "warning", "critical", "odd")), ("Output", "o"))
            ),
            < 18 => new("GET", $"/v1/agent/services?{Filter(ServiceFilters(""))}"),
            < 20 => new("GET", $"/v1/agent/service/{Id()}"),
            < 22 => new("GET", $"/v1/agent/checks?{Filter("Status == passing")}"),
            22 => new("GET", $"/v1/agent/health/service/id/{Id()}?{Maybe("format=text")}"),
            _ => new("GET", $"/v1/agent/health/service/name/{Name()}?{Maybe("format=text")}"),
        };

    private ConsulRequest Session(string name)
    {
        var behavior = _random.Next(2) == 0 ? "release" : "delete";

        // No session ends by itself: both sides would not end it in the same moment.
        var body = Json(
            ("name", "x"),
            ("LockDelay", "0s"),
            ("TTL", _random.Next(3) == 0 ? "" : "3600.0s"),
            ("Behavior", behavior),
            ("Checks", Array.Empty<string>())
        );
        return new("PUT", "/v1/session/create", body, name);
    }

    private ConsulRequest Odd() =>
        _random.Next(21) switch
        {
            0 => new("POST", $"/v1/kv/{Key()}"),
            1 => new("PUT", $"/v1/kv/{Key()}?cas=0&acquire={{s0}}", "x"),
            2 => new("PUT", $"/v1/kv/{Key()}?cas=abc", "x"),
            3 => new("PUT", $"/v1/kv/{Key()}?acquire=nonsense", "x"),
            4 => new("GET", "/v1/kv/"),
            5 => new("GET", $"/v1/kv//{Key()}"),
            6 => new("GET", "/v1/nothing"),
            7 => new("GET", $"/v1/health/service/{Name()}?passing=odd"),
            8 => new("PUT", "/v1/catalog/register", Json(("Node", Node()))),
            9 => new("PUT", "/v1/catalog/register", Json(("Node", Node()), ("Address", "10.0.0.1"), ("ID", "odd"))),
            10 => new("GET", "/v1/catalog/nodes?dc=other"),
            11 => new("PUT", $"/v1/agent/service/maintenance/{Id()}"),
            12 => new(
                "PUT",
                "/v1/agent/service/register",
                Json(("Name", "odd"), ("Meta", new Dictionary<string, string> { ["a b"] = "c" }))
            ),
            13 => new("PUT", "/v1/event/fire/odd?tag=a"),
            14 => new("GET", "/v1/catalog/datacenters"),
            15 => new("GET", $"/v1/acl/{Any("tokens", "policies", "token/self", "roles")}"),
            16 => new("GET", $"/v1/kv/{Key()}?ns=other"),
            17 => new("GET", "/v1/catalog/services?cached&consistent"),
            18 => new(
                "PUT",
                "/v1/txn",
                Any("""[{"KV":{"Verb":"odd","Key":"a"}}]""", """[{"KV":{"Verb":"set"}}]""", "[]")
            ),
            19 => new("PUT", $"/v1/event/fire/{Name()}", Value()),
            _ => new("PUT", "/v1/session/renew/00000000-0000-4000-8000-000000000000"),
        };

    private string Op()
    {
        var verb = Verbs[_random.Next(Verbs.Length)];
        var key = $"run{run}/{Uri.UnescapeDataString(Names[_random.Next(Names.Length)])}";
        var value = Convert.ToBase64String(Encoding.UTF8.GetBytes(Value()));
        return $$$"""{"KV":{"Verb":"{{{verb}}}","Key":"{{{key}}}","Value":"{{{value}}}","Index":{{{Index()}}},"Session":"{s{{{_random.Next(2)}}}}"}}""";
    }

    private string CatalogOp()
    {
        var verb = Any("set", "set", "set", "cas", "get", "delete", "delete-cas");
        var node = Node();
        var id = Id();
        var (kind, record) = _random.Next(3) switch
        {
            0 => (
                "Node",
                Object(
                    ("Node", node),
                    ("Address", $"10.0.0.{_random.Next(2)}"),
                    ("Meta", Maybe<object>(new { rack = "a" }))
                )
            ),
            1 => ("Service", new(Service("Service", id)) { ["ID"] = id }),
            _ => (
                "Check",
                Object(
                    ("Node", node),
                    ("CheckID", Check()),
                    ("Name", "n"),
                    ("Status", Maybe("passing")),
                    ("ServiceID", Maybe(id))
                )
            ),
        };
        var index = _random.Next(3) / 2;
        record["ModifyIndex"] = index;
        var op = Object(("Verb", verb), (kind, record));
        if (kind == "Service")
        {
            op["Node"] = node;
        }

        return _random.Next(6) == 0 || ConsulDifferences.Avoids(kind, verb, index) ? Op() : Json((kind, op));
    }

    private string Key() => $"run{run}/{Names[_random.Next(Names.Length)]}";

    private string Prefix() => $"run{run}/{(_random.Next(3) == 0 ? "" : "a")}";

    private string Index() => _random.Next(3) == 0 ? "0" : "{index}";

    private string Flags(char before) =>
        _random.Next(4) == 0 ? $"{before}flags={(_random.Next(2) == 0 ? "42" : "18446744073709551615")}" : "";

    private string Value() => _random.Next(4) == 0 ? "" : $"v{_random.Next(3)}";

    private string Node() => $"run{run}-{Any(Nodes)}";

    private string Name() => $"run{run}-{Any("web", "db", "WEB")}";

    private string Id() => $"run{run}-{Any(Ids)}";

    private string Check() => $"run{run}-{Any(Checks)}";

    private string Registration() =>
        Json(
            ("Node", Node()),
            ("Address", $"10.0.0.{_random.Next(2)}"),
            ("NodeMeta", Maybe<object>(new { rack = "a" })),
            ("SkipNodeUpdate", _random.Next(4) == 0),
            ("Service", Maybe(Service("Service"))),
            ("Checks", Maybe(new[] { CatalogCheck(), CatalogCheck() }))
        );

    private string OwnCheck() =>
        Json(
            ("ID", Check()),
            ("Name", Any("n1", "n2")),
            ("TTL", "10m"),
            ("ServiceID", Maybe(Id())),
            ("Status", Maybe("passing"))
        );

    private string OwnService()
    {
        var service = Service("Name");
        service["Checks"] = _random.Next(7) switch
        {
            0 => new[] { Object(("TTL", "10m")) },
            1 => [Object(("TTL", "10m"), ("Status", "passing"))],
            2 => [Object(("TTL", "10m"), ("Status", "warning")), Object(("TTL", "20m"), ("Notes", "n"))],
            3 => [Object(("TTL", "10m"), ("CheckID", Check()))],
            4 => [Object(("HTTP", "http://x"))],
            _ => null,
        };
        return JsonSerializer.Serialize(service);
    }

    /// <summary>An id keeps its name: Consul leaves checks under the old one.</summary>
    private Dictionary<string, object?> Service(string nameField) => Service(nameField, Id());

    private Dictionary<string, object?> Service(string nameField, string id) =>
        Object(
            (nameField, id.Split('/')[0]),
            ("ID", id.Contains('/', StringComparison.Ordinal) ? id : Maybe(id)),
            ("Tags", Maybe(Any("v1", "v1,v2").Split(','))),
            ("Meta", Maybe<object>(new { k = "v" })),
            ("Port", _random.Next(2)),
            ("Address", Maybe("10.1.0.1"))
        );

    private Dictionary<string, object?> CatalogCheck() =>
        Object(
            ("CheckID", Check()),
            ("Name", "n"),
            ("Status", Maybe(Any("passing", "warning"))),
            ("ServiceID", Maybe(Id())),
            (
                "Definition",
                Maybe<object>(
                    _random.Next(2) == 0
                        ? new { HTTP = "http://x", Interval = "90s" }
                        : new { TCP = "x:1", Timeout = "1500ms" }
                )
            )
        );

    private static Dictionary<string, object?> Object(params (string Name, object? Value)[] fields) =>
        fields.Where(field => field.Value is not null).ToDictionary(field => field.Name, field => field.Value);

    private static string Json(params (string Name, object? Value)[] fields) =>
        JsonSerializer.Serialize(Object(fields));

    /// <summary>Comparisons of all fields of a service, and some that are wrong.</summary>
    private string[] ServiceFilters(string prefix) =>
        [
            $"{prefix}Port == {_random.Next(2)}",
            $"{prefix}Port != 1",
            $"{prefix}Tags contains v1",
            $"\"v2\" in {prefix}Tags",
            $"v1 not in {prefix}Tags",
            $"{prefix}Tags is empty",
            $"{prefix}Meta.k != v",
            $"{prefix}Meta[\"k\"] == v",
            $"{prefix}Meta is not empty",
            $"{prefix}Meta contains k",
            $"{prefix}ID matches \"web$\"",
            $"{prefix}ID not contains db",
            $"{prefix}TaggedAddresses.lan_ipv4.Port == 1",
            $"{prefix}EnableTagOverride==false",
            $"{prefix}Weights.Passing == 1",
            Any(
                $"{prefix}Tags == v1",
                $"{prefix}Port == odd",
                $"{prefix}ID is empty",
                "Odd == 1",
                $"{prefix}ID == 'a'",
                $"{prefix}Port > 1",
                $"{prefix}ID == a and",
                $"{prefix}Port in 1"
            ),
        ];

    private string Filter(params string[] comparisons)
    {
        if (_random.Next(3) > 0)
        {
            return "";
        }

        var expression = Any(comparisons);
        while (_random.Next(2) == 0)
        {
            expression = Any(
                $"{expression} and {Any(comparisons)}",
                $"{expression} or {Any(comparisons)}",
                $"not ({expression})",
                $"not {expression}",
                $"({expression}) or {Any(comparisons)}"
            );
        }

        return "filter=" + Uri.EscapeDataString(expression);
    }

    private T? Maybe<T>(T value)
        where T : class => _random.Next(2) == 0 ? value : null;

    private string Any(params string[] texts) => texts[_random.Next(texts.Length)];
}
