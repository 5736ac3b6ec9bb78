using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Storage;

/// <summary>Collects the facts of a member's <see cref="DiskBudget"/> from the disk and the actors. Thread-safe.</summary>
/// <param name="time">The clock.</param>
/// <param name="measure">Returns the size of the disk and its free space.</param>
/// <param name="measureOwn">Returns <see cref="DiskBudget.OwnBytes"/>.</param>
internal sealed class DiskSpace(TimeProvider time, Func<(long Total, long Free)> measure, Func<long> measureOwn)
{
    // A measurement is also renewed after so many written bytes, which the reserve absorbs.
    private const long MaxUnmeasuredBytes = 256 << 10;

    private static readonly TimeSpan CacheDuration = TimeSpan.FromMilliseconds(200);

    private readonly Lock _gate = new();
    private DiskBudget _budget = new(0, 0);
    private long? _measuredAt;
    private long _unmeasuredBytes;

    public DiskSpace(DataDirectory directory, TimeProvider time)
        : this(time, () => Measure(directory.Path), () => directory.Bytes + directory.HistoryBytes) { }

    /// <summary>Gets the budget, from a recent measurement.</summary>
    public DiskBudget Budget
    {
        get
        {
            lock (_gate)
            {
                if (_measuredAt is not { } at || time.GetElapsedTime(at) >= CacheDuration)
                {
                    Renew();
                }

                return _budget;
            }
        }
    }

    /// <summary>Measures the disk, and returns the budget.</summary>
    public DiskBudget Measure()
    {
        lock (_gate)
        {
            Renew();
            return _budget;
        }
    }

    /// <summary>Records the size of the journal.</summary>
    public void RecordJournal(long bytes)
    {
        lock (_gate)
        {
            _unmeasuredBytes += Math.Abs(bytes - _budget.JournalBytes);
            _measuredAt = _unmeasuredBytes < MaxUnmeasuredBytes ? _measuredAt : null;
            _budget = _budget with { JournalBytes = bytes };
        }
    }

    /// <summary>Records the size and the quota of the state.</summary>
    public void RecordState(KvView view)
    {
        lock (_gate)
        {
            _budget = _budget with { StateBytes = view.SnapshotBytes, QuotaBytes = view.Cluster.Settings.QuotaBytes };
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

    private void Renew()
    {
        var (total, free) = measure();
        var budget = _budget with { TotalBytes = total, FreeBytes = free, OwnBytes = 0 };

        // The member's own files matter only on a disk that would be short without them. A file that is created or
        // deleted meanwhile must not make the disk seem smaller than it is.
        if (budget.ShortBytes > 0)
        {
            var own = MeasureOwn();
            var freeAfter = measure().Free;
            budget = budget with { FreeBytes = freeAfter, OwnBytes = own + Math.Max(0, free - freeAfter) };
        }

        _budget = budget;
        _measuredAt = time.GetTimestamp();
        _unmeasuredBytes = 0;
    }

    private long MeasureOwn()
    {
        try
        {
            return measureOwn();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A lack of file descriptors must not stop the acceptor, so the last measurement stands.
            return _budget.OwnBytes;
        }
    }
}
