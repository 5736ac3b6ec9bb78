using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>The body of <c>/v1/catalog/register</c>.</summary>
[IgnoredFields("Token", "WriteRequest")]
[UnsupportedFields(Advice.NoPeering, "PeerName")]
internal sealed record CatalogRegistration
{
    public string ID { get; set; } = "";
    public string Node { get; set; } = "";
    public string Address { get; set; } = "";
    public string Datacenter { get; set; } = "";
    public IReadOnlyDictionary<string, string>? TaggedAddresses { get; set; }
    public IReadOnlyDictionary<string, string>? NodeMeta { get; set; }
    public Locality? Locality { get; set; }
    public bool SkipNodeUpdate { get; set; }
    public NodeService? Service { get; set; }
    public HealthCheck? Check { get; set; }
    public HealthCheck[] Checks { get; set; } = [];

    internal CatalogRegisterCommand ToCommand()
    {
        var node = new NodeInfo
        {
            ID = ID,
            Node = Node,
            Address = Address,
            TaggedAddresses = TaggedAddresses,
            Meta = NodeMeta,
            Locality = Locality,
        }.ToRecord();
        if (Address.Length == 0 && !SkipNodeUpdate)
        {
            throw ConsulException.ServerError("Must provide address if SkipNodeUpdate is not set");
        }

        CheckRegistration.CheckCount(Checks.Length);
        var checks = Check is null ? Checks : [.. Checks, Check];
        return new CatalogRegisterCommand(
            node,
            KeepsNode: SkipNodeUpdate,
            Service: Service?.ToRecord(Node),
            Checks: [.. checks.Select(check => check.ToRecord(Node))],
            KeepsStatus: false,
            ReplacesChecks: false
        );
    }
}

/// <summary>The body of <c>/v1/catalog/deregister</c>.</summary>
[IgnoredFields("Address", "Token", "WriteRequest")]
[UnsupportedFields(Advice.NoPeering, "PeerName")]
internal sealed record CatalogDeregistration
{
    public string Node { get; set; } = "";
    public string Datacenter { get; set; } = "";
    public string ServiceID { get; set; } = "";
    public string CheckID { get; set; } = "";
}
