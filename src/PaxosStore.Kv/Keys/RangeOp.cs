using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>Sort order of a range's result.</summary>
public enum SortOrder
{
    None = 0,
    Ascend = 1,
    Descend = 2,
}

/// <summary>The field that a range's result is sorted by.</summary>
public enum SortTarget
{
    Key = 0,
    Version = 1,
    Create = 2,
    Mod = 3,
    Value = 4,
}

/// <summary>Reads keys. The options have the same meaning as in etcd's RangeRequest.</summary>
public sealed record RangeOp(KeyRange Range) : KvOp
{
    internal const byte Tag = 1;

    /// <summary>The maximum number of keys to return, or 0 for no limit.</summary>
    public long Limit { get; init; }

    /// <summary>The revision to read. Zero or less selects the latest revision.</summary>
    public long Revision { get; init; }

    /// <summary>Sort order.</summary>
    public SortOrder Order { get; init; }

    /// <summary>Sort target.</summary>
    public SortTarget Target { get; init; }

    /// <summary>Whether to omit the values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>Whether to return only the count.</summary>
    public bool CountOnly { get; init; }

    /// <summary>Lower bound of mod revision, 0 = none.</summary>
    public long MinModRevision { get; init; }

    /// <summary>Upper bound of mod revision, 0 = none.</summary>
    public long MaxModRevision { get; init; }

    /// <summary>Lower bound of create revision, 0 = none.</summary>
    public long MinCreateRevision { get; init; }

    /// <summary>Upper bound of create revision, 0 = none.</summary>
    public long MaxCreateRevision { get; init; }

    /// <summary>Whether the client's member sorts the result by value; see <see cref="ValueSorts"/>.</summary>
    internal bool IsSortedLater { get; init; }

    internal override bool Writes => false;

    internal static RangeOp Read(ref ByteReader reader)
    {
        var op = new RangeOp(reader.Range())
        {
            Limit = reader.Signed(),
            Revision = reader.Signed(),
            Order = reader.Enum<SortOrder>(),
            Target = reader.Enum<SortTarget>(),
        };
        var flags = reader.Flags(3);
        return op with
        {
            KeysOnly = (flags & 1) != 0,
            CountOnly = (flags & 2) != 0,
            IsSortedLater = (flags & 4) != 0,
            MinModRevision = reader.Signed(),
            MaxModRevision = reader.Signed(),
            MinCreateRevision = reader.Signed(),
            MaxCreateRevision = reader.Signed(),
        };
    }

    internal override void Write(ByteWriter writer) =>
        writer
            .Byte(Tag)
            .Range(Range)
            .Signed(Limit)
            .Signed(Revision)
            .Byte((byte)Order)
            .Byte((byte)Target)
            .Flags(KeysOnly, CountOnly, IsSortedLater)
            .Signed(MinModRevision)
            .Signed(MaxModRevision)
            .Signed(MinCreateRevision)
            .Signed(MaxCreateRevision);

    internal override KvErrorCode Check(in Authorizer caller) => caller.Check(Access.Read, Range);

    internal override KvErrorCode Validate(Transaction transaction)
    {
        var error = transaction.Before.Check(Revision);
        if (error != KvErrorCode.None)
        {
            return error;
        }

        var fits = transaction.TryCharge(this) && transaction.Reads.TryAddResult(this);
        return fits ? KvErrorCode.None : KvErrorCode.TooCostly;
    }

    internal override KvOpResult Run(Transaction transaction) =>
        transaction.IsStreamed ? transaction.Now.Select(this) : transaction.Now.Range(this);
}

/// <summary>The result of <see cref="RangeOp"/>.</summary>
/// <param name="Kvs">The keys after filters, sort and limit.</param>
/// <param name="More">Whether the limit cut off keys.</param>
/// <param name="Count">Number of live keys in the range at that revision, before filters and limit.</param>
public sealed record RangeResult(ImmutableArray<KeyValue> Kvs, bool More, long Count) : KvOpResult
{
    internal override int RecordCount => Kvs.Length;

    internal override long CopyBytes => Kvs.Sum(static kv => KeyVersion.GetMaxCopyBytes(kv.Key.Length, kv.Stored));

    internal override KvOpResult Load(ILoadedValues values) =>
        this with
        {
            Kvs = [.. Kvs.Select(kv => kv.Load(values))],
        };

    internal static RangeResult Read(ref ByteReader reader) =>
        new(reader.List(KeyValue.Read), reader.Flag(), reader.Signed());

    internal override void Write(ByteWriter writer) =>
        writer.Byte(RangeOp.Tag).List(Kvs, static (w, kv) => kv.Write(w)).Flag(More).Signed(Count);
}
