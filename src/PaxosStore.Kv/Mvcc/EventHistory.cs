namespace PaxosStore.Kv.Mvcc;

/// <summary>
/// The ordered list of all key changes. The apply thread appends to it, and watchers read it through a
/// <see cref="HistoryView"/>. Trimmed entries become null, and fully trimmed chunks are released.
/// </summary>
internal sealed class EventHistory
{
    private const int MinDeadChunks = 16;

    private KeyVersion?[][] _chunks = new KeyVersion?[4][];
    private long _firstChunk;
    private long _end;

    /// <summary>The position of the next event whose older versions have not been unlinked.</summary>
    private long _toUnlink;

    /// <summary>The position of the oldest retained event.</summary>
    private long _toDrop;

    public long End => _end;

    /// <summary>The current history. It stays readable while more is appended.</summary>
    public HistoryView View => new(_chunks, _firstChunk, _end);

    public void Append(KeyVersion version)
    {
        var chunk = (_end >> HistoryView.ChunkBits) - _firstChunk;
        var slot = (int)(_end & HistoryView.SlotMask);
        if (slot == 0)
        {
            if (chunk == _chunks.Length)
            {
                Rebuild(_chunks.Length * 2);
                chunk = (_end >> HistoryView.ChunkBits) - _firstChunk;
            }

            _chunks[chunk] = new KeyVersion?[HistoryView.ChunkSize];
        }

        _chunks[chunk][slot] = version;
        _end++;
    }

    /// <summary>Removes and returns the newest event, which no view may have seen.</summary>
    public KeyVersion RemoveLast()
    {
        _end--;
        ref var slot = ref _chunks[(_end >> HistoryView.ChunkBits) - _firstChunk][_end & HistoryView.SlotMask];
        var version = slot!;
        slot = null;
        return version;
    }

    /// <summary>
    /// Returns the next event up to <paramref name="compactRevision"/> whose older versions must be unlinked, or null.
    /// </summary>
    public KeyVersion? NextToUnlink(long compactRevision)
    {
        if (_toUnlink == _end)
        {
            return null;
        }

        var version = View[_toUnlink];
        if (version is null || version.ModRevision > compactRevision)
        {
            return null;
        }

        _toUnlink++;
        return version;
    }

    /// <summary>
    /// Returns whether any event up to <paramref name="compactRevision"/> still needs its older versions unlinked.
    /// </summary>
    public bool NeedsUnlink(long compactRevision) =>
        _toUnlink < _end && View[_toUnlink] is { } version && version.ModRevision <= compactRevision;

    /// <summary>
    /// Drops the unlinked events before <paramref name="compactRevision"/>. Events at that revision are kept, because a
    /// watcher may start there.
    /// </summary>
    /// <param name="compactRevision">The compact revision.</param>
    /// <param name="isPinned">Whether a <see cref="HistoryView.Pin"/> shares the chunks, which must then stay.</param>
    public void DropBelow(long compactRevision, bool isPinned)
    {
        KeyVersion?[]? copy = null;
        for (; _toDrop < _toUnlink && View[_toDrop]!.ModRevision < compactRevision; _toDrop++)
        {
            ref var chunk = ref _chunks[(_toDrop >> HistoryView.ChunkBits) - _firstChunk];
            if (isPinned && chunk != copy)
            {
                copy = [.. chunk];
                Volatile.Write(ref chunk, copy);
            }

            Volatile.Write(ref chunk[_toDrop & HistoryView.SlotMask], null);
        }

        var dead = (_toDrop >> HistoryView.ChunkBits) - _firstChunk;
        if (dead >= MinDeadChunks && dead * 2 >= _chunks.Length)
        {
            Rebuild(_chunks.Length);
        }
    }

    /// <summary>Allocates a new chunk array without the trimmed chunks. Existing views keep the old array.</summary>
    private void Rebuild(int length)
    {
        var dead = (int)((_toDrop >> HistoryView.ChunkBits) - _firstChunk);
        var used = (int)(((_end + HistoryView.SlotMask) >> HistoryView.ChunkBits) - _firstChunk) - dead;
        while (length > 4 && length >= used * 4)
        {
            length /= 2;
        }

        var chunks = new KeyVersion?[length][];
        Array.Copy(_chunks, dead, chunks, 0, used);
        _chunks = chunks;
        _firstChunk += dead;
    }
}

/// <summary>A read-only prefix of the event history. Positions are absolute, so trimming does not shift them.</summary>
internal readonly struct HistoryView(KeyVersion?[][] chunks, long firstChunk, long end)
{
    public const int ChunkBits = 9;
    public const int ChunkSize = 1 << ChunkBits;
    public const int SlotMask = ChunkSize - 1;

    public long End => end;

    /// <summary>The event at <paramref name="position"/>, or null when it has been trimmed.</summary>
    public KeyVersion? this[long position] =>
        Volatile.Read(ref chunks[(position >> ChunkBits) - firstChunk][position & SlotMask]);

    /// <summary>
    /// Returns a view with its own list of chunks, so that trimming can replace a chunk without changing that view.
    /// </summary>
    /// <remarks>
    /// No write is applied while a pin is taken, so it must not copy the events: there may be many millions. It copies
    /// only the last chunk, which would otherwise keep the later events in memory.
    /// </remarks>
    public HistoryView Pin()
    {
        var own = chunks[..(int)(((end + SlotMask) >> ChunkBits) - firstChunk)];
        if (own.Length > 0)
        {
            own[^1] = [.. own[^1]];
        }

        return new HistoryView(own, firstChunk, end);
    }

    /// <summary>Returns the position of the first retained event at or after <paramref name="revision"/>.</summary>
    public long Seek(long revision)
    {
        var low = firstChunk << ChunkBits;
        var high = end;

        // Most revisions have one event, and each step of the search below misses the processor's cache. A resumed
        // watcher seeks once for each event, so first try the position that the newest revision suggests.
        if (low < high && this[high - 1] is { } newest)
        {
            var guess = high - 1 - (newest.ModRevision - revision);
            if (guess > low && guess < high && IsAtOrAfter(guess, revision) && !IsAtOrAfter(guess - 1, revision))
            {
                return guess;
            }
        }

        while (low < high)
        {
            var middle = low + ((high - low) >> 1);
            if (IsAtOrAfter(middle, revision))
            {
                high = middle;
            }
            else
            {
                low = middle + 1;
            }
        }

        return low;
    }

    private bool IsAtOrAfter(long position, long revision) => this[position]?.ModRevision >= revision;
}
