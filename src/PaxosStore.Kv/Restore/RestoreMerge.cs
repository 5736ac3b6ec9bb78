using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Restore;

/// <summary>
/// Gives a running store the data of a backup, together with all that must not go back in time: who may do what, who
/// holds which lock, and how far the counters have counted. <see cref="RestoreCommitCommand"/> calls the steps.
/// </summary>
/// <remarks>
/// It copies from the present state into the restored one, so a refusal changes nothing. Its work is linear in both
/// states.
/// </remarks>
internal sealed class RestoreMerge(KvState present, KvState next, RestoreOffer offer, bool takesUsers)
{
    public KeptAccess Access { get; } = new(present, next, takesUsers, offer.MayOpenAccess);

    public KeptZnodes Znodes { get; } = new(present, next, keepsAcls: !takesUsers);

    /// <summary>Moves the restored state to the present time and past the present revision.</summary>
    public void Begin() => next.BeginToSucceed(present, offer);

    /// <summary>Adds the present users, leases and counters.</summary>
    public void KeepPresent()
    {
        var leases = new KeptLeases(present, next, Access.KeepsUsers);
        leases.EndDuplicates();
        Access.KeepUsers();
        leases.KeepLeases();
        Access.KeepAclRecords();
        Znodes.KeepVersionsAndAcls();
        leases.KeepKeys(Znodes);
        Znodes.KeepCounters();
    }

    /// <summary>Replaces the present data, unless the result is too large.</summary>
    public KvErrorCode Commit()
    {
        next.Skip(1);

        // Each state fits by itself, but the keys of the present leases may fill what the backup fills too.
        var size = next.Quota.Charged - present.Quota.Reserve;
        var max = present.Quota.MaxRestore;
        present.Budget.Record(next.Budget.Total);
        if (!size.IsWithin(max))
        {
            present.Budget.Record(next.Store.Work - present.Store.Work);
            return size.Bytes > max.Bytes ? KvErrorCode.NoSpace : KvErrorCode.NoMemory;
        }

        present.TakeData(next);
        return KvErrorCode.None;
    }
}
