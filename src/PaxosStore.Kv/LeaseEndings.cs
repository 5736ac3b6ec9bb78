using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv;

/// <summary>Maps each <see cref="LeaseEnding"/> to the key space that handles it.</summary>
internal static class LeaseEndings
{
    public static void End(KvState state, KeyLease lease)
    {
        switch (lease.Ending)
        {
            case LeaseEnding.Delete:
                state.Store.Revoke(lease.Id);
                break;
            case LeaseEnding.Znodes:
                ZnodeEdit.EndLease(state, lease.Id);
                break;
            case LeaseEnding.Catalog:
                var edit = new CatalogEdit(state);
                edit.Expire(lease);
                edit.Commit();
                break;
        }
    }

    /// <summary>
    /// Ends the leases, sessions and timed logins of all clients, as if they had expired, and drops their events. The
    /// timers of checks, lock delays, containers and TTL nodes keep running.
    /// </summary>
    public static void EndClientLeases(KvState state)
    {
        state.Store.BeginBatch(state.Store.WallClockUnixMs);
        state.CommandInBatch = KvState.NoCommand;
        state.Store.Author = new Author(ChangeSource.Member);
        foreach (var lease in state.Store.Leases.Table.Values.Where(BelongsToClient))
        {
            state.EndLease(lease.Id);
        }

        // End the Consul lock delays of less than a second. A restore restarts timers in whole seconds, which would
        // stretch Patroni's delay of 1 ms to 1 s. Patroni would be refused its leader lock in that time, and would
        // demote its primary.
        foreach (var lease in state.Store.Leases.Table.Values.Where(IsShortLockDelay))
        {
            state.EndLease(lease.Id);
        }

        // Delete Consul's user events. A watcher would take the restored events for new ones, and run its handler for
        // them again.
        var edit = new CatalogEdit(state);
        edit.Keys.KeysUnder(CatalogKeys.Of(CatalogKeys.Events)).ForEach(key => edit.Keys.Delete(key));
        edit.Commit();

        bool IsShortLockDelay(KeyLease lease) =>
            lease.Keys.Min is [(byte)KeySpace.Catalog, CatalogKeys.Delays, ..]
            && lease.Deadline - state.LogTime < TimeSpan.FromSeconds(1);
    }

    /// <summary>Returns the author of the changes that the expiry of a lease makes.</summary>
    public static Author CauseOf(KeyLease lease) =>
        new(
            lease.Ending == LeaseEnding.Delete ? ChangeSource.LeaseExpiry
            : BelongsToClient(lease) ? ChangeSource.SessionExpiry
            : ChangeSource.TimerExpiry
        );

    private static bool BelongsToClient(KeyLease lease) =>
        lease.Ending switch
        {
            LeaseEnding.Znodes => lease.Keys.Contains(ZnodeKeys.Session(lease.Id)),
            LeaseEnding.Catalog => lease.Keys.Contains(CatalogKeys.Session(lease.Id))
                || lease.Keys.Min is [(byte)KeySpace.Catalog, CatalogKeys.Tokens, ..],
            _ => true,
        };
}
