using System.Security.Cryptography;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>An ACL policy.</summary>
internal sealed record PolicyInfo : Indexed
{
    public string ID { get; set; } = "";
    public string Name { get; set; } = "";
    public string Description { get; set; } = "";
    public string Rules { get; set; } = "";

    [OmitEmpty]
    public string[] Datacenters { get; set; } = [];
    public byte[] Hash { get; set; } = [];

    internal static PolicyInfo From(Recorded<AclPolicy> policy)
    {
        var info = new PolicyInfo
        {
            ID = policy.Record.Id,
            Name = policy.Record.Name,
            Description = policy.Record.Description,
            Rules = policy.Record.Source,
            Datacenters = [.. policy.Record.Datacenters],
        };
        return info with
        {
            Hash = SHA256.HashData(ConsulJson.Serialize(info)),
            CreateIndex = policy.CreateRevision,
            ModifyIndex = policy.ModRevision,
        };
    }
}

/// <summary>A policy without its rules.</summary>
internal sealed class PolicyListItem(PolicyInfo policy)
{
    public string ID => policy.ID;
    public string Name => policy.Name;
    public string Description => policy.Description;
    public string[]? Datacenters => policy.Datacenters.Length > 0 ? policy.Datacenters : null;
    public byte[] Hash => policy.Hash;
    public long CreateIndex => policy.CreateIndex;
    public long ModifyIndex => policy.ModifyIndex;
}
