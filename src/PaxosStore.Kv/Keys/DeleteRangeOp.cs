using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>Deletes the keys of a range.</summary>
public sealed record DeleteRangeOp(KeyRange Range) : KvOp
{
    internal const byte Tag = 3;

    /// <summary>Whether to return the deleted key-values.</summary>
    public bool PreviousKvs { get; init; }

    internal static DeleteRangeOp Read(ref ByteReader reader) => new(reader.Range()) { PreviousKvs = reader.Flag() };

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Range(Range).Flag(PreviousKvs);

    internal override KvErrorCode Check(in Authorizer caller) =>
        caller.Check(PreviousKvs ? Access.ReadWrite : Access.Write, Range);

    internal override KvErrorCode Validate(Transaction transaction)
    {
        transaction.ChargeDelete(Range);
        return KvErrorCode.None;
    }

    internal override KvOpResult Run(Transaction transaction)
    {
        var deleted = transaction.Now.Live(Range);
        var previous = PreviousKvs ? ImmutableArray.CreateBuilder<KeyValue>(deleted.Count) : null;
        foreach (var version in deleted)
        {
            // The result shares the history's copy of a packed key, which the limit of memory counts.
            var kept = transaction.Store.Delete(version);
            previous?.Add(kept.ToKeyValue());
        }

        return new DeleteRangeResult(deleted.Count, previous?.MoveToImmutable() ?? []);
    }
}

/// <summary>The result of <see cref="DeleteRangeOp"/>.</summary>
public sealed record DeleteRangeResult(long Deleted, ImmutableArray<KeyValue> Previous) : KvOpResult
{
    internal override int RecordCount => Previous.Length;

    internal override KvOpResult Load(ILoadedValues values) =>
        this with
        {
            Previous = [.. Previous.Select(kv => kv.Load(values))],
        };

    internal static DeleteRangeResult Read(ref ByteReader reader) => new(reader.Signed(), reader.List(KeyValue.Read));

    internal override void Write(ByteWriter writer) =>
        writer.Byte(DeleteRangeOp.Tag).Signed(Deleted).List(Previous, static (w, kv) => kv.Write(w));
}
