using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv;

/// <summary>Makes a stored state safe to serve although its cluster has run on after it.</summary>
/// <remarks>This happens before the state enters a log, so it is no part of a feature level.</remarks>
internal static class OutdatedState
{
    /// <summary>
    /// The time in which the holder of a backup's Consul session without a TTL can claim it by a renewal.
    /// </summary>
    internal static readonly TimeSpan ClaimTime = TimeSpan.FromSeconds(40);

    public static void Prepare(KvState state, RestoreSource source)
    {
        state.Store.BeginBatch(state.Store.WallClockUnixMs);
        state.CommandInBatch = KvState.NoCommand;
        state.Store.Author = new Author(ChangeSource.Member);

        // A restored lease starts its time again, which would revive a login that has expired.
        EndLeases(state, LeaseEndings.IsLogin);
        DeleteEvents(state);
        if (source == RestoreSource.OwnBackup)
        {
            // The cluster adds its present sessions. All others have ended, and would give a lock to a former holder.
            // It decides itself about the keys of etcd's leases, because that depends on its time.
            EndLeases(state, lease => lease.Ending != LeaseEnding.Delete && LeaseEndings.BelongsToClient(lease));
            EndLeases(state, LeaseEndings.IsLockDelay);
            return;
        }

        SkipSequenceNumbers(state.Store);
        if (source == RestoreSource.Backup)
        {
            LimitEndlessSessions(state);
        }
    }

    private static void EndLeases(KvState state, Func<KeyLease, bool> isEnded)
    {
        foreach (var lease in state.Store.Leases.Table.Values.Where(isEnded))
        {
            state.EndLease(lease.Id);
        }
    }

    /// <summary>A watcher would take Consul's restored user events for new ones, and run its handler again.</summary>
    private static void DeleteEvents(KvState state)
    {
        var edit = new CatalogEdit(state);
        edit.Keys.KeysUnder(CatalogKeys.Of(CatalogKeys.Events)).ForEach(key => edit.Keys.Delete(key));
        edit.Commit();
    }

    private static void SkipSequenceNumbers(MvccStore store)
    {
        store.Begin();
        foreach (var record in store.Reader.LiveUnder(ZnodeKeys.Of(ZnodeKeys.Counters, "")))
        {
            var counters = ChildCounters.Decode(record);
            var skipped = NumberMargin.For(counters.Created);
            store.Put(record.Key, (counters with { Created = counters.Created + skipped }).Encode(), 0, null);
        }

        store.Commit();
    }

    /// <summary>
    /// A session without a TTL ends only when its holder destroys it or a check fails. If that happened after the
    /// backup, it would keep its locks for good. So it ends as after a failed check, with its lock delay.
    /// </summary>
    private static void LimitEndlessSessions(KvState state)
    {
        var leases = state.Store.Leases;
        foreach (var lease in leases.Table.Values.Where(LeaseEndings.IsConsulSession))
        {
            if (lease.Deadline == TimeSpan.MaxValue)
            {
                leases.Set(lease.Id, state.LogTime + ClaimTime, state.LogTime, LeaseEnding.Catalog);
            }
        }
    }
}
