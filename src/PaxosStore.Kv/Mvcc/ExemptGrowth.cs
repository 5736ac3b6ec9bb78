using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Mvcc;

/// <summary>Keeps the records that no quota may refuse from using up the reserve for elections.</summary>
/// <remarks>
/// Suppose that these records counted like all others:
/// <list type="number">
/// <item>An application holds thousands of locks, or has thousands of checks, in a full store.</item>
/// <item>Its hosts fail, and the store adds a lock delay or a timer for each of them.</item>
/// <item>Those use up the reserve, and no other application can elect a leader until they have expired.</item>
/// </list>
/// So the reserve ignores timers. They stay bounded, because each belongs to a larger record and ends with it. A lock
/// delay outlives its key, so the lock pays for it in advance instead.
/// </remarks>
internal static class ExemptGrowth
{
    /// <summary>The catalog's table of lock delays.</summary>
    public const byte LockDelayTable = (byte)'d';

    /// <summary>The catalog's table of checks, whose leases are timers.</summary>
    public const byte CheckTable = (byte)'c';

    /// <summary>The catalog's table of checks that await a second opinion.</summary>
    public const byte SuspicionTable = (byte)'q';

    /// <summary>The table of the timers of container and TTL znodes.</summary>
    public const byte ZnodeTimerTable = (byte)'t';

    /// <summary>Returns what a key of a lease pays in advance: the size of its lock delay, if it is a lock.</summary>
    public static long GetPrepaidBytes(KeyLease lease, byte[] key) =>
        lease.Ending == LeaseEnding.Catalog && key[0] == (byte)KeySpace.User ? key.Length + 1 + Costs.VersionBytes : 0;

    /// <summary>Returns the bytes of a live version or of its lease that the reserve ignores.</summary>
    /// <remarks>The key of a container's timer counts, because it is smaller than the deleted last child.</remarks>
    public static long GetTimerBytes(KeyVersion? version) =>
        version switch
        {
            { Key: [(byte)KeySpace.Catalog, SuspicionTable, ..] } => version.LiveSize.Bytes,
            { Key: [(byte)KeySpace.Catalog, CheckTable, ..], Lease: not 0 } => Costs.LeaseBytes,
            { Key: [(byte)KeySpace.Znodes, ZnodeTimerTable, ..], Lease: not 0 } => Costs.LeaseBytes,
            _ => 0,
        };

    /// <summary>
    /// Returns whether a key counts against the catalog's share. Lock delays and suspicions do not, or those of one
    /// application would take the space for all sessions.
    /// </summary>
    public static bool IsInCatalogShare(byte[] key) =>
        key is [(byte)KeySpace.Catalog, not (LockDelayTable or SuspicionTable), ..];
}
