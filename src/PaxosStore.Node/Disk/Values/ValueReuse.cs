namespace PaxosStore.Node.Disk.Values;

/// <summary>
/// Lets the replay of the journal reuse the bytes that the last process has written after its snapshot, so that a
/// restart writes almost nothing. The replay adds the same values in the same order, so each is expected right behind
/// the one before. The reuse ends with the first value that is not there, or with the replay.
/// </summary>
/// <remarks>
/// A start can read bytes that are not durable yet:
/// <list type="number">
/// <item>A killed process leaves its last writes in the page cache. So does an fsync that has failed.</item>
/// <item>If the replay compared with the page cache, the next snapshot would refer to those bytes.</item>
/// <item>That snapshot truncates the journal, and a power cut then loses the only copy.</item>
/// </list>
/// So it flushes each file, and compares with what it reads from the disk itself.
/// </remarks>
/// <param name="disk">The disk.</param>
/// <param name="starts">Where values may begin, in the order of writing.</param>
/// <param name="blockBytes">The unit to which a flush has padded a file.</param>
internal sealed class ValueReuse(IValueDisk disk, IEnumerable<(ValueFile File, long Offset)> starts, int blockBytes)
{
    private readonly Queue<(ValueFile File, long Offset)> _starts = new(starts);
    private readonly List<ValueFile> _skipped = [];
    private ValueFile? _file;
    private byte[] _buffer = [];
    private int _length;
    private int _offset;

    /// <summary>The files that hold no value of the snapshot, and none of the replay so far.</summary>
    public IEnumerable<ValueFile> Unused =>
        _skipped.Concat(_starts.Where(start => start.Offset == 0).Select(start => start.File));

    /// <summary>Returns the location at which the next value of the replay is durable, or null.</summary>
    public long? Find(ReadOnlySpan<byte> value)
    {
        var location = FindInFile(value);
        while (location is null && _starts.TryDequeue(out var start))
        {
            // The value is not next in the current file, so try the following files. A mismatch in one of them must not
            // end the reuse: garbage collection also creates files, and their values are not those of the replay.
            Load(start.File, start.Offset);
            location = FindInFile(value);
            if (location is null && start.Offset == 0)
            {
                _skipped.Add(start.File);
            }
        }

        return location;
    }

    private long? FindInFile(ReadOnlySpan<byte> value)
    {
        foreach (var offset in (ReadOnlySpan<int>)[_offset, _offset + (-_offset & (blockBytes - 1))])
        {
            if (offset < _length && _buffer.AsSpan(offset.._length).StartsWith(value))
            {
                _offset = offset + value.Length;
                return _file!.LocationOf(offset);
            }
        }

        return null;
    }

    private void Load(ValueFile file, long offset)
    {
        _file = file;
        _offset = (int)offset;
        _length = (int)file.WrittenBytes;
        _buffer = _buffer.Length >= _length ? _buffer : GC.AllocateUninitializedArray<byte>(_length + (_length / 8));
        try
        {
            disk.Flush(file.Name);
            file.Handle!.ReadUncached(offset, _buffer.AsSpan(_offset.._length));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The journal has the values, so the replay writes them again.
            _length = 0;
        }
    }
}
