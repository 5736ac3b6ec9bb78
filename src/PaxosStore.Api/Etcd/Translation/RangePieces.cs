using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Translation;

/// <summary>
/// Splits a range into chunks of about <paramref name="pieceBytes"/> bytes. The first chunk is small to reduce latency.
/// Later chunks adapt their key count to the size of the data.
/// </summary>
internal sealed class RangePieces(KvView view, RangeOp op, int pieceBytes)
{
    private const long FirstKeys = 10;
    private const long MaxKeys = 100_000;

    private readonly long _total = view.Range(op with { CountOnly = true }).Count;
    private readonly long _revision = op.Revision > 0 ? op.Revision : view.Revision;
    private ReadOnlyMemory<byte> _from = op.Range.Start;
    private long _left =
        op.CountOnly ? 0
        : op.Limit > 0 ? op.Limit
        : long.MaxValue;
    private long _keys = FirstKeys;

    /// <summary>Gets whether the last chunk has been returned.</summary>
    internal bool AtEnd { get; private set; }

    /// <summary>
    /// Returns the next chunk, or null at the end. Only the last chunk sets <c>Count</c> and <c>More</c>.
    /// </summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.Compacted"/> or <see cref="KvErrorCode.FutureRevision"/>.
    /// </exception>
    internal RangeResult? Next()
    {
        if (AtEnd)
        {
            return null;
        }

        if (_left == 0)
        {
            return End([], more: false);
        }

        var range = op.Range.IsSingle ? op.Range : op.Range with { Start = _from };
        var piece = view.Range(op with { Range = range, Revision = _revision, Limit = Math.Min(_keys, _left) });
        _left -= piece.Kvs.Length;
        if (!piece.More)
        {
            return End(piece.Kvs, more: false);
        }

        if (_left == 0)
        {
            return End(piece.Kvs, more: true);
        }

        _from = (byte[])[.. piece.Kvs[^1].Key.Span, 0];
        Adapt(piece);
        return piece with { More = false, Count = 0 };
    }

    private RangeResult End(System.Collections.Immutable.ImmutableArray<KeyValue> kvs, bool more)
    {
        AtEnd = true;
        return new RangeResult(kvs, more, _total);
    }

    private void Adapt(RangeResult piece)
    {
        long bytes = 0;
        foreach (var kv in piece.Kvs)
        {
            bytes += kv.Key.Length + kv.Value.Length;
        }

        if (bytes < pieceBytes / 2)
        {
            _keys = Math.Min(_keys * 2, MaxKeys);
        }
        else if (bytes > pieceBytes)
        {
            _keys = Math.Max(_keys / 2, 1);
        }
    }
}
