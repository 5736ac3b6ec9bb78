using System.Collections.Immutable;

namespace PaxosStore.Kv;

/// <summary>A change that fires ZooKeeper's watches.</summary>
/// <param name="Revision">The revision of the change.</param>
/// <param name="Change">The kind of change.</param>
/// <param name="Path">The znode.</param>
/// <param name="Acl">The znode's ACL at that time. Only watchers that may read the znode get the event.</param>
public readonly record struct ZnodeEvent(long Revision, ZnodeChange Change, string Path, ImmutableArray<AclEntry> Acl)
{
    /// <summary>The events of a view above a revision, in the order in which they happened.</summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.Compacted"/>: that history is gone.</exception>
    public static List<ZnodeEvent> After(long revision, KvView view)
    {
        var events = new List<ZnodeEvent>();
        var history = view.History;
        for (var position = history.Seek(revision + 1); position < history.End; position++)
        {
            if (history[position] is { Space: KeySpace.Znodes } version && Of(version, view) is { } happened) events.Add(happened);
        }

        view.Trim.ThrowIfTrimmed(revision);
        return events;
    }

    private static ZnodeEvent? Of(KeyVersion version, KvView view)
    {
        var change = version.Key[1] switch
        {
            ZnodeKeys.Nodes or ZnodeKeys.BuiltIn => version.IsTombstone ? ZnodeChange.Deleted : Znode.ChangeOf(version.Value),
            ZnodeKeys.Counters when !version.IsTombstone => ZnodeChange.Children,
            _ => ZnodeChange.None,
        };
        if (change == ZnodeChange.None) return null;

        var path = ZnodeKeys.PathOf(version.Key);
        var record = change == ZnodeChange.Children ? KeyTree.Find(view.Root, ZnodeKeys.Node(path)) : version;
        while (record is not null && (record.IsTombstone || record.ModRevision > version.ModRevision)) record = record.Previous;
        return new ZnodeEvent(version.ModRevision, change, path, (record is null ? ZnodeTree.Untouched(path) : Znode.Decode(record.Value)).Acl);
    }
}
