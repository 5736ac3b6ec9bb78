using System.Collections.Immutable;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Znodes;

/// <summary>A change that fires ZooKeeper's watches.</summary>
/// <param name="Revision">The revision of the change.</param>
/// <param name="Change">The kind of change.</param>
/// <param name="Path">The znode.</param>
/// <param name="Acl">The znode's ACL at that time. Only watchers that may read the znode get the event.</param>
public readonly record struct ZnodeEvent(long Revision, ZnodeChange Change, string Path, ImmutableArray<AclEntry> Acl)
{
    /// <summary>Returns the events after a revision, in order.</summary>
    /// <exception cref="KvException">The history has been compacted.</exception>
    public static List<ZnodeEvent> After(long revision, KvView view)
    {
        var events = new List<ZnodeEvent>();
        var history = view.History;
        var before = new ZnodeTree(view, revision);

        // Track ACLs per event, because a multi may delete a znode and recreate it with another ACL in one revision.
        var acls = new Dictionary<string, ImmutableArray<AclEntry>>();
        for (var position = history.Seek(revision + 1); position < history.End; position++)
        {
            if (history[position] is not { Space: KeySpace.Znodes } version || ChangeOf(version) is not { } change)
            {
                continue;
            }

            var path = ZnodeKeys.GetPath(version.Key);
            if (change is not (ZnodeChange.Deleted or ZnodeChange.Children))
            {
                acls[path] = Znode.Decode(version.Value.Read()).Acl;
            }
            else if (!acls.ContainsKey(path))
            {
                acls[path] = before.Find(path)!.Acl;
            }

            if (change != ZnodeChange.None)
            {
                events.Add(new ZnodeEvent(version.ModRevision, change, path, acls[path]));
            }
        }

        view.Trim.ThrowIfTrimmed(revision);
        return events;
    }

    /// <summary>Returns the change type, or null if the version affects neither a znode nor its children.</summary>
    private static ZnodeChange? ChangeOf(KeyVersion version) =>
        version.Key[1] switch
        {
            ZnodeKeys.Nodes or ZnodeKeys.BuiltIn => version.IsTombstone
                ? ZnodeChange.Deleted
                : Znode.ChangeOf(version.Value.Read()),
            ZnodeKeys.Counters when !version.IsTombstone => ZnodeChange.Children,
            _ => null,
        };
}
