using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using PaxosStore.Kv.Catalog;
using Texts = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace PaxosStore.Api.Consul;

/// <summary>Reads nodes, services and checks from what clients send.</summary>
internal static class CatalogBodies
{
    internal const int MaxBytes = 512 * 1024;

    // Each check holds the names of its node and its service, so these two bounds multiply.
    private const int MaxChecks = 256;
    private const int LongestName = 1024;

    private const int MaxMeta = 64;
    private const int LongestMetaKey = 128;
    private const int LongestMetaValue = 512;
    private static readonly TimeSpan ShortestDeregistration = TimeSpan.FromMinutes(1);

    /// <summary>The JSON object in the body of a request.</summary>
    /// <exception cref="ConsulException">There is none.</exception>
    internal static async ValueTask<JsonElement> ObjectAsync(ConsulCall call) =>
        await call.JsonAsync(MaxBytes) switch
        {
            null => throw ConsulException.BadRequest("Request decode failed: EOF"),
            { ValueKind: JsonValueKind.Object } body => body,
            _ => throw ConsulException.BadRequest("Request decode failed: a JSON object is expected"),
        };

    /// <summary>A node as <c>catalog/register</c> describes it.</summary>
    /// <exception cref="ConsulException">Something is missing or wrong.</exception>
    internal static CatalogNode Node(JsonElement body, string meta = "NodeMeta", bool needsAddress = true)
    {
        var name = body.Text("Node");
        var id = body.Text("ID");
        var address = body.Text("Address");
        if (name.Length == 0)
        {
            throw ConsulException.Fault("Must provide node");
        }

        if (needsAddress && address.Length == 0 && !body.Flag("SkipNodeUpdate"))
        {
            throw ConsulException.Fault("Must provide address if SkipNodeUpdate is not set");
        }

        if (id.Length > 0 && !Guid.TryParseExact(id, "D", out _))
        {
            throw ConsulException.Fault(
                "Bad node ID: uuid string is " + (id.Length == 36 ? "malformed" : "wrong length")
            );
        }

        return new CatalogNode(Short(name), id, address, body.Map("TaggedAddresses"), body.Map(meta), IsImplied: false);
    }

    /// <summary>A service as <c>catalog/register</c> describes it.</summary>
    /// <exception cref="ConsulException">Something is missing or wrong.</exception>
    internal static CatalogService Service(JsonElement body, string node, bool needsName = true)
    {
        var name = body.Text("Service");
        if (needsName && name.Length == 0)
        {
            throw ConsulException.Fault("Must provide service name with ID");
        }

        return Service(body, node, name, WithAddresses(body, ""));
    }

    /// <summary>A service as its owner registers it with an agent.</summary>
    /// <exception cref="ConsulException">Something is missing or wrong.</exception>
    internal static CatalogService OwnService(JsonElement body, string node)
    {
        var name = body.Text("Name");
        var address = body.Text("Address");
        if (name.Length == 0)
        {
            throw ConsulException.BadRequest("Missing service name");
        }

        if (address is "0.0.0.0" or "::" or "[::]")
        {
            throw ConsulException.BadRequest("Invalid service address");
        }

        if (body.Text("Kind").Length > 0 || IsSet(body.Field("Connect")) || IsSet(body.Field("Proxy")))
        {
            throw ConsulException.BadRequest(
                "Connect is not served: register the service without Kind, Proxy and Connect"
            );
        }

        var service = Service(body, node, name, WithAddresses(body, address));
        if (service.PassingWeight < 1)
        {
            throw ConsulException.BadRequest("Invalid Weights: Passing must be greater than 0");
        }

        if (service.WarningWeight < 0)
        {
            throw ConsulException.BadRequest("Invalid Weights: Warning must be greater than or equal 0");
        }

        CheckMeta(service.Meta);
        return service;
    }

    /// <summary>A check as <c>catalog/register</c> describes it. No server runs it.</summary>
    /// <exception cref="ConsulException">Something is missing or wrong.</exception>
    internal static CatalogCheck Check(JsonElement body, string node)
    {
        if (body.Text("Node") is { Length: > 0 } other && !ConsulCatalog.IsSame(other, node))
        {
            throw ConsulException.Fault($"check node \"{other}\" does not match node \"{node}\"");
        }

        var id = body.Text("CheckID");
        var name = body.Text("Name");
        if (id.Length == 0)
        {
            id = name;
        }

        if (id.Length == 0)
        {
            throw ConsulException.Fault($"failed inserting check: give it a CheckID or a Name, on node \"{node}\"");
        }

        var definition = body.Field("Definition") is { } given ? CheckDefinition.Of(given) : "";
        return new CatalogCheck(
            node,
            id,
            name,
            body.Text("ServiceID"),
            "",
            Status(body),
            body.Text("Notes"),
            body.Text("Output"),
            "",
            definition,
            TimeSpan.Zero,
            TimeSpan.Zero
        );
    }

    /// <summary>The checks that a service is registered with.</summary>
    /// <exception cref="ConsulException">Something is missing or wrong.</exception>
    internal static IEnumerable<CatalogCheck> OwnChecks(JsonElement body, CatalogService service)
    {
        var bodies = new List<JsonElement>();
        if (body.Fields("Check").Any())
        {
            bodies.Add(body.Field("Check")!.Value);
        }

        bodies.AddRange(Checks(body));
        for (var i = 0; i < bodies.Count; i++)
        {
            var position = bodies.Count > 1 ? string.Create(CultureInfo.InvariantCulture, $":{i + 1}") : "";
            var id = bodies[i].Text("CheckID") is { Length: > 0 } given ? given : $"service:{service.Id}{position}";
            var name = bodies[i].Text("Name") is { Length: > 0 } own ? own : $"Service '{service.Name}' check";
            yield return OwnCheck(
                bodies[i],
                service.Node,
                id,
                name,
                service.Id,
                "Status for checks must 'passing', 'warning', 'critical'"
            );
        }
    }

    /// <summary>A check that the servers run, or a TTL check.</summary>
    /// <exception cref="ConsulException">Something is missing or wrong.</exception>
    internal static CatalogCheck OwnCheck(
        JsonElement body,
        string node,
        string id,
        string name,
        string service,
        string wrongStatus
    )
    {
        var interval = body.Duration("Interval");
        var ttl = body.Duration("TTL");
        var kind = CheckDefinition.KindOf(body);
        var isScript =
            body.Texts("Args") is { Length: > 0 }
            || body.Texts("ScriptArgs") is { Length: > 0 }
            || body.Text("DockerContainerID").Length > 0;
        var isProbe = isScript || kind is "http" or "tcp" or "grpc";
        if (interval > TimeSpan.Zero && ttl > TimeSpan.Zero)
        {
            throw Invalid("Interval and TTL cannot both be specified");
        }

        if (isProbe && interval <= TimeSpan.Zero)
        {
            throw Invalid("Interval must be > 0 for Script, HTTP, or TCP checks");
        }

        if (kind == "alias" && ttl > TimeSpan.Zero)
        {
            throw Invalid("TTL must be not be set for Alias checks");
        }

        if (!isProbe && kind != "alias" && ttl <= TimeSpan.Zero)
        {
            throw Invalid("TTL must be > 0 for TTL checks");
        }

        if (isScript)
        {
            throw ConsulException.Fault(
                "Scripts are disabled on this agent from remote calls; to enable, configure "
                    + "'enable_script_checks' to true"
            );
        }

        if (body.Text("Status") is { Length: > 0 } word && CatalogJson.Status(word) is null)
        {
            throw ConsulException.BadRequest(wrongStatus);
        }

        var deregister = body.Duration("DeregisterCriticalServiceAfter");
        if (deregister > TimeSpan.Zero && deregister < ShortestDeregistration)
        {
            deregister = ShortestDeregistration;
        }

        return new CatalogCheck(
            node,
            id,
            name,
            service,
            "",
            CatalogJson.Status(body.Text("Status")) ?? CheckStatus.Critical,
            body.Text("Notes"),
            "",
            kind.Length > 0 ? kind : "ttl",
            kind.Length > 0 ? CheckDefinition.Of(body) : "",
            ttl,
            deregister
        );
    }

    /// <summary>The list of checks in a registration.</summary>
    /// <exception cref="ConsulException">It is too long.</exception>
    internal static JsonElement[] Checks(JsonElement body) =>
        body.Items("Checks").ToArray() is { Length: <= MaxChecks } checks
            ? checks
            : throw ConsulException.BadRequest($"Too many checks: register at most {MaxChecks} in one request");

    private static string Short(string name) =>
        name.Length <= LongestName
            ? name
            : throw ConsulException.BadRequest($"Name or ID is too long (limit: {LongestName} characters)");

    /// <summary>Whether a value says more than its absence would: clients send empty objects.</summary>
    private static bool IsSet(JsonElement? value) =>
        value switch
        {
            { ValueKind: JsonValueKind.Object } item => item.EnumerateObject().Any(field => IsSet(field.Value)),
            { ValueKind: JsonValueKind.Array } list => list.GetArrayLength() > 0,
            { ValueKind: JsonValueKind.String } text => text.GetString()!.Length > 0,
            { ValueKind: JsonValueKind.True or JsonValueKind.Number } => true,
            _ => false,
        };

    private static CatalogService Service(JsonElement body, string node, string name, Texts addresses)
    {
        var weights = body.Field("Weights");
        var passing = weights?.Signed("Passing") ?? 1;
        var warning = weights?.Signed("Warning") ?? 1;
        return new CatalogService(
            node,
            Short(body.Text("ID")) is { Length: > 0 } id ? id : name,
            Short(name),
            [.. body.Texts("Tags") ?? []],
            body.Text("Address"),
            body.Signed("Port"),
            addresses,
            body.Map("Meta"),
            passing,
            warning,
            body.Flag("EnableTagOverride")
        );
    }

    /// <summary>The tagged addresses of a service, and its own one for LAN and WAN if that is an IP address.</summary>
    private static Texts WithAddresses(JsonElement body, string own)
    {
        var addresses = body.Fields("TaggedAddresses")
            .ToDictionary(place => place.Name, place => Place(place.Value.Text("Address"), place.Value.Signed("Port")));
        if (IPAddress.TryParse(own, out var ip))
        {
            var family = ip.AddressFamily == AddressFamily.InterNetwork ? "ipv4" : "ipv6";
            addresses.TryAdd("lan_" + family, Place(own, body.Signed("Port")));
            addresses.TryAdd("wan_" + family, Place(own, body.Signed("Port")));
        }

        return Texts.Empty.WithComparers(StringComparer.Ordinal).AddRange(addresses);
    }

    private static string Place(string address, long port) =>
        string.Create(CultureInfo.InvariantCulture, $"{port} {address}");

    private static CheckStatus Status(JsonElement body)
    {
        var word = body.Text("Status");
        if (word.Length == 0)
        {
            return CheckStatus.Critical;
        }

        return CatalogJson.Status(word)
            ?? throw ConsulException.BadRequest("Status for checks must 'passing', 'warning', 'critical'");
    }

    private static void CheckMeta(Texts meta)
    {
        if (meta.Count > MaxMeta)
        {
            throw ConsulException.BadRequest(
                $"Invalid Service Meta: Node metadata cannot contain more than {MaxMeta} key/value pairs"
            );
        }

        foreach (var (key, value) in meta)
        {
            var fault =
                key.Length == 0 ? "Key cannot be blank"
                : !key.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_') ? "Key contains invalid characters"
                : key.Length > LongestMetaKey ? $"Key is too long (limit: {LongestMetaKey} characters)"
                : value.Length > LongestMetaValue ? $"Value is too long (limit: {LongestMetaValue} characters)"
                : null;
            if (fault is not null)
            {
                throw ConsulException.BadRequest(
                    $"Invalid Service Meta: Couldn't load metadata pair ('{key}', '{value}'): {fault}"
                );
            }
        }
    }

    private static ConsulException Invalid(string reason) => ConsulException.BadRequest("Invalid check: " + reason);
}
