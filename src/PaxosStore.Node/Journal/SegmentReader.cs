namespace PaxosStore.Node.Journal;

/// <summary>Reads the records of one file in order.</summary>
internal sealed class SegmentReader(ISegment file, SegmentFormat format)
{
    private const int WindowBytes = 64 << 10;

    private byte[] _window = new byte[Math.Min(WindowBytes, file.Length)];
    private long _start;
    private int _length;

    /// <summary>Offset of the next record.</summary>
    public long Position { get; private set; }

    /// <summary>Content of the last record; valid until the next read.</summary>
    public ReadOnlyMemory<byte> Record { get; private set; }

    /// <summary>Reads the record at <see cref="Position"/> if it is valid and has this number.</summary>
    public bool TryRead(long number) => Find(number) && Record.Length > 0 && Take();

    /// <summary>Finds the next valid record or mark with at least this number, at any offset.</summary>
    public bool FindNext(long minNumber)
    {
        for (; Position + SegmentFormat.HeaderBytes <= file.Length; Position += 8)
        {
            // Numbers grow by one with each record.
            var (_, number) = SegmentFormat.Header(At(Position, SegmentFormat.HeaderBytes).Span);
            if (number >= minNumber && number - minNumber <= file.Length && Find(number))
            {
                return Take();
            }
        }

        return false;
    }

    private bool Find(long expected)
    {
        if (Position + SegmentFormat.HeaderBytes > file.Length)
        {
            return false;
        }

        var (length, number) = SegmentFormat.Header(At(Position, SegmentFormat.HeaderBytes).Span);
        if (number != expected || length < 0 || length > file.Length - Position - SegmentFormat.HeaderBytes)
        {
            return false;
        }

        var size = SegmentFormat.GetSize(length);
        if (Position + size > file.Length)
        {
            return false;
        }

        var record = At(Position, size);
        if (!format.HasValidChecksum(record.Span))
        {
            return false;
        }

        Record = record.Slice(SegmentFormat.HeaderBytes, length);
        return true;
    }

    private bool Take()
    {
        Position += SegmentFormat.GetSize(Record.Length);
        return true;
    }

    private ReadOnlyMemory<byte> At(long offset, int count)
    {
        if (offset < _start || offset + count > _start + _length)
        {
            if (count > _window.Length)
            {
                _window = new byte[count];
            }

            _start = offset;
            _length = (int)Math.Min(_window.Length, file.Length - offset);
            file.Read(offset, _window.AsSpan(0, _length));
        }

        return _window.AsMemory((int)(offset - _start), count);
    }
}
