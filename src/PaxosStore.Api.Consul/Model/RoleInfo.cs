using PaxosStore.Api.Consul.Json;

namespace PaxosStore.Api.Consul.Model;

/// <summary>The fields that tokens and roles share.</summary>
[UnsupportedFields("use Policies, ServiceIdentities or NodeIdentities", "TemplatedPolicies")]
internal abstract record AclGrantee : Indexed
{
    public string Description { get; set; } = "";

    [OmitEmpty]
    public AclLink[] Policies { get; set; } = [];

    [OmitEmpty]
    public ServiceIdentity[] ServiceIdentities { get; set; } = [];

    [OmitEmpty]
    public NodeIdentity[] NodeIdentities { get; set; } = [];
    public byte[] Hash { get; set; } = [];
}

/// <summary>An ACL role.</summary>
internal sealed record RoleInfo : AclGrantee
{
    public string ID { get; set; } = "";
    public string Name { get; set; } = "";
}

/// <summary>Grants the permissions that a service needs.</summary>
internal sealed record ServiceIdentity
{
    public string ServiceName { get; set; } = "";

    [OmitEmpty]
    public string[] Datacenters { get; set; } = [];
}

/// <summary>Grants the permissions that a node needs.</summary>
internal sealed record NodeIdentity
{
    public string NodeName { get; set; } = "";
    public string Datacenter { get; set; } = "";
}
