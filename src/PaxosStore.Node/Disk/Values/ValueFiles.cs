using System.Collections.Concurrent;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Disk.Values;

/// <summary>
/// The files that hold a member's large values. The journal is the only flush of a write: a replay appends the values
/// after the last snapshot again. It is thread-safe, and has no thread. See <c>docs/design/storage.md</c>.
/// </summary>
internal sealed class ValueFiles : IValueSource, IDisposable
{
    private static readonly TimeSpan MaxStopWait = TimeSpan.FromSeconds(1);

    private readonly IValueDisk _disk;
    private readonly ConcurrentDictionary<int, ValueFile> _files = new();

    // It orders the creation of a file against its deletion, and against the end of all files.
    private readonly Lock _gate = new();
    private int _lastNumber;
    private long _bytes;
    private long _repairs;
    private volatile bool _isDisposed;

    public ValueFiles(IValueDisk disk)
    {
        _disk = disk;
        Appender = new ValueAppender(this, isProvisional: false);
    }

    /// <summary>The size at which a file ends. The file of a larger value holds only that.</summary>
    public int FileBytes { get; init; } = 8 << 20;

    /// <summary>The size of one write.</summary>
    public int BufferBytes { get; init; } = 512 << 10;

    /// <summary>The unit that a crash can tear. It is a power of two.</summary>
    public int BlockBytes { get; init; } = 4 << 10;

    /// <summary>Takes the values of the member's state machine.</summary>
    public ValueAppender Appender { get; }

    /// <summary>Whether a rescue replays the log. A command then goes on with damaged bytes.</summary>
    public bool IsRescuing { get; set; }

    /// <summary>Whether a command of a rescue has used damaged bytes.</summary>
    public bool HasToleratedDamage { get; private set; }

    /// <summary>The values that wait for a <see cref="ValueRepair"/>.</summary>
    public DamagedValues Damaged { get; } = new();

    /// <summary>Implements <see cref="TryAwaitRepair"/>. While it is null, no reader waits.</summary>
    public Func<LargeValue, bool>? AwaitRepair { get; set; }

    /// <summary>The size of all files, with the bytes that wait for the disk.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The number of calls of <see cref="Repair"/> that have succeeded.</summary>
    public long Repairs => Volatile.Read(ref _repairs);

    /// <summary>The files, oldest first.</summary>
    public IReadOnlyList<ValueFile> All => [.. _files.Values.OrderBy(file => file.Number)];

    /// <summary>Opens the files of earlier processes. Modifies no file.</summary>
    public void Open()
    {
        foreach (var (name, bytes) in _disk.List())
        {
            if (ValueFile.Parse(name) is { } file && _files.TryAdd(file.Number, file))
            {
                _lastNumber = Math.Max(_lastNumber, file.Number);
                Grow(file, bytes);
                file.WrittenBytes = bytes;
                file.IsClosed = true;
                file.Handle = _disk.Open(name);
            }
        }
    }

    /// <summary>
    /// Prepares the replay of the journal: the <see cref="Appender"/> reuses what the last process has written after
    /// the snapshot. It deletes the files that turn out to hold nothing of the replay, because the replay needs their
    /// space.
    /// </summary>
    /// <param name="needed">The files that the snapshot needs.</param>
    /// <param name="next">
    /// The <see cref="ValueAppender.NextLocation"/> when the state of the snapshot was pinned.
    /// </param>
    public void BeginReuse(IReadOnlySet<int> needed, long next)
    {
        // Only files of earlier processes count. The state refers to those of this one, so they must not be deleted.
        var starts =
            from file in All
            where file is { Appender: null, IsClosed: true, IsRetired: false, IsMissing: false }
            let isNext = file.Number == ValueFile.NumberOf(next)
            let offset = isNext ? ValueFile.OffsetOf(next) : 0
            where (isNext || !needed.Contains(file.Number)) && offset < file.WrittenBytes
            select (file, offset);
        Appender.Reuse = new ValueReuse(_disk, starts, BlockBytes);
    }

    /// <summary>Returns an appender that writes on the caller's thread, into files of its own.</summary>
    public ValueAppender CreateAppender(long erasedAtSlot)
    {
        var appender = new ValueAppender(this, isProvisional: true);
        appender.OnBufferFull = appender.Write;
        appender.SetErasure(erasedAtSlot);
        return appender;
    }

    /// <summary>Gives a value of a snapshot its location. Returns false if no file reaches that far.</summary>
    public bool TryAttach(LargeValue value, long location)
    {
        value.MoveTo(this, location);
        var number = ValueFile.NumberOf(location);
        _lastNumber = Math.Max(_lastNumber, number);
        return Find(location)?.WrittenBytes >= ValueFile.OffsetOf(location) + value.Length;
    }

    /// <summary>Gives a value its location. It counts as damaged if the file is missing or too short.</summary>
    /// <param name="value">The value.</param>
    /// <param name="location">Its location.</param>
    /// <param name="erasedAtSlot">The last erasure before the snapshot.</param>
    public void Attach(LargeValue value, long location, long erasedAtSlot)
    {
        if (TryAttach(value, location))
        {
            return;
        }

        var file = _files.GetOrAdd(ValueFile.NumberOf(location), number => new ValueFile(number, erasedAtSlot)
        {
            IsMissing = true,
            IsClosed = true,
        });

        // Report only the first missing value of a file (Grow makes the two sizes differ). Its repair checks all other
        // values of that file.
        if (file.Bytes == file.WrittenBytes)
        {
            OnDamaged(value, location);
        }

        Grow(file, Math.Max(0, ValueFile.OffsetOf(location) + value.Length - file.Bytes));
    }

    /// <inheritdoc/>
    public bool TryRead(long location, Span<byte> into)
    {
        var outcome = Read(Redirect(location), into, skipsCache: false);
        if (outcome.IsFreed && _isDisposed)
        {
            throw new KvException(KvErrorCode.Stopped);
        }

        return outcome.Error is null ? !outcome.IsFreed : throw new KvException(KvErrorCode.ValueDamaged);
    }

    /// <inheritdoc/>
    public bool TryReadCached(long location, Span<byte> into)
    {
        location = Redirect(location);
        var (file, offset) = (Find(location), ValueFile.OffsetOf(location));

        // A list of old values must not compete with the learner for the lock of the appender.
        var isRecent = offset >= file?.WrittenBytes - BufferBytes;
        return (isRecent && file?.Appender?.TryRead(file, offset, into) == true)
            || file?.Handle?.TryReadCached(offset, into) == true;
    }

    /// <inheritdoc/>
    public void ReadAhead(long location, int length) =>
        Find(location)?.Handle?.ReadAhead(ValueFile.OffsetOf(location), length);

    /// <summary>Reads a value for its repair.</summary>
    public ReadOutcome Examine(long location, Span<byte> into, bool skipsCache) =>
        IsFreed(location) ? new(IsFreed: true) : Read(Redirect(location), into, skipsCache);

    /// <summary>Reads a part of a file from the disk, with its damaged values and not their good copies.</summary>
    public ReadOutcome ReadStored(long location, Span<byte> into) => Read(location, into, skipsCache: true);

    /// <summary>Returns whether the file of a location is retired or deleted.</summary>
    public bool IsFreed(long location) => Find(location)?.IsRetired != false;

    /// <summary>Returns whether a file, or the file that it patches, has a value whose repair has failed.</summary>
    public bool AwaitsRepair(ValueFile file) =>
        Damaged.Any(value =>
            value.IsUnrepaired && Find(value.Location) is { } owner && (owner == file || owner.Patch?.File == file)
        );

    /// <summary>Returns whether the file of a location is retired, but not deleted yet.</summary>
    public bool IsRetired(long location) => Find(location)?.IsRetired == true;

    public bool IsRepaired(long location) => Redirect(location) != location;

    public string Describe(long location) =>
        $"the value at byte {ValueFile.OffsetOf(location)} of values/{Find(location)?.Name}";

    /// <summary>Sets <see cref="ValueFile.Damage"/>, and returns whether it is the file's first.</summary>
    public bool MarkDamaged(long location, string description)
    {
        var file = Find(location);
        var isFirst = file is { Damage: null };
        file?.Damage ??= description;
        return isFirst;
    }

    /// <summary>
    /// Appends the right bytes of a damaged value to the patch of its file, and redirects all reads of the location
    /// there. One thread at a time calls it.
    /// </summary>
    /// <remarks>
    /// Only garbage collection changes the location itself, when it empties the damaged file. So a repair can't race
    /// with a collection or a snapshot, it serves every version and table that shares the location, and an erasure
    /// deletes the copy together with the file. No snapshot refers to a patch, so it needs no fsync.
    /// </remarks>
    /// <exception cref="IOException">The disk is full, or has failed.</exception>
    public void Repair(long location, ReadOnlySpan<byte> bytes)
    {
        if (FindPatch(location) is not { File: var file } patch)
        {
            return;
        }

        // A disk that loses what it writes would otherwise be filled by repairs of the same value.
        var offset = file.Bytes;
        var written = new byte[bytes.Length];
        Write(file, offset, bytes);
        var outcome = Read(file.LocationOf(offset), written, skipsCache: false);
        if (!outcome.IsFreed && (outcome.Error is not null || !bytes.SequenceEqual(written)))
        {
            throw new IOException(outcome.Error ?? "the disk returns other bytes");
        }

        lock (_gate)
        {
            if (!file.IsRetired)
            {
                Grow(file, bytes.Length);
                patch.Offsets[ValueFile.OffsetOf(location)] = offset;
                Interlocked.Increment(ref _repairs);
            }
        }
    }

    /// <inheritdoc/>
    public void OnDamaged(LargeValue value, long location) =>
        Damaged.Add(new DamagedValue(location, value.Length, value.Hash));

    /// <inheritdoc/>
    public void OnWritten(long location, ReadOnlySpan<byte> bytes) => Damaged.Offer(location, bytes);

    /// <inheritdoc/>
    public bool TryAwaitRepair(LargeValue value) => AwaitRepair?.Invoke(value) == true;

    /// <inheritdoc/>
    public async ValueTask WaitForRepairAsync(LargeValue value, CancellationToken cancellation)
    {
        var location = value.Location;
        if (!await Damaged.WaitAsync(value).WaitAsync(cancellation).ConfigureAwait(false) && value.Location == location)
        {
            throw new KvException(KvErrorCode.ValueDamaged);
        }
    }

    /// <inheritdoc/>
    public bool TolerateDamage()
    {
        HasToleratedDamage |= IsRescuing;
        return IsRescuing;
    }

    /// <summary>
    /// Deletes the retired files that the snapshot does not need. A later call retries those that fail.
    /// </summary>
    /// <returns>The size of the deleted files, and the first error or null.</returns>
    public (long Bytes, string? Error) DeleteUnused(IReadOnlySet<int> needed)
    {
        var bytes = 0L;
        var error = Cleanup.ForEach(All.Where(file => file.IsRetired && !needed.Contains(file.Number)), file =>
        {
            Delete(file);
            bytes += file.Bytes;
        });
        return (bytes, error?.Message);
    }

    private void Delete(ValueFile file)
    {
        lock (_gate)
        {
            if (!_isDisposed && _files.ContainsKey(file.Number))
            {
                // The patch goes first, so that no copy of an erased value outlives its file.
                if (file.Patch is { } patch)
                {
                    patch.File.IsRetired = true;
                    Delete(patch.File);
                }

                if (!file.IsMissing)
                {
                    _disk.Delete(file.Name);
                }

                Forget(file);
            }
        }
    }

    /// <summary>Closes a file that has been deleted or moved away.</summary>
    public void Forget(ValueFile file)
    {
        if (_files.TryRemove(file.Number, out _))
        {
            Interlocked.Add(ref _bytes, -file.Bytes);
            file.Handle?.Dispose();
        }
    }

    public void Dispose()
    {
        // A disk that hangs must not prevent the stop.
        _isDisposed = true;
        if (_gate.TryEnter(MaxStopWait))
        {
            _gate.Exit();
        }

        foreach (var file in _files.Values)
        {
            file.Handle?.Dispose();
        }
    }

    // The methods of the appenders.

    public ValueFile Add(ValueAppender? appender, long erasedAtSlot)
    {
        var file = new ValueFile(Interlocked.Increment(ref _lastNumber), erasedAtSlot) { Appender = appender };
        _files[file.Number] = file;
        return file;
    }

    public void Grow(ValueFile file, long bytes)
    {
        file.Bytes += bytes;
        Interlocked.Add(ref _bytes, bytes);
    }

    /// <summary>Writes the next bytes of a file, unless its values have died and it has been deleted already.</summary>
    public void Write(ValueFile file, long offset, ReadOnlySpan<byte> bytes)
    {
        try
        {
            (file.Handle ?? Create(file))?.Write(offset, bytes);
            file.WrittenBytes = offset + bytes.Length;
        }
        catch (ObjectDisposedException e)
        {
            if (!file.IsRetired)
            {
                throw new IOException("the member has stopped", e);
            }
        }
    }

    public static void Flush(ValueFile file)
    {
        try
        {
            file.Handle?.Flush();
        }
        catch (ObjectDisposedException) when (file.IsRetired)
        {
            // The file was deleted meanwhile. No state refers to its values, so they need no fsync.
        }
    }

    /// <summary>Deletes files that no snapshot and no state refers to. A later garbage collection retries.</summary>
    public void Discard(IEnumerable<ValueFile> files) => Cleanup.ForEach(files, file =>
        {
            file.IsRetired = true;
            Delete(file);
        });

    public void FlushNames() => _disk.FlushNames();

    private IOpenFile? Create(ValueFile file)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return file.Handle = _files.ContainsKey(file.Number) ? _disk.Create(file.Name) : null;
        }
    }

    private ValuePatch? FindPatch(long location)
    {
        lock (_gate)
        {
            return Find(location) is { IsRetired: false } file
                ? file.Patch ??= new ValuePatch(Add(appender: null, file.ErasedAtSlot))
                : null;
        }
    }

    private long Redirect(long location) =>
        Find(location)?.Patch is { } patch && patch.Offsets.TryGetValue(ValueFile.OffsetOf(location), out var offset)
            ? patch.File.LocationOf(offset)
            : location;

    private ReadOutcome Read(long location, Span<byte> into, bool skipsCache)
    {
        var (file, offset) = (Find(location), ValueFile.OffsetOf(location));
        if (TryReadUnwritten(file, offset, into))
        {
            return default;
        }

        try
        {
            if (file?.Handle is not { } handle)
            {
                return file is { IsMissing: true } ? new(Error: "the file is missing") : new(IsFreed: true);
            }

            if (skipsCache)
            {
                handle.ReadUncached(offset, into);
            }
            else
            {
                handle.Read(offset, into);
            }

            return default;
        }
        catch (ObjectDisposedException)
        {
            return new(IsFreed: true);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A retired file may have been deleted a moment ago.
            var isLost = e is EndOfStreamException or FileNotFoundException or DirectoryNotFoundException;
            return file!.IsRetired ? new(IsFreed: true) : new(Error: e.Message, MayPass: !isLost);
        }
    }

    private static bool TryReadUnwritten(ValueFile? file, long offset, Span<byte> into) =>
        offset >= file?.WrittenBytes && file.Appender?.TryRead(file, offset, into) == true;

    private ValueFile? Find(long location) => _files.GetValueOrDefault(ValueFile.NumberOf(location));
}
