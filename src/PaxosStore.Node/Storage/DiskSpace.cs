namespace PaxosStore.Node.Storage;

/// <summary>
/// Tracks the free disk space with a short-lived cache, so that the member stops writing before a write can fail.
/// </summary>
internal sealed class DiskSpace(TimeProvider time, Func<long> available)
{
    /// <summary>Bytes that the member never fills, so that the operator has room to work.</summary>
    public const long Reserve = 8 << 20;

    private const long MinJournalBytes = 64 << 20;

    private static readonly TimeSpan CacheDuration = TimeSpan.FromMilliseconds(200);

    private readonly Lock _gate = new();
    private long _available;
    private long? _checkedAt;

    public DiskSpace(string directory, TimeProvider time)
        : this(time, () => new DriveInfo(directory).AvailableFreeSpace) { }

    /// <summary>
    /// Returns the largest quota that a disk can hold. The member needs room for two snapshots, their logs and the next
    /// snapshot. Without that room it cannot truncate its log.
    /// </summary>
    public static long MaxQuota(long diskBytes) => Math.Max((diskBytes - MinJournalBytes) / 6, diskBytes / 16);

    /// <summary>Whether that many bytes fit without touching the reserve.</summary>
    public bool HasRoom(long bytes)
    {
        lock (_gate)
        {
            // The reserve absorbs the error of a cached value, but only for writes that are smaller than it.
            if (bytes > Reserve || _checkedAt is not { } at || time.GetElapsedTime(at) >= CacheDuration)
            {
                _available = available();
                _checkedAt = time.GetTimestamp();
            }

            return _available - Reserve >= bytes;
        }
    }
}
