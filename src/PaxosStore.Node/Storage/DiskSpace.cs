namespace PaxosStore.Node.Storage;

/// <summary>Collects the facts of a <see cref="DiskBudget"/> from the disk and the actors. Thread-safe.</summary>
/// <param name="time">The clock.</param>
/// <param name="measure">Returns the size of the disk and its free space.</param>
/// <param name="measureOwn">Returns <see cref="DiskBudget.OwnBytes"/>.</param>
/// <param name="measureJournal">Returns the size of the journal's files.</param>
internal sealed class DiskSpace(
    TimeProvider time,
    Func<(long Total, long Free)> measure,
    Func<long> measureOwn,
    Func<long>? measureJournal = null
)
{
    // A measurement is also renewed when the journal has changed by this part of the free space.
    private const int UnmeasuredShare = 64;

    // The oldest file, the newest one and the spare are partly unused in any journal.
    private const int PartlyUsedFiles = 3;

    private static readonly TimeSpan CacheDuration = TimeSpan.FromMilliseconds(200);

    // A file system frees the blocks of a large file some time after its name has gone.
    private static readonly TimeSpan ReleaseTime = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private DiskBudget _budget = new(0, 0);
    private long? _measuredAt;
    private long _unmeasuredBytes;
    private bool _hasSkippedOwn;

    // Usable bytes are those that are free or the member's own.
    private (long Own, long Usable) _last;
    private (long Usable, long At) _beforeDeletion;

    public DiskSpace(DataDirectory directory, TimeProvider time)
        : this(
            time,
            () => Measure(directory.Path),
            () =>
                directory.Bytes
                + directory.HistoryBytes
                + directory.Values.Bytes
                - directory.Values.Appender.BacklogBytes,
            () => directory.JournalBytes
        ) { }

    /// <summary>Gets the budget, from a recent measurement.</summary>
    public DiskBudget Budget
    {
        get
        {
            lock (_gate)
            {
                return GetRecent();
            }
        }
    }

    /// <summary>Measures the disk, and returns the budget.</summary>
    public DiskBudget Measure()
    {
        lock (_gate)
        {
            _measuredAt = null;
            return GetRecent();
        }
    }

    /// <summary>Records the size of the journal and of its pinned part, and returns the budget.</summary>
    public DiskBudget RecordJournal(long bytes, long pinnedBytes)
    {
        lock (_gate)
        {
            _unmeasuredBytes += Math.Abs(bytes - _budget.JournalBytes);
            _measuredAt = _unmeasuredBytes <= _budget.FreeBytes / UnmeasuredShare ? _measuredAt : null;
            _budget = _budget with { JournalBytes = bytes, PinnedBytes = pinnedBytes };
            return GetRecent();
        }
    }

    /// <summary>Records the sizes of the state and of the value files, and the quota. Returns the budget.</summary>
    public DiskBudget RecordState(long bytes, long quotaBytes, long largeBytes = 0, long valueBytes = 0)
    {
        lock (_gate)
        {
            _budget = _budget with
            {
                StateBytes = bytes,
                QuotaBytes = quotaBytes,
                LargeBytes = largeBytes,
                ValueBytes = valueBytes,
            };

            // The state may have outgrown a measurement that left out the member's own files.
            _measuredAt = _hasSkippedOwn && _budget.ShortBytes > 0 ? null : _measuredAt;
            return GetRecent();
        }
    }

    /// <summary>Records the outcome of a snapshot.</summary>
    public void RecordSnapshot(bool hasFailed)
    {
        lock (_gate)
        {
            _measuredAt = null;
            _budget = _budget with { IsSnapshotFailing = hasFailed };
        }
    }

    private static (long Total, long Free) Measure(string directory)
    {
        var drive = new DriveInfo(directory);
        return (drive.TotalSize, drive.AvailableFreeSpace);
    }

    private static long? TryMeasure(Func<long>? measureFiles)
    {
        try
        {
            return measureFiles?.Invoke();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A lack of file descriptors must not stop the acceptor, so the last measurement stands.
            return null;
        }
    }

    private DiskBudget GetRecent()
    {
        if (_measuredAt is not { } at || time.GetElapsedTime(at) >= CacheDuration)
        {
            var (total, free) = measure();
            _budget = _budget with { TotalBytes = total, FreeBytes = free, OwnBytes = 0 };
            MeasureOwn();
            MeasureWaste();
            _measuredAt = time.GetTimestamp();
            _unmeasuredBytes = 0;
        }

        return _budget;
    }

    /// <summary>The member's own files matter only on a disk that would be short without them.</summary>
    private void MeasureOwn()
    {
        var free = _budget.FreeBytes;
        _hasSkippedOwn = _budget.ShortBytes <= 0;
        if (_hasSkippedOwn)
        {
            _last = (0, free);
            return;
        }

        // A file that is created or deleted meanwhile must not make the disk seem smaller than it is.
        var own = TryMeasure(measureOwn) ?? Math.Max(0, _last.Usable - free);
        var freeAfter = measure().Free;
        var usable = own + Math.Max(free, freeAfter);
        var promised = time.GetElapsedTime(_beforeDeletion.At) < ReleaseTime ? _beforeDeletion.Usable : 0;
        if (own < _last.Own && _last.Usable > promised)
        {
            promised = _last.Usable;
            _beforeDeletion = (promised, time.GetTimestamp());
        }

        _last = (own, usable);
        _budget = _budget with { FreeBytes = freeAfter, OwnBytes = Math.Max(usable, promised) - freeAfter };
    }

    /// <summary>Waste can double the size of a journal, so it matters only in a long one.</summary>
    private void MeasureWaste()
    {
        var files = _budget.JournalBytes > _budget.MaxJournalBytes / 2 ? TryMeasure(measureJournal) : 0;
        var wasted = files - _budget.JournalBytes - (PartlyUsedFiles * _budget.SegmentBytes);
        _budget = _budget with { WastedBytes = Math.Max(0, wasted ?? _budget.WastedBytes) };
    }
}
