using Microsoft.Win32.SafeHandles;

namespace PaxosStore.Node.Disk.Values;

/// <summary>
/// The value files in a directory, which the first file creates. Only some of them hold a file descriptor at a time,
/// so that the limit of open files does not limit the size of the store.
/// </summary>
/// <param name="path">The directory.</param>
/// <param name="hasFreeSpace">Returns whether the disk may take so many bytes; null if it always may.</param>
internal sealed class ValueDirectory(string path, Func<long, bool>? hasFreeSpace = null) : IValueDisk
{
    private const FileShare Shared = FileShare.ReadWrite | FileShare.Delete;

    private readonly Lock _gate = new();

    // The files with a descriptor, in the order in which they got it.
    private readonly List<OpenFile> _open = [];

    /// <summary>The most descriptors. Client connections leave a quarter of the process's limit unused.</summary>
    public int MaxOpenFiles { get; init; } = Math.Clamp((OpenFiles.GetLimit() ?? 2_048) / 8, 8, 2_048);

    public IReadOnlyList<(string Name, long Bytes)> List() =>
        Directory.Exists(path) ? [.. new DirectoryInfo(path).EnumerateFiles().Select(f => (f.Name, f.Length))] : [];

    public IOpenFile Open(string name) => Open(name, FileMode.Open, FileAccess.Read);

    public IOpenFile Create(string name)
    {
        Durable.CreateDirectory(path);
        return Open(name, FileMode.CreateNew, FileAccess.ReadWrite);
    }

    public void Flush(string name)
    {
        using var file = Durable.OpenPrivate(Path.Combine(path, name), FileMode.Open, Shared);
        Durable.Flush(file);
    }

    public void FlushNames() => Durable.FlushDirectory(path);

    public void Delete(string name) => File.Delete(Path.Combine(path, name));

    private OpenFile Open(string name, FileMode mode, FileAccess access)
    {
        var file = new OpenFile(this, Path.Combine(path, name), hasFreeSpace);
        file.Acquire(mode, access).DangerousRelease();
        return file;
    }

    /// <summary>Closes the oldest descriptors beyond the limit, except those with writes that await a flush.</summary>
    private void OnOpened(OpenFile opened)
    {
        List<OpenFile> oldest;
        lock (_gate)
        {
            var others = _open.Where(file => !file.IsDirty);
            oldest = [.. others.Take(_open.Count + 1 - MaxOpenFiles)];
            _open.Add(opened);
        }

        oldest.ForEach(file => file.CloseUnlessDirty());
    }

    private void OnClosed(OpenFile file)
    {
        lock (_gate)
        {
            _open.Remove(file);
        }
    }

    /// <summary>
    /// The system reports a lost write only to a descriptor that was open then, so a written file keeps its descriptor
    /// until it is flushed. A long log would collect too many of them before the next snapshot.
    /// </summary>
    private void FlushOldestIfMany()
    {
        List<OpenFile> dirty;
        lock (_gate)
        {
            dirty = _open.FindAll(file => file.IsDirty);
        }

        if (dirty.Count >= MaxOpenFiles / 2)
        {
            dirty[0].FlushEarly();
        }
    }

    /// <summary>It maps no file, because that would turn an error of the disk into a crash.</summary>
    private sealed class OpenFile(ValueDirectory directory, string path, Func<long, bool>? hasFreeSpace) : IOpenFile
    {
        private readonly Lock _gate = new();

        // A flush must cover each write that has ended before it, and must report the failure of an earlier flush.
        private readonly Lock _writeGate = new();
        private FileStream? _stream;

        // The stream's property makes a system call at each use.
        private volatile SafeFileHandle? _handle;
        private volatile bool _isDirty;
        private bool _isDisposed;
        private bool _canAskCache = true;
        private string? _flushError;

        public bool IsDirty => _isDirty;

        public bool? TryReadCached(long offset, Span<byte> into)
        {
            // Opening a file may wait for the disk.
            if (!_canAskCache || _handle is not { } handle)
            {
                return _canAskCache ? false : null;
            }

            try
            {
                var isRead = FileReads.TryReadCached(handle, into, offset);
                _canAskCache = isRead is not null;
                return isRead;
            }
            catch (ObjectDisposedException)
            {
                // The descriptor has just been closed. The read that follows opens the file again, or finds it freed.
                return false;
            }
        }

        public void ReadAhead(long offset, int length)
        {
            try
            {
                if (_handle is { } handle)
                {
                    FileReads.ReadAhead(handle, offset, length);
                }
            }
            catch (ObjectDisposedException)
            {
                // The descriptor has just been closed, and the reads that follow do without the hint.
            }
        }

        public void Read(long offset, Span<byte> into)
        {
            var handle = Acquire(FileMode.Open, FileAccess.Read);
            try
            {
                FileReads.ReadExactly(handle, into, offset);
            }
            finally
            {
                handle.DangerousRelease();
            }
        }

        public void ReadUncached(long offset, Span<byte> into) => FileReads.ReadUncached(path, into, offset);

        public void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            if (hasFreeSpace?.Invoke(bytes.Length) == false)
            {
                throw new IOException("the disk is full");
            }

            if (!_isDirty)
            {
                directory.FlushOldestIfMany();
            }

            lock (_writeGate)
            {
                _isDirty = true;
                var handle = Acquire(FileMode.Open, FileAccess.ReadWrite);
                try
                {
                    RandomAccess.Write(handle, bytes, offset);
                }
                finally
                {
                    handle.DangerousRelease();
                }
            }
        }

        public void Flush()
        {
            lock (_writeGate)
            {
                FlushEarly();
                ObjectDisposedException.ThrowIf(Volatile.Read(ref _isDisposed), this);
                if (_flushError is { } error)
                {
                    throw new IOException(error);
                }
            }
        }

        /// <summary>Flushes the file, and keeps an error for the next <see cref="Flush"/>.</summary>
        public void FlushEarly()
        {
            lock (_writeGate)
            {
                try
                {
                    // Without a writable descriptor, no write has reached the file since the last flush.
                    if (_isDirty && Volatile.Read(ref _stream) is { CanWrite: true } stream)
                    {
                        Durable.Flush(stream);
                    }
                }
                catch (IOException e)
                {
                    _flushError ??= e.Message;
                }
                catch (ObjectDisposedException)
                {
                    // The file has been deleted, or the member has stopped. Flush reports that.
                }

                _isDirty = false;
            }
        }

        /// <summary>Returns the descriptor, which stays valid until the caller releases it.</summary>
        public SafeFileHandle Acquire(FileMode mode, FileAccess access)
        {
            SafeFileHandle handle;
            bool isNew;
            lock (_gate)
            {
                ObjectDisposedException.ThrowIf(_isDisposed, this);
                isNew = _stream is null || (access != FileAccess.Read && !_stream.CanWrite);
                if (isNew)
                {
                    Close();
                    _stream =
                        access == FileAccess.Read
                            ? new FileStream(path, mode, access, Shared, bufferSize: 0)
                            : Durable.OpenPrivate(path, mode, Shared);
                    _handle = _stream.SafeFileHandle;
                }

                handle = _handle!;
                var isAdded = false;
                handle.DangerousAddRef(ref isAdded);
            }

            if (isNew)
            {
                directory.OnOpened(this);
            }

            return handle;
        }

        public void CloseUnlessDirty()
        {
            lock (_gate)
            {
                if (!_isDirty)
                {
                    Close();
                }
            }
        }

        public void Dispose()
        {
            lock (_gate)
            {
                _isDisposed = true;
                _isDirty = false;
                Close();
            }
        }

        private void Close()
        {
            _stream?.Dispose();
            _stream = null;
            _handle = null;
            directory.OnClosed(this);
        }
    }
}
