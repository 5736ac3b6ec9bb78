using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.History;

/// <summary>An event without the value that it wrote, which the run must not keep in memory.</summary>
/// <param name="Key">The internal key.</param>
/// <param name="Revision">The revision.</param>
/// <param name="UnixMs">The leader's wall clock.</param>
/// <param name="IsDelete">Whether it deleted the key.</param>
/// <param name="IsHeartbeat">See <see cref="EntryFilter.OmitsHeartbeats"/>.</param>
/// <param name="Replaced">The live version before it, or null.</param>
/// <param name="Author">The author, or null.</param>
internal readonly record struct CompactedEvent(
    byte[] Key,
    long Revision,
    long UnixMs,
    bool IsDelete,
    bool IsHeartbeat,
    KeyVersion? Replaced,
    Author? Author
)
{
    /// <inheritdoc cref="PastEvent.HasLostKey"/>
    public bool HasLostKey { get; init; }
}

/// <summary>The events of one compaction, still in memory. It is immutable, and encodes its blocks on demand.</summary>
public sealed class CompactedRun : IHistoryRun
{
    private const int BlockBytes = 256 << 10;
    private const int EventBytes = 48;
    private const int MaxSummaryKeyBytes = 128;

    private readonly CompactedEvent[] _events;
    private readonly TimeSpan _logTime;

    /// <summary>Captures a compaction of the current batch. The next batch unlinks its versions.</summary>
    internal CompactedRun(Compaction compaction, HistoryView history, ulong historyId, TimeSpan logTime)
    {
        Revisions = new RevisionRange(compaction.AfterRevision, compaction.ThroughRevision);
        HistoryId = historyId;
        _logTime = logTime;
        _events = new CompactedEvent[compaction.End - compaction.Start];
        var count = 0;
        for (var position = compaction.Start; position < compaction.End; position++)
        {
            var version = history[position]!;
            var replaced = version.Previous is { IsTombstone: false } live ? live : null;
            if (IsKept(version))
            {
                MemoryBytes += EventBytes + (replaced?.Size.MemoryBytes ?? version.Key.Length);
                _events[count++] = new CompactedEvent(
                    version.Key,
                    version.ModRevision,
                    version.ModifiedAtUnixMs,
                    version.IsTombstone,
                    EntryFilter.IsHeartbeat(version, replaced),
                    replaced,
                    compaction.Authors.GetValueOrDefault(version.AuthorId)
                );
            }
        }

        Array.Resize(ref _events, count);
    }

    /// <inheritdoc/>
    public RevisionRange Revisions { get; }

    /// <inheritdoc cref="ClusterMetadata.HistoryId"/>
    public ulong HistoryId { get; }

    /// <summary>Gets the approximate memory that only this run keeps.</summary>
    public long MemoryBytes { get; }

    /// <summary>Gets the large values that the blocks need.</summary>
    public IEnumerable<LargeValue> LargeValues => _events.Select(e => GetValue(e).Large).OfType<LargeValue>();

    /// <inheritdoc/>
    public IReadOnlyList<HistoryBlock> ReadBlocks()
    {
        var blocks = new List<HistoryBlock>();
        var start = 0;
        do
        {
            var end = start;
            for (var bytes = 0L; end < _events.Length && bytes < BlockBytes; end++)
            {
                bytes += EventBytes + _events[end].Key.Length + GetValue(_events[end]).Length;
            }

            blocks.Add(new Block(Summarize(start, end), _events.AsMemory(start..end)));
            start = end;
        } while (start < _events.Length);

        return blocks;
    }

    /// <summary>Keeps the entries and the counters of znodes. Other records are indexes or secrets.</summary>
    private static bool IsKept(KeyVersion version) =>
        version.Key
            is [(byte)KeySpace.User, ..]
                or [(byte)KeySpace.Znodes, ZnodeKeys.Nodes or ZnodeKeys.BuiltIn or ZnodeKeys.Counters, ..]
        || EntryNames.IsCatalogEntry(version.Key);

    private static StoredValue GetValue(in CompactedEvent compacted) => PastEvent.GetKeptValue(compacted.Replaced);

    private BlockSummary Summarize(int start, int end)
    {
        var revisions = new RevisionRange(
            start == 0 ? Revisions.After : _events[start - 1].Revision,
            end == _events.Length ? Revisions.Through : _events[end].Revision - 1
        );
        if (start == end)
        {
            return BlockSummary.WithoutEvents(revisions, _logTime);
        }

        var first = _events[start];
        var (minKey, maxKey) = (first.Key, first.Key);
        var (minUnixMs, maxUnixMs) = (first.UnixMs, first.UnixMs);
        var authorBytes = new Dictionary<string, int>();
        foreach (var next in _events.AsSpan(start..end))
        {
            var author = MainAuthor.NameOf(next.Author);
            var bytes = GetValue(next).Length + Math.Max(0, next.Key.Length - ThinnedBlock.MaxKeyBytes);
            authorBytes[author] = authorBytes.GetValueOrDefault(author) + bytes;
            minKey = next.Key.AsSpan().SequenceCompareTo(minKey) < 0 ? next.Key : minKey;
            maxKey = next.Key.AsSpan().SequenceCompareTo(maxKey) > 0 ? next.Key : maxKey;
            minUnixMs = Math.Min(minUnixMs, next.UnixMs);
            maxUnixMs = Math.Max(maxUnixMs, next.UnixMs);
        }

        var keys = new KeyRange(Clip(minKey), KeyRange.After(Clip(maxKey).Span));
        var main = authorBytes.MaxBy(author => author.Value);
        var lastRevision = _events[end - 1].Revision;
        return new BlockSummary(revisions, first.Revision, lastRevision, minUnixMs, maxUnixMs, keys, _logTime)
        {
            MainAuthor = new MainAuthor(main.Key, main.Value, IsAlone: authorBytes.Count == 1),
        };

        static ReadOnlyMemory<byte> Clip(byte[] key) => key.AsMemory(0, Math.Min(key.Length, MaxSummaryKeyBytes));
    }

    private sealed class Block(BlockSummary summary, ReadOnlyMemory<CompactedEvent> events) : HistoryBlock(summary)
    {
        public override ReadOnlyMemory<byte> ReadEvents()
        {
            var writer = new ByteWriter(Math.Max(16, events.Length * EventBytes));
            CompactedEvent? last = null;
            foreach (var compacted in events.Span)
            {
                PastEvent.Write(writer, compacted, last);
                last = compacted;
            }

            return writer.WrittenMemory;
        }

        public override ReadOnlyMemory<byte> ReadValues()
        {
            var length = 0;
            foreach (var compacted in events.Span)
            {
                length += GetValue(compacted).Length;
            }

            var values = GC.AllocateUninitializedArray<byte>(length);
            var rest = values.AsSpan();
            foreach (var compacted in events.Span)
            {
                GetValue(compacted).CopyTo(rest[..GetValue(compacted).Length]);
                rest = rest[GetValue(compacted).Length..];
            }

            return values;
        }
    }
}
