using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Znodes;

/// <summary>A change that fires ZooKeeper's watches.</summary>
/// <param name="Revision">The revision of the change.</param>
/// <param name="Change">The kind of change.</param>
/// <param name="Path">The znode.</param>
/// <param name="Acl">The znode's ACL at that time. Only watchers that may read the znode get the event.</param>
public readonly record struct ZnodeEvent(long Revision, ZnodeChange Change, string Path, PackedAcl Acl)
{
    /// <summary>
    /// Returns the revision and the path of each change after a revision. Some of them fire no watch.
    /// </summary>
    /// <exception cref="KvException">The history has been compacted.</exception>
    public static IEnumerable<(long Revision, string Path)> PathsAfter(long revision, KvView view) =>
        VersionsAfter(revision, view, view.Revision)
            .Select(version => (version.ModRevision, ZnodeKeys.GetPath(version.Key)));

    /// <summary>Returns the events after a revision, in order.</summary>
    /// <param name="revision">The last revision to skip.</param>
    /// <param name="view">The view, whose budget is charged.</param>
    /// <param name="isWatched">Selects the paths; by default all.</param>
    /// <param name="through">The last revision to include.</param>
    /// <exception cref="KvException">The history has been compacted.</exception>
    public static List<ZnodeEvent> After(
        long revision,
        KvView view,
        Predicate<string>? isWatched = null,
        long through = long.MaxValue
    )
    {
        var events = new List<ZnodeEvent>();
        var before = new ZnodeTree(view, revision);

        // Track ACLs per event, because a multi may delete a znode and recreate it with another ACL in one revision.
        var acls = new Dictionary<string, PackedAcl>();
        foreach (var version in VersionsAfter(revision, view, Math.Min(through, view.Revision)))
        {
            view.Reader.ChargeRecords(0, IReadBudget.VisitBytes + (sizeof(char) * version.Key.Length));
            var path = ZnodeKeys.GetPath(version.Key);
            if (isWatched?.Invoke(path) == false)
            {
                continue;
            }

            view.Reader.Budget?.Charge(MemoryFactors.RecordBytes + (sizeof(char) * path.Length), 0);
            var change = ChangeOf(version);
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

        return events;
    }

    /// <summary>Returns the versions that affect a znode or its children.</summary>
    private static IEnumerable<KeyVersion> VersionsAfter(long revision, KvView view, long through)
    {
        var history = view.History;
        var (first, end) = (history.Seek(revision + 1), history.Seek(through + 1));
        view.Reader.ChargeVisits(Math.Max(0, end - first));
        for (var position = first; position < end; position++)
        {
            var version = history[position];
            if (
                version
                is { Space: KeySpace.Znodes, Key: [_, ZnodeKeys.Nodes or ZnodeKeys.BuiltIn, ..] }
                    or { Space: KeySpace.Znodes, Key: [_, ZnodeKeys.Counters, ..], IsTombstone: false }
            )
            {
                yield return version;
            }
        }

        view.Trim.ThrowIfTrimmed(revision);
    }

    private static ZnodeChange ChangeOf(KeyVersion version) =>
        version.Key[1] == ZnodeKeys.Counters ? ZnodeChange.Children
        : version.IsTombstone ? ZnodeChange.Deleted
        : Znode.ChangeOf(version.Value.Read());
}
