using PaxosStore.Consensus;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Runtime;

internal static class Origins
{
    /// <summary>
    /// Describes a cluster for its backup. A member that has not started yet counts too, because it may join later.
    /// </summary>
    public static BackupOrigin Of(Generation generation, IEnumerable<Member> members, KvView view)
    {
        var listed = members.Select(member => new FormerMember(
            view.Members.GetValueOrDefault(member.Id.Value)?.Name ?? $"{member.Id}",
            member.Address
        ));
        var all = listed.Concat(view.Cluster.FormerMembers).Where(member => member.PeerUrl.Length > 0);
        return new BackupOrigin(generation, [.. all.DistinctBy(member => member.PeerUrl)]);
    }
}
