using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;

namespace PaxosStore.Kv.Restore;

/// <summary>A present lease, or one of its keys. A <see cref="RestorePreview"/> compares a backup with them.</summary>
/// <param name="Lease">The ID of the lease.</param>
/// <param name="Key">The internal key, or nothing for the lease itself.</param>
/// <param name="Deadline">The log time at which the lease ends.</param>
/// <param name="ValueHash">The hash of the key's value.</param>
/// <param name="Size">What the key or the lease takes.</param>
public readonly record struct HeldKey(long Lease, byte[] Key, TimeSpan Deadline, ulong ValueHash, Footprint Size)
{
    /// <summary>Enumerates the leases of clients and the timers of znodes, each followed by its keys.</summary>
    /// <param name="view">The state.</param>
    /// <param name="after">The last one of the previous page, or null.</param>
    public static IEnumerable<HeldKey> List(KvView view, HeldKey? after)
    {
        ArgumentNullException.ThrowIfNull(view);
        view.Reader.ChargeVisits(view.Leases.Count);
        return view.Leases.Values.SkipWhile(lease => lease.Id < after?.Lease).Where(IsListed).SelectMany(ListLease);

        IEnumerable<HeldKey> ListLease(KeyLease lease)
        {
            var next = 0;
            if (after is { } last && last.Lease == lease.Id)
            {
                var index = lease.Keys.IndexOf(last.Key);
                next = index < 0 ? ~index : index + 1;
            }
            else
            {
                yield return new HeldKey(lease.Id, [], lease.Deadline, 0, Footprint.InMemory(Costs.LeaseBytes));
            }

            for (; next < lease.Keys.Count; next++)
            {
                var version = view.Find(lease.Keys[next])!;
                view.Reader.ChargeRecords(1, version.Key.Length);
                yield return new HeldKey(lease.Id, version.Key, lease.Deadline, version.Value.Hash, version.LiveSize);
            }
        }
    }

    private static bool IsListed(KeyLease lease) =>
        lease.Ending != LeaseEnding.Catalog || LeaseEndings.IsConsulSession(lease);
}
