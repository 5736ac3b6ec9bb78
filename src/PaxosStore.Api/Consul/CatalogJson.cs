using System.Text.Json;
using PaxosStore.Kv.Catalog;
using Texts = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace PaxosStore.Api.Consul;

/// <summary>
/// Nodes, services and checks in Consul's JSON. An empty field is <c>null</c>, empty or absent, depending on the reply:
/// typed clients notice.
/// </summary>
internal static class CatalogJson
{
    private const string NoDefinition =
        """{"Interval":"0s","Timeout":"0s","DeregisterCriticalServiceAfter":"0s","HTTP":"","Header":null,"Method":"","Body":"","TLSSkipVerify":false,"TCP":""}""";

    private enum Empty
    {
        Null,
        Shown,
    }

    internal static void Node(this Utf8JsonWriter json, Recorded<CatalogNode> node)
    {
        json.WriteStartObject();
        json.NodeFields(node.Record, "Meta");
        json.Indexes(node.CreateRevision, node.ModRevision);
        json.WriteEndObject();
    }

    /// <summary>An instance as the catalog lists it: a service and its node in one object.</summary>
    internal static void Instance(
        this Utf8JsonWriter json,
        Recorded<CatalogNode> node,
        Recorded<CatalogService> instance
    )
    {
        var service = instance.Record;
        json.WriteStartObject();
        json.NodeFields(node.Record, "NodeMeta");
        json.WriteString("ServiceKind", "");
        json.WriteString("ServiceID", service.Id);
        json.WriteString("ServiceName", service.Name);
        json.Texts("ServiceTags", service.Tags);
        json.WriteString("ServiceAddress", service.Address);
        json.Addresses("ServiceTaggedAddresses", service.TaggedAddresses);
        json.Weights("ServiceWeights", service);
        json.Map("ServiceMeta", service.Meta, Empty.Shown);
        json.WriteNumber("ServicePort", service.Port);
        json.WriteBoolean("ServiceEnableTagOverride", service.EnableTagOverride);
        json.Connect("Service");
        json.Indexes(instance.CreateRevision, instance.ModRevision);
        json.WriteEndObject();
    }

    /// <summary>A service as the catalog's nodes and health queries show it.</summary>
    internal static void Service(this Utf8JsonWriter json, Recorded<CatalogService> recorded) =>
        json.Service(recorded, Empty.Shown);

    /// <summary>A service as a transaction shows it.</summary>
    internal static void TxnService(this Utf8JsonWriter json, Recorded<CatalogService> recorded) =>
        json.Service(recorded, Empty.Null);

    private static void Service(this Utf8JsonWriter json, Recorded<CatalogService> recorded, Empty noTags)
    {
        var service = recorded.Record;
        json.WriteStartObject();
        json.WriteString("ID", service.Id);
        json.WriteString("Service", service.Name);
        if (service.Tags.IsEmpty && noTags == Empty.Null)
        {
            json.WriteNull("Tags");
        }
        else
        {
            json.Texts("Tags", service.Tags);
        }

        json.WriteString("Address", service.Address);
        json.Addresses("TaggedAddresses", service.TaggedAddresses);
        json.Map("Meta", service.Meta, Empty.Null);
        json.WriteNumber("Port", service.Port);
        json.Weights("Weights", service);
        json.WriteBoolean("EnableTagOverride", service.EnableTagOverride);
        json.Connect("");
        json.Indexes(recorded.CreateRevision, recorded.ModRevision);
        json.WriteEndObject();
    }

    /// <summary>A service as an agent shows its own.</summary>
    internal static void OwnService(this Utf8JsonWriter json, CatalogService service, string? hash = null)
    {
        json.WriteStartObject();
        json.WriteString("ID", service.Id);
        json.WriteString("Service", service.Name);
        json.Texts("Tags", service.Tags);
        json.Map("Meta", service.Meta, Empty.Shown);
        json.WriteNumber("Port", service.Port);
        json.WriteString("Address", service.Address);
        json.Addresses("TaggedAddresses", service.TaggedAddresses);
        json.Weights("Weights", service);
        json.WriteBoolean("EnableTagOverride", service.EnableTagOverride);
        if (hash is not null)
        {
            json.WriteString("ContentHash", hash);
        }

        json.WriteEndObject();
    }

    /// <param name="json">Where to.</param>
    /// <param name="recorded">The check.</param>
    /// <param name="tags">Tags of its service.</param>
    internal static void Check(this Utf8JsonWriter json, Recorded<CatalogCheck> recorded, IEnumerable<string>? tags)
    {
        var check = recorded.Record;
        json.WriteStartObject();
        json.WriteString("Node", check.Node);
        json.WriteString("CheckID", check.Id);
        json.WriteString("Name", check.Name);
        json.WriteString("Status", Word(check.Status));
        json.WriteString("Notes", check.Notes);
        json.WriteString("Output", check.Output);
        json.WriteString("ServiceID", check.ServiceId);
        json.WriteString("ServiceName", check.ServiceName);
        if (tags is null)
        {
            json.WriteNull("ServiceTags");
        }
        else
        {
            json.Texts("ServiceTags", tags);
        }

        // Checks of the catalog have no kind, since no server runs them. Their definition is shown as it was given.
        json.WriteString("Type", check.Kind.Length > 0 ? check.Kind : CheckDefinition.KindOf(check.Definition));
        json.WritePropertyName("Definition");
        json.WriteRawValue(check.Kind.Length > 0 || check.Definition.Length == 0 ? "{}" : check.Definition);
        json.Indexes(recorded.CreateRevision, recorded.ModRevision);
        json.WriteEndObject();
    }

    /// <summary>
    /// A check as an agent shows it beside a service: without its kind, and with a definition whose fields are all
    /// empty.
    /// </summary>
    internal static void PlainCheck(this Utf8JsonWriter json, Recorded<CatalogCheck> check, IEnumerable<string> tags) =>
        json.Check(check with { Record = check.Record with { Kind = "", Definition = NoDefinition } }, tags);

    /// <summary>Network coordinates of a node that has not been measured: the store measures no distances.</summary>
    internal static void Coordinates(this Utf8JsonWriter json) =>
        json.WriteRawValue("""{"Vec":[0,0,0,0,0,0,0,0],"Error":1.5,"Adjustment":0,"Height":0.00001}""");

    internal static string Word(CheckStatus status) =>
        status switch
        {
            CheckStatus.Passing => "passing",
            CheckStatus.Warning => "warning",
            _ => "critical",
        };

    internal static CheckStatus? Status(string word) =>
        word switch
        {
            "passing" => CheckStatus.Passing,
            "warning" => CheckStatus.Warning,
            "critical" => CheckStatus.Critical,
            _ => null,
        };

    private static void NodeFields(this Utf8JsonWriter json, CatalogNode node, string meta)
    {
        json.WriteString("ID", node.Id);
        json.WriteString("Node", node.Name);
        json.WriteString("Address", node.Address);
        json.WriteString("Datacenter", ConsulCatalog.Datacenter);
        json.Map("TaggedAddresses", node.TaggedAddresses, Empty.Null);
        json.Map(meta, node.Meta, Empty.Null);
    }

    private static void Indexes(this Utf8JsonWriter json, long create, long modify)
    {
        json.WriteNumber("CreateIndex", create);
        json.WriteNumber("ModifyIndex", modify);
    }

    private static void Weights(this Utf8JsonWriter json, string name, CatalogService service)
    {
        json.WriteStartObject(name);
        json.WriteNumber("Passing", service.PassingWeight);
        json.WriteNumber("Warning", service.WarningWeight);
        json.WriteEndObject();
    }

    private static void Addresses(this Utf8JsonWriter json, string name, Texts addresses)
    {
        if (addresses.IsEmpty)
        {
            return;
        }

        json.WriteStartObject(name);
        foreach (var (purpose, place) in addresses)
        {
            var blank = place.IndexOf(' ', StringComparison.Ordinal);
            json.WriteStartObject(purpose);
            json.WriteString("Address", place[(blank + 1)..]);
            json.WritePropertyName("Port");
            json.WriteRawValue(place[..blank]);
            json.WriteEndObject();
        }

        json.WriteEndObject();
    }

    private static void Map(this Utf8JsonWriter json, string name, Texts texts, Empty whenEmpty)
    {
        if (texts.IsEmpty && whenEmpty == Empty.Null)
        {
            json.WriteNull(name);
            return;
        }

        json.WriteStartObject(name);
        foreach (var (key, value) in texts)
        {
            json.WriteString(key, value);
        }

        json.WriteEndObject();
    }

    /// <summary>The empty fields of a service without Connect.</summary>
    private static void Connect(this Utf8JsonWriter json, string prefix)
    {
        json.WritePropertyName(prefix + "Proxy");
        json.WriteRawValue("""{"MeshGateway":{},"Expose":{}}""");
        json.WriteStartObject(prefix + "Connect");
        json.WriteEndObject();
    }
}
