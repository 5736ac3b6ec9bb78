using System.Collections.Immutable;
using System.Net;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>ZooKeeper's access control lists in the model.</summary>
internal static class ModelAcl
{
    public static ImmutableArray<AclEntry> World(ZnodeRights rights) => [new(rights, new AclId("world", "anyone"))];

    public static bool Grants(ImmutableArray<AclEntry> acl, ImmutableArray<AclId> ids, ZnodeRights right) =>
        ids.Any(id => id.Scheme == "super")
        || acl.Any(entry =>
            entry.Rights.HasFlag(right)
            && entry.Id.Scheme switch
            {
                "world" => true,
                "ip" => ids.Any(id =>
                    id.Scheme == "ip" && Network(entry.Id.Id)!.Value.Contains(IPAddress.Parse(id.Id))
                ),
                _ => ids.Contains(entry.Id),
            }
        );

    /// <summary>Returns the ACL to store for a requested ACL, or null if the request is invalid.</summary>
    public static ImmutableArray<AclEntry>? Stored(ImmutableArray<AclEntry> acl, ImmutableArray<AclId> ids)
    {
        var entries = acl.Distinct()
            .Select(entry => Named(entry.Id, ids).Select(id => new AclEntry(entry.Rights, id)).ToList())
            .ToList();
        return entries.Count == 0 || entries.Exists(e => e.Count == 0) ? null : [.. entries.SelectMany(e => e)];
    }

    private static IEnumerable<AclId> Named(AclId named, ImmutableArray<AclId> ids) =>
        named switch
        {
            ("auth", _) => ids.Where(id => id.Scheme is "digest" or "x509"),
            ("world", "anyone") or ("x509", _) => [named],
            ("digest", var id) when id.Split(':').Length == 2 => [named],
            ("ip", var id) when Network(id) is not null => [named],
            _ => [],
        };

    private static IPNetwork? Network(string id) =>
        !id.Contains(':') && IPNetwork.TryParse(id.Contains('/') ? id : id + "/32", out var net) ? net : null;
}
