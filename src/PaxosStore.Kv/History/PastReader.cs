using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.History;

/// <summary>
/// Reads the events that are compacted in a view from the member's <see cref="IHistoryStore"/>, and charges the view's
/// budget. It checks no permission.
/// </summary>
internal sealed class PastReader
{
    // The scanned bytes that make a request a large read, which leaves the threads of the other requests.
    private const int DiskAccessBytes = 4 << 20;

    // No batch has this number, so a rewind copies every node of the tree that it changes.
    private const long RewindEdit = -1;

    private readonly KvView _view;

    // Newest first, without the revisions before the oldest run.
    private readonly List<(RevisionRange Part, IHistoryRun? Run)> _parts = [];
    private long _bufferBytes;
    private (HistoryBlock? Block, ReadOnlyMemory<byte> Bytes) _values;

    public PastReader(KvView view)
    {
        _view = view;
        var compacted = new RevisionRange(view.Cluster.HistoryStart, view.CompactRevision);
        if (!compacted.IsEmpty && view.HistorySource is { } store)
        {
            view.Reader.Budget?.Charge(0, DiskAccessBytes);
            _parts.AddRange(compacted.Divide(store.GetRuns()));
        }

        if (_parts is [.., (_, null)])
        {
            _parts.RemoveAt(_parts.Count - 1);
        }

        var whole = _parts.TakeWhile(part => part.Run is not null).Select(part => part.Part.After);
        Reach = new HistoryReach(
            Math.Max(1, whole.LastOrDefault(view.CompactRevision)),
            [.. _parts.Where(part => part.Run is null).Select(part => part.Part)]
        );
    }

    public HistoryReach Reach { get; }

    /// <summary>Returns the error for a state before <see cref="HistoryReach.Start"/>.</summary>
    /// <param name="revision">The revision, or null if only a time is known.</param>
    public KvException Unreachable(long? revision) =>
        Reach.Gaps.Count > 0 && !(revision < _parts[^1].Part.After)
            ? new KvException(KvErrorCode.HistoryGap)
            : new KvException(KvErrorCode.Compacted, compactRevision: Reach.Start);

    /// <summary>Enumerates blocks, each with the revisions to read from it. It passes over gaps.</summary>
    /// <param name="wanted">Returns the revisions to read. They may shrink during the enumeration.</param>
    /// <param name="isNewestFirst">The order.</param>
    public IEnumerable<(HistoryBlock Block, RevisionRange Revisions)> GetBlocks(
        Func<RevisionRange> wanted,
        bool isNewestFirst
    )
    {
        foreach (var (part, run) in isNewestFirst ? _parts : Enumerable.Reverse(_parts))
        {
            if (run is null || part.Intersect(wanted()).IsEmpty)
            {
                continue;
            }

            var blocks = run.ReadBlocks();
            _view.Reader.ChargeVisits(blocks.Count);
            foreach (var block in isNewestFirst ? blocks.Reverse() : blocks)
            {
                var held = new RevisionRange(block.Summary.FirstRevision - 1, block.Summary.LastRevision);
                if (part.Intersect(wanted()).Intersect(held) is { IsEmpty: false } revisions)
                {
                    yield return (block, revisions);
                }
            }
        }
    }

    /// <summary>Returns the selected events of a block, oldest first.</summary>
    public List<PastEvent> ReadEvents(HistoryBlock block, RevisionRange revisions, KeySelector selects) =>
        PastEvent.ReadAll(Charge(block.ReadEvents()), revisions, selects);

    /// <summary>Returns the version that an event of a block has replaced, or null if it created the key.</summary>
    public KeyVersion? ReadReplaced(HistoryBlock block, in PastEvent past, byte[] key)
    {
        if (past.ReplacedBytes > 0 && _values.Block != block)
        {
            _values = (block, Charge(block.ReadValues()));
        }

        return past.HasReplaced ? past.ToReplaced(key, _values.Bytes) : null;
    }

    /// <summary>
    /// Returns a view that holds the state of an older revision at its compact revision, for the selected keys only.
    /// </summary>
    /// <param name="revision">A revision from <see cref="HistoryReach.Start"/> on.</param>
    /// <param name="ranges">Ranges of internal keys that hold the selected ones.</param>
    /// <param name="selects">The keys.</param>
    /// <param name="maxBytes">The size after which the largest keys of the last range are left out.</param>
    /// <returns>The view, and the first key that was left out, or null.</returns>
    public (KvView View, byte[]? End) Rewind(long revision, KeyRange[] ranges, KeySelector selects, long maxBytes)
    {
        var page = new OldVersions(_view.Reader.Budget, maxBytes);
        var later = new RevisionRange(revision, _view.CompactRevision);
        foreach (var (block, revisions) in GetBlocks(() => later, isNewestFirst: false))
        {
            if (!ranges.Any(range => block.Summary.MayHave(range)) || !page.IsBeforeEnd(block.Summary.Keys.Start.Span))
            {
                continue;
            }

            // The first event of a key has replaced the version that it had at the revision.
            foreach (var past in ReadEvents(block, revisions, key => selects(key) && page.Lacks(key)))
            {
                if (page.Lacks(past.Key.Span))
                {
                    var key = past.Key.ToArray();
                    page.Add(key, ReadReplaced(block, past, key));
                }
            }
        }

        var root = _view.Root;
        foreach (var (key, version) in page.Versions)
        {
            root = KeyTree.Remove(root, key, RewindEdit);
            root = version is null ? root : KeyTree.Put(root, version, RewindEdit);
        }

        return (_view.WithRoot(root), page.End);
    }

    /// <summary>Charges the work of each buffer, and the memory of the largest ones.</summary>
    private ReadOnlyMemory<byte> Charge(ReadOnlyMemory<byte> buffer)
    {
        var bytes = 4L * buffer.Length;
        _view.Reader.Budget?.Charge(Math.Max(0, bytes - _bufferBytes), buffer.Length);
        _bufferBytes = Math.Max(_bufferBytes, bytes);
        return buffer;
    }

    /// <summary>Keeps the versions of the smallest keys that fit a size. A key that was missing has null.</summary>
    private sealed class OldVersions(IReadBudget? budget, long maxBytes)
    {
        // A version, its places in both collections, and its part of the copied tree.
        private const int EntryBytes = 4 * IReadBudget.RecordBytes;

        private readonly PriorityQueue<byte[], byte[]> _largestFirst = new(
            Comparer<byte[]>.Create((x, y) => y.AsSpan().SequenceCompareTo(x))
        );
        private long _bytes;
        private long _chargedBytes;

        public Dictionary<byte[], KeyVersion?> Versions { get; } = new(KeyEquality.Instance);

        public byte[]? End { get; private set; }

        public bool IsBeforeEnd(ReadOnlySpan<byte> key) => End is null || key.SequenceCompareTo(End) < 0;

        public bool Lacks(ReadOnlySpan<byte> key) =>
            IsBeforeEnd(key) && !Versions.GetAlternateLookup<ReadOnlySpan<byte>>().ContainsKey(key);

        public void Add(byte[] key, KeyVersion? version)
        {
            Versions.Add(key, version);
            budget?.Charge(Math.Max(0, _bytes + SizeOf(key) - _chargedBytes), 0);
            _chargedBytes = Math.Max(_chargedBytes, _bytes + SizeOf(key));
            if (EntryNames.IsCounters(key))
            {
                // The counters sort before all znodes, and any of them may belong to the page.
                _chargedBytes -= SizeOf(key);
                return;
            }

            _bytes += SizeOf(key);
            _largestFirst.Enqueue(key, key);
            while (_largestFirst.Count > 1 && _bytes - SizeOf(_largestFirst.Peek()) >= maxBytes)
            {
                End = _largestFirst.Dequeue();
                _bytes -= SizeOf(End);
                Versions.Remove(End);
            }
        }

        private long SizeOf(byte[] key) => EntryBytes + key.Length + (Versions[key]?.Value.Length ?? 0);
    }
}
