using System.Collections.Immutable;
using System.Text;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;

namespace PaxosStore.Kv.Mvcc;

/// <summary>Specifies what happens when a lease expires.</summary>
internal enum LeaseEnding : byte
{
    /// <summary>A client lease, which the client can renew and revoke. Expiry deletes its keys.</summary>
    Delete = 0,

    /// <summary>The lease of a Consul session, check, lock delay or login. Its record determines the effect.</summary>
    Catalog = 1,

    /// <summary>The lease of a ZooKeeper session, container or TTL node. Expiry deletes znodes.</summary>
    Znodes = 2,
}

/// <summary>A lease, which limits the lifetime of its attached keys.</summary>
/// <param name="Id">The ID.</param>
/// <param name="TtlSeconds">The granted TTL.</param>
/// <param name="Deadline">Log time at which it expires.</param>
/// <param name="Ending">The effect of expiry.</param>
/// <param name="Keys">The attached live keys. A key has at most one lease.</param>
internal sealed record KeyLease(
    long Id,
    long TtlSeconds,
    TimeSpan Deadline,
    LeaseEnding Ending,
    ImmutableSortedSet<byte[]> Keys
)
{
    /// <summary>The deadline of a lease in a backup that records none, as those of etcd and of version 0.2.</summary>
    public static TimeSpan UnknownDeadline => TimeSpan.Zero;

    /// <summary>The <see cref="Grantee.Hash"/> of whoever asked for the lease.</summary>
    public ulong Owner { get; init; }

    /// <summary>Whether a user asked for the lease. An address proves nothing, so it only counts for limits.</summary>
    public bool IsOwnedByUser => Owner != 0 && ulong.IsEvenInteger(Owner);

    /// <summary>
    /// Whether the lease also ends when its last key leaves it. A put with a TTL creates such a lease. No client knows
    /// its ID, so nobody would revoke it, and each released lock would take a place in the table for its whole TTL.
    /// </summary>
    public bool EndsWithKeys { get; init; }
}

/// <summary>The user, address or application that asks for a lease or a session.</summary>
/// <param name="Name">Its name, or null if that is unknown.</param>
/// <param name="AddedAt">
/// For a user, the auth revision that added it. So a new user of the same name inherits no lease.
/// </param>
internal readonly record struct Grantee(string? Name, long? AddedAt = null)
{
    /// <summary>Gets a number that is even for a user, and 0 without a name. It gives all leases one size.</summary>
    public ulong Hash =>
        Name is null ? 0
        : AddedAt is { } revision ? (BitMixer.Mix(HashOfName + (ulong)revision) | 2) & ~1UL
        : HashOfName | 1;

    private ulong HashOfName => LargeValue.ComputeHash(Encoding.UTF8.GetBytes(Name!));
}

/// <summary>The leases of one owner.</summary>
/// <param name="ClientLeases">The number of those that it was granted through etcd's API.</param>
/// <param name="KeyTtls">The part of that number that puts with a TTL have created.</param>
/// <param name="ConsulSessions">The number of its sessions of Consul.</param>
internal readonly record struct LeaseHolding(int ClientLeases, int KeyTtls, int ConsulSessions);

/// <summary>Stores leases in an immutable table that views share, and indexes them by deadline.</summary>
/// <param name="onSurcharge">Learns by how many bytes the surcharge of a key has changed.</param>
internal sealed class KeyLeases(Action<byte[], long> onSurcharge)
{
    public static readonly ImmutableSortedSet<byte[]> NoKeys = ImmutableSortedSet.Create<byte[]>(ByteOrder.Instance);

    /// <summary>The leases that <see cref="RemoveEmptied"/> must look at.</summary>
    private readonly List<long> _emptied = [];

    /// <summary>The deadline index of <see cref="Table"/>. Only the apply thread uses it.</summary>
    private ImmutableSortedSet<(TimeSpan Deadline, long Id)> _deadlines = [];

    public ImmutableSortedDictionary<long, KeyLease> Table { get; private set; } =
        ImmutableSortedDictionary<long, KeyLease>.Empty;

    /// <summary>Sum of the hashes of all leases.</summary>
    public UInt128 Sum { get; private set; }

    /// <summary>The number of times that this member has changed a lease. A rollback does not lower it.</summary>
    public long Changes { get; private set; }

    /// <summary>Gets the earliest deadline, or null if no lease can expire.</summary>
    public TimeSpan? NextDeadline =>
        _deadlines.Count == 0 || _deadlines.Min.Deadline == TimeSpan.MaxValue ? null : _deadlines.Min.Deadline;

    /// <summary>The leases of each owner. They follow from <see cref="Table"/>, so snapshots omit them.</summary>
    public ImmutableSortedDictionary<ulong, LeaseHolding> Holdings { get; private set; } =
        ImmutableSortedDictionary<ulong, LeaseHolding>.Empty;

    /// <summary>The number of leases of etcd's API.</summary>
    public int ClientLeases { get; private set; }

    /// <summary>The number of those that are among the <see cref="Costs.FirstLeases"/> of their owner.</summary>
    public int FirstLeases { get; private set; }

    /// <summary>The size of the leases, and the surcharges of their keys; see <see cref="ExemptGrowth"/>.</summary>
    public long Bytes { get; private set; }

    /// <summary>The owner of the next new leases of etcd's API.</summary>
    public Grantee Grantee { get; set; }

    /// <summary>Whether the <see cref="Grantee"/> also owns timers and Consul's sessions.</summary>
    public bool GranteeOwnsAll { get; set; }

    public LeaseHolding GetHolding(Grantee owner) => Holdings.GetValueOrDefault(owner.Hash);

    /// <summary>Enumerates the keys that have a surcharge. It charges each visit.</summary>
    public IEnumerable<(byte[] Key, long Bytes)> ListSurcharges(WorkBudget? budget)
    {
        budget?.Record(Table.Count);
        foreach (var lease in Table.Values.Where(MayHaveSurcharges))
        {
            budget?.Record(lease.Keys.Count);
            foreach (var key in lease.Keys)
            {
                if (ExemptGrowth.GetSurcharge(lease, key) is > 0 and var bytes)
                {
                    yield return (key, bytes);
                }
            }
        }
    }

    public Savepoint Save() => new(Table, _deadlines, Sum, Holdings, ClientLeases, FirstLeases, Bytes);

    public void RollBack(in Savepoint saved)
    {
        (Table, _deadlines, Sum, Holdings, ClientLeases, FirstLeases, Bytes) = saved;
        _emptied.Clear();
    }

    public bool Contains(long id) => Table.ContainsKey(id);

    /// <summary>Returns whether the ID refers to a client lease, as opposed to an internal lease.</summary>
    public bool IsClientLease(long id) => Table.TryGetValue(id, out var lease) && lease.Ending == LeaseEnding.Delete;

    /// <summary>Returns whether the ID refers to a session, a timer, or a client lease of a few minutes.</summary>
    public bool IsShort(long id) =>
        Table.GetValueOrDefault(id)
            is { Ending: not LeaseEnding.Delete }
                or { TtlSeconds: <= Costs.MaxShortTtlSeconds };

    public void Grant(long id, long ttlSeconds, TimeSpan now, bool endsWithKeys = false) =>
        Restore(
            new KeyLease(id, ttlSeconds, After(now, ttlSeconds), LeaseEnding.Delete, NoKeys)
            {
                Owner = Grantee.Hash,
                EndsWithKeys = endsWithKeys,
            }
        );

    /// <summary>
    /// Creates an internal lease or changes its deadline. The stored TTL is used only to restart the lease after a
    /// restore.
    /// </summary>
    /// <param name="deadline">The deadline. <c>TimeSpan.MaxValue</c> means no expiry.</param>
    /// <param name="owner">The user, address or application of a new session. A timer has none.</param>
    public void Set(long id, TimeSpan deadline, TimeSpan now, LeaseEnding ending, string? owner = null)
    {
        var ttl = deadline == TimeSpan.MaxValue ? 0 : (long)Math.Ceiling((deadline - now).TotalSeconds);
        if (Table.TryGetValue(id, out var lease))
        {
            Replace(lease, lease with { TtlSeconds = ttl, Deadline = deadline });
        }
        else
        {
            var isGrantees = GranteeOwnsAll && (owner is null || ending == LeaseEnding.Catalog);
            var grantee = isGrantees ? Grantee : new Grantee(owner);
            Restore(new KeyLease(id, ttl, deadline, ending, NoKeys) { Owner = grantee.Hash });
        }
    }

    /// <summary>Restarts the TTL of every lease.</summary>
    public void Restart(TimeSpan now)
    {
        foreach (var lease in Table.Values)
        {
            var isEndless = lease is { Ending: not LeaseEnding.Delete, TtlSeconds: 0 };
            Replace(lease, lease with { Deadline = isEndless ? TimeSpan.MaxValue : After(now, lease.TtlSeconds) });
        }
    }

    /// <summary>Adds a lease without modifying it.</summary>
    public void Restore(KeyLease lease)
    {
        Changes++;
        Table = Table.Add(lease.Id, lease);
        _deadlines = _deadlines.Add((lease.Deadline, lease.Id));
        Sum += StateHash.Of(lease);
        Hold(lease, count: 1);
    }

    /// <summary>Sets the keys of a lease that was restored without them.</summary>
    public void AttachAll(long id, ImmutableSortedSet<byte[]> keys)
    {
        SetKeys(Table[id], keys);
        AddSurcharges(Table[id], sign: 1);
    }

    /// <summary>
    /// Moves the deadline to a full TTL from <paramref name="now"/>. Returns the granted TTL, or 0 when there is no
    /// such lease.
    /// </summary>
    public long KeepAlive(long id, TimeSpan now)
    {
        if (!IsClientLease(id))
        {
            return 0;
        }

        var lease = Table[id];
        Replace(lease, lease with { Deadline = After(now, lease.TtlSeconds) });
        return lease.TtlSeconds;
    }

    /// <summary>Removes and returns the lease; null when there is none.</summary>
    public KeyLease? Remove(long id)
    {
        if (!Table.TryGetValue(id, out var lease))
        {
            return null;
        }

        Changes++;
        Table = Table.Remove(id);
        Sum -= StateHash.Of(lease);
        Hold(lease, count: -1);
        AddSurcharges(lease, sign: -1);
        _deadlines = _deadlines.Remove((lease.Deadline, id));
        return lease;
    }

    /// <summary>
    /// Returns the lease that expired first as of <paramref name="now"/>, or null. Ties are broken by ID.
    /// </summary>
    public long? FindFirstExpired(TimeSpan now) => NextDeadline <= now ? _deadlines.Min.Id : null;

    public void Attach(long id, byte[] key)
    {
        var lease = Table[id];
        var keys = lease.Keys.Add(key);
        SetKeys(lease, keys);
        AddSurcharge(lease, key, sign: keys.Count - lease.Keys.Count);
    }

    public void Detach(long id, byte[] key)
    {
        // An expired or revoked lease is removed from the table before its keys are detached.
        if (Table.TryGetValue(id, out var lease))
        {
            var keys = lease.Keys.Remove(key);
            SetKeys(lease, keys);
            AddSurcharge(lease, key, sign: keys.Count - lease.Keys.Count);
            if (lease is { EndsWithKeys: true, Keys.Count: 1 })
            {
                _emptied.Add(id);
            }
        }
    }

    /// <summary>
    /// Removes the leases that end with their keys and have none left. Call it at the end of a request: a transaction
    /// may delete the last key of a lease and then attach another key, after it has checked that the lease exists.
    /// </summary>
    public void RemoveEmptied()
    {
        foreach (var id in _emptied)
        {
            if (Table.GetValueOrDefault(id) is { Keys.IsEmpty: true })
            {
                Remove(id);
            }
        }

        _emptied.Clear();
    }

    private static bool MayHaveSurcharges(KeyLease lease) =>
        lease.Ending == LeaseEnding.Catalog || GetOwnBytes(lease, lease.Keys) == 0;

    /// <summary>Returns what a lease with these keys counts itself.</summary>
    private static long GetOwnBytes(KeyLease lease, ImmutableSortedSet<byte[]> keys) =>
        keys.Min is { } first && ExemptGrowth.PaysForLease(lease, first) ? 0 : Costs.LeaseBytes;

    private void AddSurcharges(KeyLease lease, int sign)
    {
        foreach (var key in MayHaveSurcharges(lease) ? lease.Keys : NoKeys)
        {
            AddSurcharge(lease, key, sign);
        }
    }

    private void AddSurcharge(KeyLease lease, byte[] key, int sign)
    {
        if (sign * ExemptGrowth.GetSurcharge(lease, key) is not 0 and var bytes)
        {
            Bytes += bytes;
            onSurcharge(key, bytes);
        }
    }

    private void SetKeys(KeyLease lease, ImmutableSortedSet<byte[]> keys)
    {
        Table = Table.SetItem(lease.Id, lease with { Keys = keys });
        Bytes += GetOwnBytes(lease, keys) - GetOwnBytes(lease, lease.Keys);
    }

    private void Hold(KeyLease lease, int count)
    {
        var clientLeases = lease.Ending == LeaseEnding.Delete ? count : 0;
        var before = Holdings.GetValueOrDefault(lease.Owner);
        var after = new LeaseHolding(
            before.ClientLeases + clientLeases,
            before.KeyTtls + (lease.EndsWithKeys ? count : 0),
            before.ConsulSessions + (lease is { Ending: LeaseEnding.Catalog, Owner: not 0 } ? count : 0)
        );
        Holdings = after == default ? Holdings.Remove(lease.Owner) : Holdings.SetItem(lease.Owner, after);
        ClientLeases += clientLeases;
        FirstLeases += Math.Min(after.ClientLeases, Costs.FirstLeases);
        FirstLeases -= Math.Min(before.ClientLeases, Costs.FirstLeases);
        Bytes += count * GetOwnBytes(lease, lease.Keys);
    }

    private void Replace(KeyLease lease, KeyLease other)
    {
        if (lease.Deadline == other.Deadline)
        {
            return;
        }

        Changes++;
        Table = Table.SetItem(lease.Id, other);
        Sum += StateHash.Of(other) - StateHash.Of(lease);
        _deadlines = _deadlines.Remove((lease.Deadline, lease.Id));
        _deadlines = _deadlines.Add((other.Deadline, lease.Id));
    }

    internal static TimeSpan After(TimeSpan now, long ttlSeconds)
    {
        var max = (TimeSpan.MaxValue - now).Ticks / TimeSpan.TicksPerSecond;
        return now + TimeSpan.FromTicks(Math.Clamp(ttlSeconds, 0, max) * TimeSpan.TicksPerSecond);
    }

    /// <summary>All leases at one moment.</summary>
    internal readonly record struct Savepoint(
        ImmutableSortedDictionary<long, KeyLease> Table,
        ImmutableSortedSet<(TimeSpan Deadline, long Id)> Deadlines,
        UInt128 Sum,
        ImmutableSortedDictionary<ulong, LeaseHolding> Holdings,
        int ClientLeases,
        int FirstLeases,
        long Bytes
    );
}
