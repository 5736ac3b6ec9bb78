using System.Collections.Immutable;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Restore;

/// <summary>
/// Brings the leased keys and the TTL znodes of a cluster's own backup back with the time that they have left.
/// </summary>
/// <remarks>
/// The store can't tell an invitation from a lock. So a key returns as a new write on a new lease, and only into a free
/// place. If it was a lock, the revisions that its former owner knows match nothing, and it ends when it would have
/// ended had that owner crashed at the time of the backup.
/// </remarks>
internal sealed class ExpiringKeys(KvState present, KvState next)
{
    private readonly ImmutableSortedDictionary<long, KeyLease> _saved = next.Store.Leases.Table;
    private readonly List<(KeyLease Lease, List<KeyVersion> Keys)> _returning = [];

    /// <summary>
    /// Returns a saved lease with its deadline. If the backup records none, a long lease that still runs lends its own.
    /// A short one has probably been renewed since, and would bring back the locks of last week.
    /// </summary>
    public static KeyLease WithDeadline(KeyLease saved, TimeSpan? runsUntil) =>
        saved.Deadline == KeyLease.UnknownDeadline
        && saved.TtlSeconds > Costs.MaxShortTtlSeconds
        && runsUntil is { } end
            ? saved with
            {
                Deadline = end,
            }
            : saved;

    /// <summary>Returns why a key of a saved lease does not return even into a free place, or null.</summary>
    public static LeftOutReason? FindObstacle(KeyLease lease, byte[] key, TimeSpan now) =>
        Expiry.IsQueueEntry(key.AsSpan(1), lease.Id) ? LeftOutReason.QueueEntry
        : lease.Deadline == KeyLease.UnknownDeadline ? LeftOutReason.UnknownTime
        : lease.Deadline <= now ? LeftOutReason.Expired
        : null;

    /// <summary>Returns the path of the TTL znode whose timer a saved lease is, if its deadline is known.</summary>
    public static string? FindTtlZnode(KeyLease saved, ZnodeTree tree) =>
        saved.Deadline != KeyLease.UnknownDeadline
        && saved.Keys.Min is [(byte)KeySpace.Znodes, ZnodeKeys.Timers, ..] timer
        && ZnodeKeys.GetPath(timer) is var path
        && tree.Find(path) is { TtlMs: > 0 }
            ? path
            : null;

    /// <summary>Ends the backup's leases, and remembers the keys that have time left.</summary>
    public void TakeOut()
    {
        foreach (var saved in _saved.Values.Where(lease => lease.Ending == LeaseEnding.Delete))
        {
            var lease = WithDeadline(saved, present.Store.Leases.Table.GetValueOrDefault(saved.Id)?.Deadline);
            var keys = lease.Keys.Where(key => FindObstacle(lease, key, next.LogTime) is null);
            _returning.Add((lease, [.. keys.Select(key => next.Store.Find(key)!)]));
            next.Budget.Record(lease.Keys.Count * (long)Costs.UnitsPerText);
            next.Store.Revoke(lease.Id);
        }
    }

    /// <summary>
    /// Writes those keys whose place no present key has taken. The present leases must be in the state.
    /// </summary>
    public void PutBack()
    {
        next.Store.Begin();
        foreach (var (index, (saved, all)) in _returning.Index())
        {
            var keys = all.FindAll(key => next.Store.Find(key.Key) is null);
            if (keys.Count == 0)
            {
                continue;
            }

            var lease = Expiry.Of(saved).ToLease(next.GenerateLeaseId(index), keys.Count, saved.Owner, next.LogTime);
            next.Store.Leases.Restore(lease);
            keys.ForEach(key => next.Store.Put(key.Key, key.Value, lease.Id, key.Attributes));
        }

        next.Store.Commit();
        foreach (var saved in _saved.Values.Where(lease => lease.Ending == LeaseEnding.Znodes))
        {
            ContinueTimer(saved);
        }
    }

    /// <summary>A TTL znode that a client has written since keeps its later deadline: no lease may end early.</summary>
    private void ContinueTimer(KeyLease saved)
    {
        next.Budget.Record(Costs.UnitsPerZnodeLookup);
        if (FindTtlZnode(saved, new ZnodeTree(next.Store.Reader, next.Store.Revision)) is not { } path)
        {
            return;
        }

        var running = present.Store.Leases.Table.GetValueOrDefault(present.Store.Find(saved.Keys.Min!)?.Lease ?? 0);
        var deadline = running?.Deadline > saved.Deadline ? running.Deadline : saved.Deadline;
        var edit = new ZnodeEdit(next);
        if (deadline <= next.LogTime && edit.Find(path) is { Children.Count: 0 })
        {
            edit.Delete(path);
        }
        else
        {
            edit.ShortenTimer(path, deadline);
        }

        edit.Commit();
    }
}
