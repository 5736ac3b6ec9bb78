using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Translation;

/// <summary>
/// Splits a range into chunks of about <paramref name="chunkBytes"/> bytes. The first chunk is small to reduce latency.
/// Later chunks adapt their key count to the size of the data.
/// </summary>
internal sealed class RangeChunker(KvView first, RangeOp op, int chunkBytes)
{
    private const long InitialKeyCount = 10;
    private const long MaxKeys = 100_000;

    private readonly long _total = first.Range(op with { CountOnly = true }).Count;
    private readonly long _revision = op.Revision > 0 ? op.Revision : first.Revision;
    private ReadOnlyMemory<byte> _from = op.Range.Start;
    private long _remainingKeys = op switch
    {
        { CountOnly: true } => 0,
        { Limit: > 0 } => op.Limit,
        _ => long.MaxValue,
    };
    private long _keysPerChunk = InitialKeyCount;

    /// <summary>Gets whether the last chunk has been returned.</summary>
    internal bool IsAtEnd { get; private set; }

    /// <summary>Reads the next chunk. It returns the same one until <see cref="Advance"/>.</summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.Compacted"/> or <see cref="KvErrorCode.FutureRevision"/>.
    /// </exception>
    internal RangeResult Read(KvView view)
    {
        if (_remainingKeys == 0)
        {
            return new RangeResult([], More: false, _total);
        }

        var range = op.Range.IsSingle ? op.Range : op.Range with { Start = _from };
        return view.Range(
            op with
            {
                Range = range,
                Revision = _revision,

                // Only the order of keys can be continued, so any other takes one chunk.
                Limit = op.Target == SortTarget.Key ? Math.Min(_keysPerChunk, _remainingKeys) : op.Limit,
            }
        );
    }

    /// <summary>Moves past a chunk, and returns it for the client. Only the last one has the totals.</summary>
    internal RangeResult Advance(RangeResult chunk)
    {
        _remainingKeys -= chunk.Kvs.Length;
        if (!chunk.More)
        {
            return End(chunk.Kvs, more: false);
        }

        if (_remainingKeys == 0)
        {
            return End(chunk.Kvs, more: true);
        }

        _from = (byte[])[.. chunk.Kvs[^1].Key.Span, 0];
        Adapt(chunk);
        return chunk with { More = false, Count = 0 };
    }

    private RangeResult End(System.Collections.Immutable.ImmutableArray<KeyValue> kvs, bool more)
    {
        IsAtEnd = true;
        return new RangeResult(kvs, more, _total);
    }

    private void Adapt(RangeResult chunk)
    {
        long bytes = 0;
        foreach (var kv in chunk.Kvs)
        {
            bytes += kv.Key.Length + kv.Value.Length;
        }

        if (bytes < chunkBytes / 2)
        {
            _keysPerChunk = Math.Min(_keysPerChunk * 2, MaxKeys);
        }
        else if (bytes > chunkBytes)
        {
            _keysPerChunk = Math.Max(_keysPerChunk / 2, 1);
        }
    }
}
