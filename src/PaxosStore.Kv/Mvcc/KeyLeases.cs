using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Mvcc;

/// <summary>What becomes of the keys of a lease when its time is up.</summary>
internal enum LeaseEnding : byte
{
    /// <summary>They are deleted: the lease belongs to a client, which may renew and revoke it.</summary>
    Delete = 0,

    /// <summary>The records on it say so: it belongs to a session, a check or a withheld lock of the catalog.</summary>
    Catalog = 1,

    /// <summary>Znodes are deleted: it belongs to a ZooKeeper session, a container or a TTL node.</summary>
    Znodes = 2,
}

/// <summary>A key's time to live.</summary>
/// <param name="Id">Its id.</param>
/// <param name="TtlSeconds">The granted TTL.</param>
/// <param name="Deadline">Log time at which it expires.</param>
/// <param name="Ending">What happens to its keys then.</param>
/// <param name="Keys">The attached keys: all live, each attached to one lease only.</param>
internal sealed record KeyLease(
    long Id,
    long TtlSeconds,
    TimeSpan Deadline,
    LeaseEnding Ending,
    ImmutableSortedSet<byte[]> Keys
);

/// <summary>
/// All key leases by id, in an immutable table that a view captures by reference, and their deadlines in order.
/// </summary>
internal sealed class KeyLeases
{
    public static readonly ImmutableSortedSet<byte[]> NoKeys = ImmutableSortedSet.Create<byte[]>(ByteOrder.Instance);

    /// <summary>(deadline, id) of every lease in <see cref="Table"/>. Only the applier uses it.</summary>
    private readonly SortedSet<(TimeSpan Deadline, long Id)> _deadlines = [];

    public ImmutableSortedDictionary<long, KeyLease> Table { get; private set; } =
        ImmutableSortedDictionary<long, KeyLease>.Empty;

    /// <summary>Sum of the hashes of all leases.</summary>
    public UInt128 Sum { get; private set; }

    /// <summary>Null when no lease will ever end by itself.</summary>
    public TimeSpan? NextDeadline =>
        _deadlines.Count == 0 || _deadlines.Min.Deadline == TimeSpan.MaxValue ? null : _deadlines.Min.Deadline;

    public bool Contains(long id) => Table.ContainsKey(id);

    /// <summary>Whether it is a lease that clients know as one.</summary>
    public bool IsOfClient(long id) => Table.TryGetValue(id, out var lease) && lease.Ending == LeaseEnding.Delete;

    public void Grant(long id, long ttlSeconds, TimeSpan now) =>
        Restore(new KeyLease(id, ttlSeconds, After(now, ttlSeconds), LeaseEnding.Delete, NoKeys));

    /// <summary>
    /// Grants a lease that is no client's, or moves its deadline. Its TTL tells only with how much time it starts anew
    /// in another cluster.
    /// </summary>
    /// <param name="deadline">The greatest there is stands for never.</param>
    public void Set(long id, TimeSpan deadline, TimeSpan now, LeaseEnding ending)
    {
        var ttl = deadline == TimeSpan.MaxValue ? 0 : (long)Math.Ceiling((deadline - now).TotalSeconds);
        if (Table.TryGetValue(id, out var lease))
        {
            Replace(lease, lease with { TtlSeconds = ttl, Deadline = deadline });
        }
        else
        {
            Restore(new KeyLease(id, ttl, deadline, ending, NoKeys));
        }
    }

    /// <summary>Gives every lease its full time.</summary>
    public void Restart(TimeSpan now)
    {
        foreach (var lease in Table.Values)
        {
            var isEndless = lease is { Ending: LeaseEnding.Catalog, TtlSeconds: 0 };
            Replace(lease, lease with { Deadline = isEndless ? TimeSpan.MaxValue : After(now, lease.TtlSeconds) });
        }
    }

    /// <summary>Adds a lease as it is.</summary>
    public void Restore(KeyLease lease)
    {
        Table = Table.Add(lease.Id, lease);
        _deadlines.Add((lease.Deadline, lease.Id));
        Sum += StateHash.Of(lease);
    }

    /// <summary>Sets the keys of a lease that was restored without them.</summary>
    public void AttachAll(long id, ImmutableSortedSet<byte[]> keys) =>
        Table = Table.SetItem(id, Table[id] with { Keys = keys });

    /// <summary>
    /// Moves the deadline to a full TTL from <paramref name="now"/>. Returns the granted TTL, or 0 when there is no
    /// such lease.
    /// </summary>
    public long KeepAlive(long id, TimeSpan now)
    {
        if (!IsOfClient(id))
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

        Table = Table.Remove(id);
        Sum -= StateHash.Of(lease);
        _deadlines.Remove((lease.Deadline, id));
        return lease;
    }

    /// <summary>
    /// The lease with the earliest deadline at or before <paramref name="now"/>, the lowest id first; null when none is
    /// due.
    /// </summary>
    public long? FirstDue(TimeSpan now) => NextDeadline <= now ? _deadlines.Min.Id : null;

    public void Attach(long id, byte[] key)
    {
        var lease = Table[id];
        Table = Table.SetItem(id, lease with { Keys = lease.Keys.Add(key) });
    }

    public void Detach(long id, byte[] key)
    {
        // A lease that ends leaves the table before its keys change.
        if (Table.TryGetValue(id, out var lease))
        {
            Table = Table.SetItem(id, lease with { Keys = lease.Keys.Remove(key) });
        }
    }

    private void Replace(KeyLease lease, KeyLease other)
    {
        if (lease.Deadline == other.Deadline)
        {
            return;
        }

        Table = Table.SetItem(lease.Id, other);
        Sum += StateHash.Of(other) - StateHash.Of(lease);
        _deadlines.Remove((lease.Deadline, lease.Id));
        _deadlines.Add((other.Deadline, lease.Id));
    }

    internal static TimeSpan After(TimeSpan now, long ttlSeconds)
    {
        var most = (TimeSpan.MaxValue - now).Ticks / TimeSpan.TicksPerSecond;
        return now + TimeSpan.FromTicks(Math.Clamp(ttlSeconds, 0, most) * TimeSpan.TicksPerSecond);
    }
}
