using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Checkers;

/// <summary>Splits a history into operations on single keys, for the search for a linearization.</summary>
internal static class Registers
{
    /// <summary>
    /// Returns all operations that happened or may have happened, each on one key. A range becomes a read of each of
    /// its keys. A key with a lease gets one possible delete, from the earliest end of the lease on. Serializable reads
    /// are omitted. A restore becomes a write to each key.
    /// </summary>
    public static IEnumerable<Operation> Of(IReadOnlyList<Operation> operations, Restore? restore)
    {
        var happened = operations.Where(o => o.Outcome != Outcome.Fail && !o.Serializable).ToArray();
        var keys = happened.Where(o => o.Value is not null).Select(o => o.Key).Distinct().ToArray();
        var ends = LeaseTimes.EarliestEnds(happened);
        var registers = happened
            .Where(o =>
                o.Kind is OperationKind.Get or OperationKind.Put or OperationKind.CompareAndSet or OperationKind.Delete
            )
            .Concat(happened.Where(o => o.Kind == OperationKind.Range).SelectMany(o => Reads(o, keys)))
            .Concat(
                happened
                    .Where(o => o is { Kind: OperationKind.Put, Lease: not 0 })
                    .DistinctBy(o => (o.Key, o.Lease))
                    .Select(o => End(o, ends))
            )
            .ToArray();
        return restore is null
            ? registers
            : registers.Concat(registers.Select(o => o.Key).Distinct().Select(restore.WriteTo));
    }

    private static IEnumerable<Operation> Reads(Operation range, string[] keys)
    {
        var seen = range.SeenAll!.ToDictionary();
        return keys.Where(k => k.StartsWith(range.Key, StringComparison.Ordinal))
            .Select(k =>
                range with
                {
                    Kind = OperationKind.Get,
                    Key = k,
                    Seen = seen.GetValueOrDefault(k),
                    SeenAll = null,
                }
            );
    }

    private static Operation End(Operation put, Dictionary<long, long> ends) =>
        put with
        {
            Kind = OperationKind.Delete,
            Value = $"end of lease {put.Lease}",
            Call = ends.GetValueOrDefault(put.Lease, put.Call),
            Return = Operation.Never,
            Outcome = Outcome.Info,
        };
}

/// <summary>Computes the earliest times at which leases may end, from the clients' point of view.</summary>
internal static class LeaseTimes
{
    /// <summary>
    /// Returns the earliest end of each granted lease: its time to live after the call of the last acknowledged grant
    /// or renewal, or the call of a revocation that may have happened.
    /// </summary>
    public static Dictionary<long, long> EarliestEnds(IEnumerable<Operation> operations) =>
        operations
            .Where(o => o.Lease != 0 && o.Kind != OperationKind.Put)
            .GroupBy(o => o.Lease)
            .ToDictionary(g => g.Key, EarliestEnd);

    private static long EarliestEnd(IEnumerable<Operation> ofLease)
    {
        var all = ofLease.ToArray();
        var expiry = all.Where(o =>
                o is { Outcome: Outcome.Ok, Succeeded: true } && o.Kind != OperationKind.LeaseRevoke
            )
            .Select(o => o.Call + o.Ttl * 1_000_000_000)
            .DefaultIfEmpty(0)
            .Max();
        var revoked = all.Where(o => o.Kind == OperationKind.LeaseRevoke)
            .Select(o => o.Call)
            .DefaultIfEmpty(Operation.Never)
            .Min();
        return Math.Min(expiry, revoked);
    }
}
