using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Node.Disk.Values;

/// <summary>
/// One garbage collection of the value files, which precedes a snapshot of the same state. It retires the files that
/// nothing in memory refers to, and empties the sparsest ones by moving their live values.
/// </summary>
/// <remarks>
/// Invariant: it considers only the files that were closed when the state was pinned. A later state refers to them only
/// through values of the pinned one, so a retired file stays unused. That holds only between
/// <see cref="KvStateMachine.BeginMoves"/> and its end. One collection runs at a time.
/// </remarks>
internal sealed class ValueCollection
{
    // Each value that moves takes some hundred bytes of memory, and no key is packed until the moves have ended. A
    // collection of all values in a full store, beside a client that overwrites them, would exhaust the heap.
    private const int HeapBytesPerMove = 4 << 10;

    private readonly ValueFiles _files;
    private readonly MemoryAccount _memory;
    private readonly KvView _view;
    private readonly List<ValueFile> _candidates;
    private readonly List<KvPin> _otherPins;
    private readonly IEnumerable<LargeValue> _awaitingHistory;
    private readonly Dictionary<int, (long Bytes, long Count)> _live = [];

    /// <summary>Begins a collection. Call it on the thread that applies the log, right after the pin.</summary>
    /// <param name="files">The files.</param>
    /// <param name="state">The member's state machine.</param>
    /// <param name="pin">Its present state, which must stay pinned until the collection has ended.</param>
    /// <param name="awaitingHistory">The compacted values that are on their way to the history files.</param>
    public ValueCollection(ValueFiles files, KvStateMachine state, KvPin pin, IEnumerable<LargeValue> awaitingHistory)
    {
        _files = files;
        _memory = state.Memory;
        _view = pin.View;
        files.Appender.SetErasure(_view.Cluster.ErasedAtSlot);

        // Stop reusing the files of the previous process. A new value could otherwise get a location in a closed file
        // that this collection finds unused and deletes.
        files.Appender.EndReuse();
        _candidates = [.. files.All.Where(file => file is { IsClosed: true, IsRetired: false })];
        _otherPins = [.. state.Pins.Where(other => other != pin)];
        _awaitingHistory = awaitingHistory;
    }

    /// <summary>Whether it empties every file with a notable share of garbage, even if the garbage is small.</summary>
    public bool IsThorough { get; init; }

    /// <summary>The size of the copies.</summary>
    public long CopiedBytes { get; private set; }

    /// <summary>
    /// The smallest copy that did not fit, although its file has erased or repaired values and must go; or null.
    /// </summary>
    public long? BlockedBytes { get; private set; }

    /// <summary>Whether a backup, a reply or queued history has kept a file that the state does not need.</summary>
    public bool HasSparedFiles { get; private set; }

    /// <summary>The unfinished replies whose files were spared.</summary>
    public List<ValuePin> Replies { get; private set; } = [];

    /// <summary>
    /// Whether the collection has made progress, but lacked the space or the memory to copy all that is due: the
    /// repaired values, and the sparse files of a thorough one.
    /// </summary>
    public bool HasMoreToCopy =>
        CopiedBytes > 0 && SelectSparse().Any(file => file.Damage is null ? IsThorough : !_files.AwaitsRepair(file));

    /// <summary>Counts the live bytes of each file, and retires the unused ones.</summary>
    public void Mark()
    {
        foreach (var value in _candidates.Count > 0 ? StoredValues.Of(_view) : [])
        {
            var number = ValueFile.NumberOf(value.Location);
            var (bytes, count) = _live.GetValueOrDefault(number);
            _live[number] = (bytes + value.Length, count + 1);
        }

        RetireUnused();
    }

    /// <summary>
    /// Moves the live values of the sparsest files to new ones. A value moves once its copy is durable.
    /// </summary>
    /// <param name="maxBytes">The most bytes to copy.</param>
    /// <param name="cancellation">Ends the collection.</param>
    /// <exception cref="IOException">The disk is full, or has failed. No value has moved.</exception>
    public void Copy(long maxBytes, CancellationToken cancellation)
    {
        var sparse = new HashSet<int>();
        var movesLeft = _memory.LimitBytes / HeapBytesPerMove;
        foreach (var file in SelectSparse().TakeWhile(_ => movesLeft >= 0))
        {
            // Versions can share a value, which is copied only once.
            var bytes = Math.Min(LiveBytes(file), file.Bytes);
            if (bytes <= maxBytes)
            {
                maxBytes -= bytes;
                movesLeft -= _live[file.Number].Count;
                sparse.Add(file.Number);
            }
            else if (IsErased(file) || file.Damage is not null)
            {
                BlockedBytes = Math.Min(BlockedBytes ?? bytes, bytes);
            }
        }

        if (sparse.Count == 0)
        {
            return;
        }

        var appender = _files.CreateAppender(_view.Cluster.ErasedAtSlot);
        try
        {
            var values = StoredValues.Of(_view).Where(value => sparse.Contains(ValueFile.NumberOf(value.Location)));
            var moves = Append(values.OrderBy(value => value.Location), appender, cancellation);
            appender.Flush();
            foreach (var (value, location) in moves)
            {
                value.MoveTo(_files, location);
            }

            CopiedBytes = moves.DistinctBy(move => move.Location).Sum(move => (long)move.Value.Length);
            appender.Close();
        }
        finally
        {
            appender.Discard();
        }

        _live.Clear();
        Mark();
    }

    /// <summary>
    /// Copies values in the order of their locations. A damaged one stays where it is, and keeps its file.
    /// </summary>
    private static List<(LargeValue Value, long Location)> Append(
        IEnumerable<LargeValue> values,
        ValueAppender appender,
        CancellationToken cancellation
    )
    {
        var moves = new List<(LargeValue Value, long Location)>();
        byte[] buffer = [];
        foreach (var value in values)
        {
            if (moves is [.., var last] && last.Value.Location == value.Location)
            {
                moves.Add((value, last.Location));
                continue;
            }

            buffer = buffer.Length >= value.Length ? buffer : new byte[value.Length];
            var bytes = buffer.AsSpan(0, value.Length);
            if (value.TryCopyTo(bytes))
            {
                moves.Add((value, appender.Add(bytes).Location));
            }

            cancellation.ThrowIfCancellationRequested();
        }

        return moves;
    }

    private long LiveBytes(ValueFile file) => _live.GetValueOrDefault(file.Number).Bytes;

    private long GarbageBytes(ValueFile file) => Math.Max(0, file.Bytes - LiveBytes(file));

    private bool IsErased(ValueFile file) => file.ErasedAtSlot != _view.Cluster.ErasedAtSlot;

    /// <summary>
    /// Returns the files to empty, the cheapest first, until the garbage is at most half of the live bytes. That keeps
    /// the copies few (Rosenblum and Ousterhout, SOSP 1991). Damaged files and those with erased values always count.
    /// </summary>
    private IEnumerable<ValueFile> SelectSparse()
    {
        var used = _candidates.FindAll(file => LiveBytes(file) > 0);
        var excessBytes = used.Sum(GarbageBytes) - _files.FileBytes - (IsThorough ? 0 : used.Sum(LiveBytes) / 2);
        foreach (var file in used.OrderBy(file => (double)LiveBytes(file) / file.Bytes))
        {
            if (IsErased(file) || file.Damage is not null || (excessBytes > 0 && GarbageBytes(file) >= file.Bytes / 8))
            {
                excessBytes -= GarbageBytes(file);
                yield return file;
            }
        }
    }

    private void RetireUnused()
    {
        var unused = _candidates
            .Where(file => !file.IsRetired && LiveBytes(file) == 0)
            .ToDictionary(file => file.Number);
        var count = unused.Count;
        if (count > 0)
        {
            Spare(_awaitingHistory);
            _otherPins.ForEach(pin => Spare(StoredValues.Of(pin.View)));
            Replies = ValuePin.FindAll(_memory);
            Replies.ForEach(reply => Spare(reply.PinnedValues ?? []));
        }

        HasSparedFiles = unused.Count < count;
        foreach (var file in unused.Values)
        {
            file.IsRetired = true;
        }

        void Spare(IEnumerable<LargeValue> values)
        {
            try
            {
                foreach (var value in values)
                {
                    unused.Remove(ValueFile.NumberOf(value.Location));
                }
            }
            catch (KvException e) when (e.Code == KvErrorCode.Compacted)
            {
                // The pin of these values was cancelled during the scan, so its reader needs their files no longer.
            }
        }
    }
}
