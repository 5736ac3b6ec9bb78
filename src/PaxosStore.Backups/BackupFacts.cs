using System.Diagnostics;

namespace PaxosStore.Backups;

/// <summary>The requests for backups, and the results. All times are those of <see cref="Now"/>.</summary>
internal sealed record BackupFacts
{
    /// <summary>Gets the monotonic time, because a step of the wall clock must not move the schedule.</summary>
    public static TimeSpan Now => Stopwatch.GetElapsedTime(0);

    /// <summary>When the newest verified backup began, or null if there is none.</summary>
    public TimeSpan? LastBackupAt { get; init; }

    /// <inheritdoc cref="BackupStatus.Revision"/>
    public long BackupRevision { get; init; }

    /// <inheritdoc cref="BackupStatus.Error"/>
    public string? BackupError { get; init; }

    /// <summary>When an administrator last asked for a backup. An earlier one does not suffice.</summary>
    public TimeSpan? BackupRequestedAt { get; init; }

    /// <summary>The newest backup that this member has seen in the bucket, and when it began; or null.</summary>
    public (TimeSpan At, long Revision, string Folder)? LastUpload { get; init; }

    /// <summary>When the last backup that this process has uploaded began, or null.</summary>
    public TimeSpan? OwnUploadAt { get; init; }

    /// <inheritdoc cref="BucketStatus.Error"/>
    public string? UploadError { get; init; }

    /// <summary>Asks for a backup. Earlier errors are cleared, so that the caller sees the result of its own.</summary>
    public BackupFacts WithBackupRequest() =>
        this with
        {
            BackupRequestedAt = Now,
            BackupError = null,
            UploadError = null,
        };

    /// <summary>Returns whether a request is still open after a backup that began at this time, if any.</summary>
    public bool IsBackupRequestedAfter(TimeSpan? startedAt) => BackupRequestedAt > (startedAt ?? TimeSpan.MinValue);
}
