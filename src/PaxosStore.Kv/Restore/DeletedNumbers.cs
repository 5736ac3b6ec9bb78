using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Restore;

/// <summary>
/// Keeps the entries that were deleted after a cluster's own backup from repeating a number. Their counters are gone
/// with them, so the restored ones skip a margin. The present history adds what it still knows.
/// </summary>
internal sealed class DeletedNumbers(KvState present, KvState next)
{
    /// <summary>
    /// The most znodes that get a counter on suspicion: they had no child in the backup, and the history no longer
    /// tells whether they got one. A counter for every leaf of a deleted tree could keep the backup from fitting.
    /// </summary>
    private const int MaxSuspects = 1_000;

    private readonly long _savedRevision = next.Store.CompactRevision - RestoreOptions.ForRunningCluster.GetBump(0);

    /// <summary>
    /// Grows with the revision, or a second restore of one backup would repeat the numbers of the first.
    /// </summary>
    private long Margin => NumberMargin.Size + Math.Clamp(present.Store.Revision - _savedRevision, 0, int.MaxValue);

    public void Skip(KeptZnodes znodes)
    {
        SkipLockIndexes();
        var suspects = new List<string>();
        foreach (var saved in FindDeleted(ZnodeKeys.Of(ZnodeKeys.Nodes, "")))
        {
            var path = ZnodeKeys.GetPath(saved.Key);
            var lastRecords = FindLastVersions(saved.Key);

            // A version gets no margin, because some programs compare it with a number in their own data.
            foreach (var last in lastRecords.Where(last => last.Lease == 0 && last.ModRevision != saved.ModRevision))
            {
                next.Budget.RecordBytes(last.Value.Length);
                znodes.KeepVersionAndAcl(last);
            }

            var counter = ZnodeKeys.Of(ZnodeKeys.Counters, path);
            var lastCounters = FindLastVersions(counter);
            if (lastCounters.Count > 0 || next.Store.Find(counter) is not null)
            {
                SkipChildren(
                    path,
                    lastCounters.Select(last => ChildCounters.Decode(last).Created).DefaultIfEmpty().Max()
                );
            }
            else if (lastRecords.Count == 0)
            {
                suspects.Add(path);
            }
        }

        foreach (var path in suspects.OrderBy(path => path.AsSpan().Count('/')).Take(MaxSuspects))
        {
            SkipChildren(path, issued: 0);
        }
    }

    private void SkipChildren(string path, int issued)
    {
        var edit = new ZnodeEdit(next);
        var saved = edit.Find(path)!.Children.Created;
        var known = Math.Max(saved, issued);
        edit.CountChildren(path, known - saved + NumberMargin.For(known, Margin), added: 0);
        edit.Commit();
    }

    private void SkipLockIndexes()
    {
        foreach (var saved in FindDeleted(KeyRange.InternalKey(KeySpace.User, next.Auth.Apis.UnderRoot([]))))
        {
            var index = FindLastVersions(saved.Key).Append(saved).Max(version => version.Attributes?.LockIndex ?? 0);
            if (index > 0)
            {
                var skipped = Math.Min(index + Margin, RestoreOffer.MaxCounter);
                next.Store.Adopt(saved, KeyAttributes.Of(saved.Attributes?.Flags ?? 0, skipped));
            }
        }
    }

    /// <summary>Enumerates the backup's records that are missing now, or were created again.</summary>
    private IEnumerable<KeyVersion> FindDeleted(byte[] prefix)
    {
        foreach (var saved in next.Store.Reader.LiveUnder(prefix))
        {
            next.Budget.Record(Costs.UnitsPerZnodeLookup);
            next.Budget.RecordBytes(2 * KeyVersion.GetMaxCopyBytes(saved.Key.Length, saved.Value));
            if (present.Store.Find(saved.Key)?.CreateRevision != saved.CreateRevision)
            {
                yield return saved;
            }
        }
    }

    /// <summary>
    /// Returns the versions of a key that were deleted since the backup, oldest first. It stops at the compact
    /// revision, because the members differ in what they still hold below it.
    /// </summary>
    private List<KeyVersion> FindLastVersions(byte[] key)
    {
        var found = new List<KeyVersion>();
        var oldest = Math.Max(_savedRevision, present.Store.CompactRevision);
        for (
            var version = KeyTree.Find(present.Store.Root, key);
            version?.ModRevision > oldest;
            version = version.Previous
        )
        {
            next.Budget.Record(1);
            if (version is { IsTombstone: true, Previous: { IsTombstone: false } last })
            {
                found.Add(last);
            }
        }

        found.Reverse();
        return found;
    }
}
