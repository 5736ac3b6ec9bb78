using System.Text.Json;
using System.Text.Json.Nodes;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Cli.Migration;

/// <summary>The kinds of records, in the order in which they can be written.</summary>
internal enum ConsulKind
{
    Policy,
    Role,
    AuthMethod,
    BindingRule,
    Token,
    Key,
    Node,
    Service,
    Check,
    Query,
}

/// <summary>A record in a form that is equal in Consul and in the cluster.</summary>
/// <param name="Kind">The kind.</param>
/// <param name="Name">Identifies the record among those of its kind, on both sides.</param>
/// <param name="Content">The fields that must be equal on both sides.</param>
internal sealed record ConsulRecord(ConsulKind Kind, string Name, JsonObject Content)
{
    /// <summary>The fields that are written but not compared, because they are secret or change all the time.</summary>
    public JsonObject Extra { get; init; } = [];

    /// <summary>The node of a service or a check.</summary>
    public string Owner { get; init; } = "";

    /// <summary>The record's <c>CreateIndex</c> on this side.</summary>
    public long CreateIndex { get; init; }

    public static string Describe(ConsulKind kind) =>
        JsonNamingPolicy.KebabCaseLower.ConvertName(kind.ToString()).Replace('-', ' ');

    public override string ToString() => $"{Describe(Kind)} {Name}";
}

/// <summary>Reads all that can move from a server of the Consul API, and notes what cannot.</summary>
internal sealed class ConsulContents(ConsulHttp server)
{
    internal const string AnonymousAccessor = "00000000-0000-0000-0000-000000000002";
    internal const string ManagementPolicy = "00000000-0000-0000-0000-000000000001";

    // These fields follow from others, or move under another name.
    private static readonly string[] DerivedFields =
    [
        "Node",
        "ServiceName",
        "ServiceTags",
        "Datacenter",
        "Meta",
        "Hash",
    ];

    private readonly HashSet<string> _authMethods = new(StringComparer.OrdinalIgnoreCase);
    private readonly HashSet<string> _serverNodes = new(StringComparer.OrdinalIgnoreCase);

    internal Dictionary<(ConsulKind Kind, string Name), ConsulRecord> Records { get; } = [];

    /// <summary>Describes the records that were left out.</summary>
    internal List<string> Omissions { get; } = [];

    /// <summary>The fields that the server has shown with a value and that the records lack, by kind.</summary>
    internal SortedDictionary<ConsulKind, SortedSet<string>> LeftOut { get; } = [];

    /// <summary>The checks that an agent runs. Consul's API does not show their definitions.</summary>
    internal List<ConsulRecord> AgentChecks { get; } = [];

    internal static string Text(JsonNode? parent, string field) => (string?)parent?[field] ?? "";

    internal static IEnumerable<JsonObject> Items(JsonNode? parent, string field) =>
        (parent?[field] as JsonArray ?? []).OfType<JsonObject>();

    internal static async Task<ConsulContents> ReadAsync(ConsulHttp server, bool withAcls)
    {
        var contents = new ConsulContents(server);
        if (withAcls)
        {
            await contents.ReadAclsAsync();
        }

        await contents.ReadKeysAsync();
        await contents.ReadCatalogAsync();
        await contents.ReadQueriesAsync();
        return contents;
    }

    /// <summary>Returns whether this side has an equal record. A member's node keeps its own address.</summary>
    internal bool Has(ConsulRecord record) =>
        (record.Kind == ConsulKind.Node && _serverNodes.Contains(record.Name))
        || JsonNode.DeepEquals(record.Content, Records.GetValueOrDefault((record.Kind, record.Name))?.Content);

    /// <summary>Copies the fields that are set. Versions of Consul write an unset field in different ways.</summary>
    private static JsonObject Pick(JsonObject source, params IEnumerable<string> fields) =>
        new(
            fields
                .Select(field => KeyValuePair.Create(field, source[field]?.DeepClone()))
                .Where(field => IsSet(field.Value))
        );

    internal static JsonObject PickAll(JsonNode? source) =>
        source is JsonObject fields ? Pick(fields, fields.Select(field => field.Key)) : [];

    private static bool IsSet(JsonNode? value) =>
        value switch
        {
            null => false,
            JsonObject fields => fields.Count > 0,
            JsonArray items => items.Count > 0,
            _ => value.GetValueKind() != JsonValueKind.False && value.ToJsonString() is not ("0" or "\"\"" or "\"0s\""),
        };

    /// <summary>Adds a record, and notes what else the server has said about it, so that no loss is silent.</summary>
    private void Add(JsonObject source, ConsulRecord record)
    {
        Records[(record.Kind, record.Name)] = record;
        var taken = record.Content.Concat(record.Extra).Select(field => field.Key).Concat(DerivedFields);
        var lost = source.Where(field => HasValue(field.Value)).Select(field => field.Key).Except(taken);
        LeftOut.TryAdd(record.Kind, new SortedSet<string>(StringComparer.Ordinal));
        LeftOut[record.Kind].UnionWith(lost);

        static bool HasValue(JsonNode? value) =>
            value is JsonObject fields ? fields.Any(field => HasValue(field.Value)) : IsSet(value);
    }

    private async Task ReadKeysAsync()
    {
        var pairs = await server.ListAsync("kv/?recurse");
        var sessions = await server.ListAsync("session/list");
        var releasing = sessions.Where(s => Text(s, "Behavior") != "delete").Select(s => Text(s, "ID")).ToHashSet();
        foreach (var pair in pairs)
        {
            var key = Text(pair, "Key");
            if (key.Contains('\uFFFD'))
            {
                Omissions.Add($"the key {key}, because Consul's API does not show a name that is not UTF-8");
                continue;
            }

            if (key.StartsWith('/'))
            {
                Omissions.Add($"the key {key}, because the cluster takes no name that begins with a slash");
                continue;
            }

            // Without its session, nothing would ever delete the key.
            if (server.IsSource && Text(pair, "Session") is { Length: > 0 } holder && !releasing.Contains(holder))
            {
                Omissions.Add($"the key {key}, because it ends with its session");
                continue;
            }

            var content = Pick(pair, "Key", "Value", "Flags", "LockIndex");
            Add(pair, new ConsulRecord(ConsulKind.Key, key, content) { CreateIndex = (long?)pair["CreateIndex"] ?? 0 });
        }
    }

    private async Task ReadCatalogAsync()
    {
        var checks = (await server.ListAsync("health/state/any")).ToLookup(check => Text(check, "Node"));
        foreach (var node in await server.ListAsync("catalog/nodes"))
        {
            var name = Text(node, "Node");

            // Consul's gossip reports a dead node through the check serfHealth, which is not copied. The node's other
            // checks keep their last status, so its services could look healthy in the new cluster.
            if (checks[name].Any(check => Text(check, "CheckID") == "serfHealth" && Text(check, "Status") != "passing"))
            {
                Omissions.Add($"the node {name} and its services, because its agent has failed");
                continue;
            }

            var reply = await server.FindAsync($"catalog/node/{Uri.EscapeDataString(name)}");
            var services = (reply?["Services"] as JsonObject ?? []).Select(service => service.Value!.AsObject());
            AddNode(node, [.. services], checks[name]);
        }
    }

    private void AddNode(JsonObject node, JsonObject[] services, IEnumerable<JsonObject> checks)
    {
        var name = Text(node, "Node");

        // Servers list themselves as instances of the service "consul". The members take their place.
        var own = Array.FindAll(services, service => Text(service, "Service") != "consul");
        if (own.Length < services.Length)
        {
            _serverNodes.Add(name);
            if (own.Length == 0)
            {
                return;
            }
        }

        var content = Pick(node, "ID", "Node", "Address", "TaggedAddresses", "Locality");
        content["NodeMeta"] = PickAll(node["Meta"]);
        Add(node, new ConsulRecord(ConsulKind.Node, name, content));
        foreach (var service in own)
        {
            var id = $"{name}/{Text(service, "ID")}";
            if (Pick(service, "Kind", "SocketPath").Count > 0 || PickAll(service["Connect"]).Count > 0)
            {
                Omissions.Add($"the service {id}, because it needs the service mesh or a socket");
                continue;
            }

            var fields = Pick(
                service,
                "ID",
                "Service",
                "Tags",
                "Address",
                "TaggedAddresses",
                "Meta",
                // A service with several ports lists them in Ports. Only some of Consul's replies also repeat the
                // default port in Port, so comparing that field could report a difference between equal services.
                service["Ports"] is JsonArray { Count: > 0 }
                    ? "Ports"
                    : "Port",
                "Weights",
                "EnableTagOverride",
                "Locality"
            );
            Add(service, new ConsulRecord(ConsulKind.Service, id, fields) { Owner = name });
        }

        foreach (var check in checks.Where(check => Text(check, "CheckID") != "serfHealth"))
        {
            var service = Text(check, "ServiceID");
            if (service.Length == 0 || Records.ContainsKey((ConsulKind.Service, $"{name}/{service}")))
            {
                AddCheck(name, check, hasAgent: checks.Any(other => Text(other, "CheckID") == "serfHealth"));
            }
        }
    }

    private void AddCheck(string node, JsonObject check, bool hasAgent)
    {
        var fields = Pick(check, "CheckID", "Name", "Notes", "ServiceID");
        var definition = PickAll(check["Definition"]);
        if (definition.Count > 0)
        {
            fields["Definition"] = definition;
        }

        var record = new ConsulRecord(ConsulKind.Check, $"{node}/{Text(check, "CheckID")}", fields)
        {
            Owner = node,
            Extra = Pick(check, "Status", "Output"),
        };
        Add(check, record);

        // Older versions show no type for the checks of a node.
        var hasNoType = hasAgent && !IsSet(check["ServiceID"]) && Text(check, "CheckID") != "_node_maintenance";
        if (definition.Count == 0 && (IsSet(check["Type"]) || hasNoType))
        {
            AgentChecks.Add(record);
        }
    }

    private async Task ReadQueriesAsync()
    {
        foreach (var query in await server.ListAsync("query"))
        {
            var id = Text(query, "ID");
            var service = PickAll(query["Service"]);
            var failover = PickAll(service["Failover"]);
            service.Remove("Failover");
            if (IsSet(query["Session"]) || Pick(service, "Connect", "Peer", "SamenessGroup").Count > 0)
            {
                Omissions.Add($"the prepared query {id}, because it needs a session, the service mesh or a peer");
                continue;
            }

            if (failover.Count > 0)
            {
                Omissions.Add($"the failover of the prepared query {id}, because there is only one datacenter");
            }

            var content = Pick(query, "ID", "Name");
            content["Service"] = service;
            content["Template"] = PickAll(query["Template"]);
            content["DNS"] = PickAll(query["DNS"]);
            Add(query, new ConsulRecord(ConsulKind.Query, id, content) { Extra = Pick(query, "Token") });
        }
    }

    private async Task ReadAclsAsync()
    {
        foreach (var listed in await server.ListAsync("acl/policies"))
        {
            var (id, name) = (Text(listed, "ID"), Text(listed, "Name"));
            if (AclPolicy.BuiltIn.FirstOrDefault(policy => policy.Id == id) is { } builtIn)
            {
                if (name != builtIn.Name)
                {
                    Omissions.Add($"the name {name} of the built-in policy {builtIn.Name}");
                }
            }
            else if (await server.FindAsync($"acl/policy/{id}") is JsonObject policy)
            {
                var content = Pick(policy, "ID", "Name", "Description", "Rules", "Datacenters");
                Add(policy, new ConsulRecord(ConsulKind.Policy, name, content));
            }
        }

        foreach (var role in await server.ListAsync("acl/roles"))
        {
            var content = WithGrants(role, Pick(role, "ID", "Name", "Description"));
            Add(role, new ConsulRecord(ConsulKind.Role, Text(role, "Name"), content));
        }

        await ReadAuthMethodsAsync();
        foreach (var listed in await server.ListAsync("acl/tokens"))
        {
            // Before Consul 1.10, the list has no secrets.
            if (await server.FindAsync($"acl/token/{Text(listed, "AccessorID")}") is JsonObject token)
            {
                AddToken(token);
            }
        }
    }

    private async Task ReadAuthMethodsAsync()
    {
        foreach (var name in (await server.ListAsync("acl/auth-methods")).Select(listed => Text(listed, "Name")))
        {
            if (await server.FindAsync($"acl/auth-method/{name}") is not JsonObject method)
            {
                continue;
            }

            var discovers = PickAll(method["Config"])
                .Any(field => field.Key.Equals("OIDCDiscoveryURL", StringComparison.OrdinalIgnoreCase));
            if (Text(method, "Type") != "jwt" || discovers)
            {
                var reason =
                    Text(method, "Type") == "jwt"
                        ? "it has an OIDCDiscoveryURL instead of a JWKSURL"
                        : $"its type is {Text(method, "Type")}, not jwt";
                Omissions.Add($"the auth method {name} with its binding rules and tokens, because {reason}");
                continue;
            }

            var content = Pick(
                method,
                "Name",
                "Type",
                "DisplayName",
                "Description",
                "MaxTokenTTL",
                "TokenLocality",
                "Config"
            );
            Add(method, new ConsulRecord(ConsulKind.AuthMethod, name, content));
            _authMethods.Add(name);
        }

        var rules = await server.ListAsync("acl/binding-rules");
        foreach (var rule in rules.Where(rule => _authMethods.Contains(Text(rule, "AuthMethod"))))
        {
            if (Text(rule, "BindType") == "templated-policy")
            {
                Omissions.Add($"the binding rule {Text(rule, "ID")}, because it binds a templated policy");
                continue;
            }

            var content = Pick(rule, "ID", "Description", "AuthMethod", "Selector", "BindType", "BindName");
            Add(rule, new ConsulRecord(ConsulKind.BindingRule, Text(rule, "ID"), content));
        }
    }

    private void AddToken(JsonObject token)
    {
        var accessor = Text(token, "AccessorID");
        if (IsSet(token["Rules"]))
        {
            Omissions.Add($"the token {accessor}, because it has legacy rules");
        }
        else if (accessor == AnonymousAccessor)
        {
            // Both Consul and the cluster always have the anonymous token, so copy it only if it grants something.
            if (WithGrants(token, []) is { Count: > 0 } grants)
            {
                var extra = Pick(token, "AccessorID", "SecretID", "Description");
                Add(token, new ConsulRecord(ConsulKind.Token, accessor, grants) { Extra = extra });
            }
        }
        else if (!IsSet(token["AuthMethod"]) || _authMethods.Contains(Text(token, "AuthMethod")))
        {
            // A running workload keeps the token of its login.
            var content = WithGrants(
                token,
                Pick(token, "AccessorID", "SecretID", "Description", "Local", "AuthMethod")
            );
            Add(token, new ConsulRecord(ConsulKind.Token, accessor, content) { Extra = Pick(token, "ExpirationTime") });
        }
    }

    private JsonObject WithGrants(JsonObject grantee, JsonObject content)
    {
        if (IsSet(grantee["TemplatedPolicies"]))
        {
            Omissions.Add($"the templated policies of {Text(grantee, "Name")}{Text(grantee, "AccessorID")}");
        }

        content["Policies"] = PickLinks("Policies");
        content["Roles"] = PickLinks("Roles");
        content["ServiceIdentities"] = PickEach("ServiceIdentities", "ServiceName", "Datacenters");
        content["NodeIdentities"] = PickEach("NodeIdentities", "NodeName", "Datacenter");
        return PickAll(content);

        // Consul shows a link as its writer spelled it, perhaps in capitals. The cluster shows the target's own ID.
        JsonArray PickLinks(string list) =>
            [
                .. Items(grantee, list)
                    .Select(link => Text(link, "ID").ToLowerInvariant())
                    .Distinct()
                    .Select(id => (JsonNode)new JsonObject { ["ID"] = id }),
            ];

        JsonArray PickEach(string list, params string[] fields) =>
            [.. Items(grantee, list).Select(item => (JsonNode)Pick(item, fields))];
    }
}
