using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Snapshot;

/// <summary>
/// Checks the live records of a restore. Commands trust the records that other commands wrote, so an inconsistent one
/// would stop every member, and again on replay.
/// </summary>
internal static class RecordInvariants
{
    private const int MaxShownBytes = 64;

    /// <exception cref="FormatException">No sequence of commands could have written these records.</exception>
    public static void Check(MvccReader reader, IReadOnlyDictionary<long, KeyLease> leases)
    {
        var catalog = new CatalogInvariants(reader, leases);
        var znodes = new ZnodeInvariants(reader, leases);
        foreach (var record in KeyTree.Heads(reader.Root).Where(head => !head.IsTombstone))
        {
            var space = (KeySpace)record.Key[0];
            var holds = space switch
            {
                KeySpace.Catalog => catalog.Holds(record),
                KeySpace.Znodes => znodes.Holds(record),
                _ => record.Lease == 0 || MayHoldKeys(leases[record.Lease]),
            };
            if (!holds || record.Version > RestoreOffer.MaxCounter)
            {
                var key = Convert.ToHexStringLower(record.Key, 1, Math.Min(record.Key.Length - 1, MaxShownBytes));
                throw new FormatException($"record {key} of the key space {space} contradicts the other records");
            }
        }

        if (!catalog.IndexesMatch)
        {
            throw new FormatException("an index of the catalog names a record that does not exist");
        }

        bool MayHoldKeys(KeyLease lease) => lease.Ending == LeaseEnding.Delete || catalog.IsSession(lease.Id);
    }
}
