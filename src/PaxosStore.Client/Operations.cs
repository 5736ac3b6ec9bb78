namespace PaxosStore.Client;

/// <summary>A request that runs alone or as a step of a <see cref="Transaction"/>.</summary>
public abstract record Operation
{
    private protected Operation() { }

    /// <summary>Creates a read.</summary>
    public static RangeOperation Get(KeyRange range) => new(range);

    /// <summary>Creates a put.</summary>
    public static PutOperation Put(Bytes key, Bytes value, long leaseId = 0) => new(key, value) { LeaseId = leaseId };

    /// <summary>Creates a delete.</summary>
    public static DeleteOperation Delete(KeyRange range) => new(range);
}

/// <summary>Reads a range of keys.</summary>
/// <param name="Range">The keys.</param>
public sealed record RangeOperation(KeyRange Range) : Operation
{
    /// <summary>The maximum number of entries; 0 for no limit.</summary>
    public long Limit { get; init; }

    /// <summary>The revision to read at; 0 for the current one.</summary>
    public long Revision { get; init; }

    /// <summary>The order of the entries.</summary>
    public SortBy SortBy { get; init; }

    /// <summary>Whether to reverse the order.</summary>
    public bool Descending { get; init; }

    /// <summary>Whether to leave out the values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>Whether to return only the number of keys.</summary>
    public bool CountOnly { get; init; }

    /// <summary>Whether a member may answer without a quorum. The result can be stale.</summary>
    public bool Serializable { get; init; }

    /// <summary>Leaves out the keys created after this revision; 0 for no filter.</summary>
    public long MaxCreateRevision { get; init; }

    /// <summary>Leaves out the keys last changed before this revision; 0 for no filter.</summary>
    public long MinModRevision { get; init; }
}

/// <summary>The order of a range's entries.</summary>
public enum SortBy
{
    /// <summary>By <see cref="Entry.Key"/>.</summary>
    Key,

    /// <summary>By <see cref="Entry.Version"/>.</summary>
    Version,

    /// <summary>By <see cref="Entry.CreateRevision"/>.</summary>
    CreateRevision,

    /// <summary>By <see cref="Entry.ModRevision"/>.</summary>
    ModRevision,

    /// <summary>By <see cref="Entry.Value"/>.</summary>
    Value,
}

/// <summary>Sets the value of a key.</summary>
/// <param name="Key">The key; not empty.</param>
/// <param name="Value">The value.</param>
public sealed record PutOperation(Bytes Key, Bytes Value) : Operation
{
    /// <summary>The lease to attach the key to; 0 for none. The key is deleted when the lease ends.</summary>
    public long LeaseId { get; init; }

    /// <summary>
    /// The store deletes the key after this time, unless <see cref="KeyValueExtensions.RenewAsync"/> or another put
    /// comes first. The time is rounded up to whole seconds. Null keeps the key. It excludes <see cref="LeaseId"/>.
    /// </summary>
    /// <remarks>
    /// <para>
    /// The key gets a lease of its own. On PaxosStore that lease ends when the key is deleted or written again. On etcd
    /// it stays until it expires.
    /// </para>
    /// <para>
    /// On etcd that lease costs one more request. If etcd refuses the write, the client revokes the lease.
    /// </para>
    /// </remarks>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>Whether to return the replaced entry.</summary>
    public bool ReturnPrevious { get; init; }
}

/// <summary>Deletes a range of keys.</summary>
/// <param name="Range">The keys.</param>
public sealed record DeleteOperation(KeyRange Range) : Operation
{
    /// <summary>Whether to return the deleted entries.</summary>
    public bool ReturnPrevious { get; init; }
}
