using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>The body of <c>/v1/agent/service/register</c>.</summary>
[IgnoredFields("Token")]
[UnsupportedFields(Advice.NoMesh, "Kind", "Proxy")]
[UnsupportedFields(Advice.NoSocket, "SocketPath")]
internal sealed record ServiceRegistration
{
    private const int MaxMetaPairs = 64;
    private const int MaxMetaKeyLength = 128;
    private const int MaxMetaValueLength = 512;

    public string ID { get; set; } = "";
    public string Name { get; set; } = "";
    public string[] Tags { get; set; } = [];
    public string Address { get; set; } = "";
    public long Port { get; set; }
    public ServicePort[]? Ports { get; set; }
    public Dictionary<string, ServiceAddress> TaggedAddresses { get; set; } = [];
    public IReadOnlyDictionary<string, string> Meta { get; set; } = StringMaps.Empty;
    public ServiceWeights Weights { get; set; } = new() { Passing = 1, Warning = 1 };
    public bool EnableTagOverride { get; set; }
    public Locality? Locality { get; set; }
    public ServiceConnect Connect { get; set; } = ServiceConnect.None;
    public CheckRegistration Check { get; set; } = new();
    public CheckRegistration[] Checks { get; set; } = [];

    internal CatalogService ToRecord(string node)
    {
        Validate();
        var port = ServicePort.GetDefault(Ports, Port);
        var addresses = new Dictionary<string, ServiceAddress>(TaggedAddresses);
        foreach (var tag in ServiceAddress.DefaultTags(Address))
        {
            addresses.TryAdd(tag, new ServiceAddress { Address = Address, Port = port });
        }

        var service = new NodeService
        {
            ID = ID,
            Service = Name,
            Tags = Tags,
            Address = Address,
            Port = Port,
            Ports = Ports,
            TaggedAddresses = addresses,
            Meta = Meta,
            Weights = Weights,
            EnableTagOverride = EnableTagOverride,
            Locality = Locality,
            Connect = Connect,
        };
        return service.ToRecord(node);
    }

    internal IEnumerable<CatalogCheck> ToCheckRecords(CatalogService service)
    {
        CheckRegistration.CheckCount(Checks.Length);
        var checks = Check == new CheckRegistration() ? Checks : [Check, .. Checks];
        foreach (var (index, check) in checks.Index())
        {
            var suffix = checks.Length > 1 ? $":{index + 1}" : "";
            var named = check with
            {
                ID = check.CheckID.IfEmpty(check.ID).IfEmpty($"service:{service.Id}{suffix}"),
                Name = check.Name.IfEmpty($"Service '{service.Name}' check"),
                ServiceID = service.Id,
            };
            yield return named.ToRecord(service.Node, "Status for checks must 'passing', 'warning', 'critical'");
        }
    }

    /// <summary>Returns why the metadata of a service or a node is invalid, or null.</summary>
    internal static string? FindMetaError(IReadOnlyDictionary<string, string> meta) =>
        meta.Count > MaxMetaPairs
            ? $"Node metadata cannot contain more than {MaxMetaPairs} key/value pairs"
            : meta.Select(pair => FindMetaError(pair.Key, pair.Value)).FirstOrDefault(found => found is not null);

    private void Validate()
    {
        var error = this switch
        {
            { Name: "" } => "Missing service name",
            { Address: "0.0.0.0" or "::" or "[::]" } => "Invalid service address",
            { Weights.Passing: < 1 } => "Invalid Weights: Passing must be greater than 0",
            { Weights.Warning: < 0 } => "Invalid Weights: Warning must be greater than or equal 0",
            _ => FindMetaError(Meta) is { } reason ? $"Invalid Service Meta: {reason}" : null,
        };
        if (error is not null)
        {
            throw ConsulException.BadRequest(error);
        }
    }

    private static string? FindMetaError(string key, string value)
    {
        var prefix = $"Couldn't load metadata pair ('{key}', '{value}'): ";
        return key switch
        {
            "" => prefix + "Key cannot be blank",
            _ when !ConsulNames.IsIdentifier(key) => prefix + "Key contains invalid characters",
            { Length: > MaxMetaKeyLength } => prefix + $"Key is too long (limit: {MaxMetaKeyLength} characters)",
            _ when value.Length > MaxMetaValueLength => prefix
                + $"Value is too long (limit: {MaxMetaValueLength} characters)",
            _ => null,
        };
    }
}
