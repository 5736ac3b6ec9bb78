using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Disk.Values;

/// <summary>
/// Appends values to new files. <see cref="Add"/> only fills a buffer, so it waits for the disk only in a replay; any
/// other thread may write the buffers meanwhile. A value is readable at once, and durable after <see cref="Flush"/>.
/// </summary>
/// <param name="files">The files, which get the new ones.</param>
/// <param name="isProvisional">Whether its files stay open until <see cref="Close"/> or <see cref="Discard"/>.</param>
internal sealed class ValueAppender(ValueFiles files, bool isProvisional) : IValueWriter
{
    private const int MaxFreeBuffers = 2;

    private readonly Lock _gate = new();
    private readonly Lock _writeGate = new();

    // In the order of their locations. Only the last one can be open.
    private readonly List<Chunk> _chunks = [];
    private readonly Stack<byte[]> _freeBuffers = [];
    private readonly List<ValueFile> _provisional = [];

    // Guarded by _writeGate.
    private readonly List<ValueFile> _unflushed = [];
    private bool _hasNewNames;
    private ValueFile? _file;
    private Chunk? _open;

    // Watchers ask for a value a moment after it was added. If its buffer has filled up in that moment, each of them
    // would read the value back from the file. So the buffer is reused only after the next write.
    private Chunk? _lastWritten;
    private long _erasedAtSlot;
    private long _backlogBytes;

    /// <summary>Runs on the thread of <see cref="Add"/> when there is a full buffer to write.</summary>
    public Action? OnBufferFull { get; set; }

    /// <summary>
    /// Finds the values of a replay in the old files, or is null. It belongs to the thread of <see cref="Add"/>.
    /// </summary>
    public ValueReuse? Reuse { get; set; }

    /// <summary>Where the next value goes if it fits into the present file; or 0.</summary>
    public long NextLocation
    {
        get
        {
            lock (_gate)
            {
                return _file?.LocationOf(_file.Bytes) ?? 0;
            }
        }
    }

    /// <summary>The bytes in the buffers.</summary>
    public long BacklogBytes => Volatile.Read(ref _backlogBytes);

    /// <summary>
    /// The error of a failed flush, or null. The system may have dropped the bytes since, so no later flush counts.
    /// </summary>
    public string? FlushError { get; private set; }

    /// <summary>
    /// Sets the <see cref="ValueFile.ErasedAtSlot"/> of later values. It ends a file that must be emptied: one from
    /// before that erasure, or a damaged one.
    /// </summary>
    public void SetErasure(long erasedAtSlot)
    {
        lock (_gate)
        {
            if (erasedAtSlot != _erasedAtSlot || _file?.Damage is not null)
            {
                _erasedAtSlot = erasedAtSlot;
                EndFile();
            }
        }
    }

    public LargeValue Add(ReadOnlySpan<byte> bytes)
    {
        if (TryReuse(bytes) is { } reused)
        {
            return LargeValue.Of(bytes, files, reused);
        }

        long location;
        bool isFull;
        lock (_gate)
        {
            if (_file?.Bytes + bytes.Length > files.FileBytes)
            {
                EndFile();
            }

            var file = _file ??= BeginFile();
            isFull = _open is null ? _chunks.Count > 0 : _open.Buffer.Length - _open.Length < bytes.Length;
            if (_open is null || isFull)
            {
                _chunks.Add(_open = new Chunk(file, file.Bytes, RentBuffer(bytes.Length)));
            }

            location = file.LocationOf(file.Bytes);
            bytes.CopyTo(_open.Buffer.AsSpan(_open.Length));
            _open.Length += bytes.Length;
            files.Grow(file, bytes.Length);
            Volatile.Write(ref _backlogBytes, _backlogBytes + bytes.Length);
            if (bytes.Length >= files.BufferBytes)
            {
                _open = null;
                isFull = true;
            }
        }

        if (isFull)
        {
            OnBufferFull?.Invoke();
        }

        return LargeValue.Of(bytes, files, location);
    }

    /// <summary>
    /// Ends the <see cref="Reuse"/>, and retires the files that it has not used, for example those of a snapshot
    /// transfer that a crash has ended. It does not use the disk.
    /// </summary>
    public void EndReuse()
    {
        foreach (var file in Reuse?.Unused ?? [])
        {
            file.IsRetired = true;
        }

        Reuse = null;
    }

    /// <summary>Copies bytes from the buffers. Returns false if no buffer holds all of them.</summary>
    public bool TryRead(ValueFile file, long offset, Span<byte> into)
    {
        lock (_gate)
        {
            foreach (var chunk in _chunks)
            {
                if (chunk.TryRead(file, offset, into))
                {
                    return true;
                }
            }

            return _lastWritten?.TryRead(file, offset, into) == true;
        }
    }

    /// <summary>Writes the full buffers. After an error they stay in memory, and a later call writes them.</summary>
    /// <exception cref="IOException">The disk is full, or has failed.</exception>
    public void Write() => Write(last: null);

    /// <summary>Makes all values durable that were added before the call. One thread at a time calls it.</summary>
    /// <exception cref="IOException">The disk is full, or has failed; see <see cref="FlushError"/>.</exception>
    public void Flush()
    {
        Chunk? last;
        lock (_gate)
        {
            // Later writes begin in a block of their own, so a torn one can't damage what is durable.
            _open = null;
            last = _chunks.LastOrDefault();
            if (_file is { } file)
            {
                files.Grow(file, -file.Bytes & (files.BlockBytes - 1));
            }
        }

        if (last is not null)
        {
            Write(last);
        }

        lock (_gate)
        {
            ReplaceLastWritten(null);
        }

        ValueFile[] unflushed;
        lock (_writeGate)
        {
            unflushed = [.. _unflushed];
            _unflushed.Clear();
        }

        FlushFiles(unflushed);
    }

    /// <summary>Ends the appender, once the member's state refers to its values.</summary>
    public void Close()
    {
        lock (_gate)
        {
            EndFile();
            _provisional.ForEach(file => file.IsClosed = true);
            _provisional.Clear();
            _freeBuffers.Clear();
            _lastWritten = null;
        }
    }

    /// <summary>Retires the files of a provisional appender, unless it is closed. It does not use the disk.</summary>
    public void Discard()
    {
        lock (_gate)
        {
            _provisional.ForEach(file => file.IsRetired = true);
            _chunks.Clear();
            Close();
        }
    }

    private long? TryReuse(ReadOnlySpan<byte> bytes)
    {
        if (Reuse is not { } reuse)
        {
            return null;
        }

        var location = reuse.Find(bytes);
        if (location is null)
        {
            // From now on the replay writes its values anew. Delete the old files that it has not reused, or the disk
            // would need space for both copies.
            Reuse = null;
            files.Discard(reuse.Unused);
        }

        return location;
    }

    private ValueFile BeginFile()
    {
        var file = files.Add(this, _erasedAtSlot);
        if (isProvisional)
        {
            _provisional.Add(file);
        }

        return file;
    }

    private void EndFile()
    {
        _file?.IsClosed = !isProvisional;
        _file = null;
        _open = null;
    }

    private byte[] RentBuffer(int minBytes)
    {
        if (minBytes > files.BufferBytes)
        {
            return GC.AllocateUninitializedArray<byte>(minBytes);
        }

        if (!_freeBuffers.TryPop(out var buffer))
        {
            buffer = GC.AllocateUninitializedArray<byte>(files.BufferBytes);
            Metering.PoolGrown?.Invoke(buffer.Length);
        }

        return buffer;
    }

    /// <summary>Writes the buffers that are not open, but none after <paramref name="last"/>.</summary>
    private void Write(Chunk? last)
    {
        while (last is not { IsWritten: true })
        {
            // One buffer at a time, so that a flush gets its turn beside a busy writer.
            lock (_writeGate)
            {
                if (PeekFull() is not { } chunk)
                {
                    return;
                }

                files.Write(chunk.File, chunk.Offset, chunk.Buffer.AsSpan(0, chunk.Length));
                if (_unflushed.LastOrDefault() != chunk.File)
                {
                    _unflushed.Add(chunk.File);
                }

                Remove(chunk);
            }
        }
    }

    private Chunk? PeekFull()
    {
        lock (_gate)
        {
            return _chunks is [var first, ..] && first != _open ? first : null;
        }
    }

    private void Remove(Chunk chunk)
    {
        lock (_gate)
        {
            chunk.IsWritten = true;
            _chunks.Remove(chunk);
            Volatile.Write(ref _backlogBytes, _backlogBytes - chunk.Length);
            if (chunk.Buffer.Length == files.BufferBytes)
            {
                ReplaceLastWritten(chunk);
            }
        }
    }

    private void ReplaceLastWritten(Chunk? chunk)
    {
        if (_lastWritten is not null && _freeBuffers.Count < MaxFreeBuffers)
        {
            _freeBuffers.Push(_lastWritten.Buffer);
        }

        _lastWritten = chunk;
    }

    private void FlushFiles(ValueFile[] unflushed)
    {
        _hasNewNames |= unflushed.Length > 0;
        try
        {
            Array.ForEach(unflushed, ValueFiles.Flush);
        }
        catch (IOException e)
        {
            FlushError ??= e.Message;
        }

        if (FlushError is { } error)
        {
            throw new IOException(error);
        }

        // The fsync of the directory must open it, which fails if no file descriptor is free. A later call can safely
        // retry, so this failure is not made permanent in FlushError.
        if (_hasNewNames)
        {
            files.FlushNames();
            _hasNewNames = false;
        }
    }

    /// <summary>A buffer of whole values, for one part of a file.</summary>
    private sealed class Chunk(ValueFile file, long offset, byte[] buffer)
    {
        public ValueFile File => file;

        public long Offset => offset;

        public byte[] Buffer => buffer;

        public int Length { get; set; }

        public bool IsWritten { get; set; }

        public bool TryRead(ValueFile from, long start, Span<byte> into) =>
            from == file
            && start >= offset
            && start + into.Length <= offset + Length
            && buffer.AsSpan((int)(start - offset), into.Length).TryCopyTo(into);
    }
}
