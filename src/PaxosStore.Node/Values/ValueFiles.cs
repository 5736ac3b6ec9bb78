using System.Collections.Concurrent;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Values;

/// <summary>
/// The files that hold a member's large values. The journal is the only flush of a write: a replay appends the values
/// after the last snapshot again. It is thread-safe, and has no thread. See <c>docs/reference/storage.md</c>.
/// </summary>
internal sealed class ValueFiles : IValueSource, IDisposable
{
    private static readonly TimeSpan MaxStopWait = TimeSpan.FromSeconds(1);

    private readonly IValueDisk _disk;
    private readonly ConcurrentDictionary<int, ValueFile> _files = new();
    private readonly ConcurrentDictionary<int, ValueFile> _damaged = new();

    // It orders the creation of a file against its deletion, and against the end of all files.
    private readonly Lock _gate = new();
    private int _lastNumber;
    private long _bytes;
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

    /// <summary>
    /// Whether a rescue loads and replays the state. A missing file then counts as damaged values and not as a damaged
    /// snapshot, and a command goes on with damaged bytes.
    /// </summary>
    public bool IsRescuing { get; set; }

    /// <summary>Whether a command of a rescue has used damaged bytes.</summary>
    public bool HasToleratedDamage { get; private set; }

    /// <summary>Runs on the reader's thread when a file turns out to be damaged.</summary>
    public Action<string>? Damaged { get; set; }

    /// <summary>The size of all files, with the bytes that wait for the disk.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The number of values that got a new location by a repair, since the start.</summary>
    public long Repairs { get; private set; }

    /// <summary>Describes the damage of a file that is not retired yet; or null.</summary>
    public string? Damage => _damaged.Select(pair => pair.Value).FirstOrDefault(file => !file.IsRetired)?.Damage;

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
        return IsRescuing || Find(location)?.Bytes >= ValueFile.OffsetOf(location) + value.Length;
    }

    /// <inheritdoc/>
    public bool TryRead(long location, Span<byte> into, IReadBudget? budget)
    {
        if (Find(location) is not { } file)
        {
            return IsRescuing ? throw new KvException(KvErrorCode.ValueDamaged) : NotFound();
        }

        var offset = ValueFile.OffsetOf(location);
        if (offset >= file.WrittenBytes && file.Appender?.TryRead(file, offset, into) == true)
        {
            return true;
        }

        try
        {
            if (file.Handle is not { } handle)
            {
                return NotFound();
            }

            Read(handle, offset, into, budget);
            return true;
        }
        catch (ObjectDisposedException)
        {
            return NotFound();
        }
        catch (IOException e)
        {
            OnDamaged(location, $"can't be read ({e.Message})");
            throw new KvException(KvErrorCode.ValueDamaged);
        }
    }

    /// <inheritdoc/>
    public void OnDamaged(long location) => OnDamaged(location, "fails its checksum");

    /// <inheritdoc/>
    public bool TolerateDamage()
    {
        HasToleratedDamage |= IsRescuing;
        return IsRescuing;
    }

    /// <summary>Returns the retired files, except those that the kept snapshots need.</summary>
    public List<ValueFile> FindUnused(IReadOnlySet<int> kept) =>
        [.. All.Where(file => file.IsRetired && !kept.Contains(file.Number))];

    /// <summary>Returns whether one of some files is retired.</summary>
    public bool HasRetired(IEnumerable<int> numbers) =>
        numbers.Any(number => _files.GetValueOrDefault(number)?.IsRetired == true);

    /// <summary>Deletes an unused file. If that fails, <see cref="FindUnused"/> returns it again.</summary>
    public void Delete(ValueFile file)
    {
        lock (_gate)
        {
            if (!_isDisposed && _files.ContainsKey(file.Number))
            {
                _disk.Delete(file.Name);
                Forget(file);
            }
        }
    }

    /// <summary>Closes a file that has been deleted or moved away.</summary>
    public void Forget(ValueFile file)
    {
        if (_files.TryRemove(file.Number, out _))
        {
            _damaged.TryRemove(file.Number, out _);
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

    public ValueFile Add(ValueAppender appender, long erasedAtSlot)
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
            // Nothing refers to a deleted file.
        }
    }

    public void FlushNames() => _disk.FlushNames();

    private IOpenFile? Create(ValueFile file)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return file.Handle = _files.ContainsKey(file.Number) ? _disk.Create(file.Name) : null;
        }
    }

    private static void Read(IOpenFile file, long offset, Span<byte> into, IReadBudget? budget)
    {
        var isRead = budget is null ? null : file.TryReadCached(offset, into);
        if (isRead == false)
        {
            budget!.Charge(0, IReadBudget.DiskAccessBytes);
        }

        if (isRead != true)
        {
            file.Read(offset, into);
        }
    }

    private ValueFile? Find(long location) => _files.GetValueOrDefault(ValueFile.NumberOf(location));

    private bool NotFound() => _isDisposed ? throw new KvException(KvErrorCode.Stopped) : false;

    private void OnDamaged(long location, string what)
    {
        if (Find(location) is { Damage: null } file)
        {
            file.Damage = $"the value at byte {ValueFile.OffsetOf(location)} of values/{file.Name} {what}";
            _damaged[file.Number] = file;
            Damaged?.Invoke(file.Damage);
        }
    }
}
