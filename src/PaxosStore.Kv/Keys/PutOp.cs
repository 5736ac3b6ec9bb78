using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>Writes one key.</summary>
/// <param name="Key">The key; not empty.</param>
/// <param name="Value">The new value; ignored with <see cref="IgnoreValue"/>.</param>
public sealed record PutOp(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value) : KvOp
{
    internal const byte Tag = 2;

    private const int HasTtlFlag = 0x80;

    /// <summary>The space of the key.</summary>
    public KeySpace Space { get; init; }

    /// <summary>The lease to attach; 0 detaches.</summary>
    public long Lease { get; init; }

    /// <summary>
    /// If positive, the key gets a new lease with this TTL instead of any other, which ends when the key is deleted or
    /// written again. The APIs enforce any minimum.
    /// </summary>
    public long TtlSeconds { get; init; }

    /// <summary>Whether to return the previous key-value.</summary>
    public bool PreviousKv { get; init; }

    /// <summary>Whether to keep the current value; the key must exist.</summary>
    public bool IgnoreValue { get; init; }

    /// <summary>Whether to keep the current lease; the key must exist.</summary>
    public bool IgnoreLease { get; init; }

    internal override bool HasPut => true;

    internal static PutOp Read(ref ByteReader reader)
    {
        var key = reader.Bytes();
        var value = reader.Bytes();
        var lease = reader.Signed();
        var flags = reader.Byte();
        return new PutOp(key, value)
        {
            Space = ByteReader.Space((flags & ~HasTtlFlag) >> 3),
            Lease = lease,
            TtlSeconds = (flags & HasTtlFlag) != 0 ? ReadTtl(ref reader) : 0,
            PreviousKv = (flags & 1) != 0,
            IgnoreValue = (flags & 2) != 0,
            IgnoreLease = (flags & 4) != 0,
        };
    }

    internal override void Write(ByteWriter writer)
    {
        var flags = ((int)Space << 3) | (PreviousKv ? 1 : 0) | (IgnoreValue ? 2 : 0) | (IgnoreLease ? 4 : 0);
        writer.Byte(Tag).Bytes(Key.Span).Bytes(Value.Span).Signed(Lease);
        if (TtlSeconds == 0)
        {
            writer.Byte((byte)flags);
        }
        else
        {
            writer.Byte((byte)(flags | HasTtlFlag)).Signed(TtlSeconds);
        }
    }

    internal override KvErrorCode Check(in Authorizer caller)
    {
        // These options reveal whether the key exists, so they also require read permission.
        var reads = PreviousKv || IgnoreValue || IgnoreLease;
        var error = caller.Check(
            reads ? Access.ReadWrite : Access.Write,
            KeyRange.SingleKey(Key) with
            {
                Space = Space,
            }
        );

        // A lease affects all its keys when it expires, so the caller needs write permission for all of them.
        return error != KvErrorCode.None || Lease == 0 ? error : caller.CheckLease(Lease, Access.Write);
    }

    internal override KvErrorCode Validate(Transaction transaction)
    {
        if (transaction.HasBranches)
        {
            transaction.Reads.Add(this);
        }

        var lacksLease = Lease != 0 && !transaction.Store.Leases.IsClientLease(Lease);
        var needsKey = IgnoreValue || IgnoreLease;
        var stored = needsKey ? KeyTree.Find(transaction.Before.Root, KeyRange.InternalKey(Space, Key.Span)) : null;
        var lacksKey = needsKey && stored is not { IsTombstone: false };
        if (IgnoreValue && stored is not null && transaction.HasBranches)
        {
            transaction.ChargeCopy(stored);
        }

        if (TtlSeconds > 0 && NeedsShareOfLeases(transaction.Store))
        {
            transaction.AddedLeases++;
        }

        // If both are missing, etcd reports the lease for a standalone put, and the key inside a transaction.
        if (lacksLease && !(lacksKey && transaction.HasBranches))
        {
            return KvErrorCode.LeaseNotFound;
        }

        return lacksKey ? KvErrorCode.KeyNotFound : KvErrorCode.None;
    }

    internal override KvOpResult Run(Transaction transaction)
    {
        var key = KeyRange.InternalKey(Space, Key.Span);

        // If an earlier operation of the transaction deleted the key, it has no value or lease to keep.
        var current = IgnoreValue || IgnoreLease ? transaction.Store.Find(key) : null;
        var value = IgnoreValue ? current?.Value ?? default : Value;
        var lease = IgnoreLease ? current?.Lease ?? 0 : Lease;
        if (TtlSeconds > 0)
        {
            lease = transaction.GrantLease(TtlSeconds);
        }

        var previous = transaction.Store.Put(key, value, lease, attributes: null, keepsAttributes: true);
        return previous is not null && PreviousKv ? new PutResult(previous.ToKeyValue()) : PutResult.Nothing;
    }

    /// <summary>A put without a TTL has no flag for one, so that nothing has two encodings.</summary>
    private static long ReadTtl(ref ByteReader reader) =>
        reader.Signed() is not 0 and var seconds ? seconds : throw ByteReader.Malformed("TTL of a put is zero");

    /// <summary>
    /// Returns whether the share of leases must have space for the key's new lease. Under a quota, the key pays for it.
    /// A holder may also write its key again, because the old lease ends.
    /// </summary>
    private bool NeedsShareOfLeases(MvccStore store)
    {
        var key = KeyRange.InternalKey(Space, Key.Span);
        var lease = store.Leases.Table.GetValueOrDefault(store.Find(key)?.Lease ?? 0);
        return store.Quotas.IndexOf(key) < 0 && lease is not { EndsWithKeys: true, Keys.Count: 1 };
    }
}

/// <summary>The result of <see cref="PutOp"/>.</summary>
public sealed record PutResult(KeyValue? Previous) : KvOpResult
{
    internal static PutResult Nothing { get; } = new(Previous: null);

    internal override int RecordCount => Previous is null ? 0 : 1;

    internal override KvOpResult Load(ILoadedValues values) => new PutResult(Previous?.Load(values));

    internal static PutResult Read(ref ByteReader reader) => new(KeyValue.ReadOptional(ref reader));

    internal override void Write(ByteWriter writer) => KeyValue.WriteOptional(writer.Byte(PutOp.Tag), Previous);
}
