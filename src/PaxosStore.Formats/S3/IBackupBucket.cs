namespace PaxosStore.Formats.S3;

/// <summary>An object whose name claims that it is a backup.</summary>
/// <param name="Address">The object.</param>
/// <param name="Time">When its state was current.</param>
/// <param name="Bytes">Its size.</param>
public readonly record struct BucketBackup(BucketAddress Address, DateTimeOffset Time, long Bytes)
{
    /// <summary>Gets when the bucket received it, by the bucket's clock.</summary>
    public DateTimeOffset Stored { get; init; } = Time;

    /// <summary>Gets its name, which the caller must verify.</summary>
    public BackupName Name { get; init; }
}

/// <summary>Creates the client for the server of an address.</summary>
public delegate IBackupBucket BackupBucketFactory(BucketAddress server);

/// <summary>
/// Lists and transfers backups, which are objects with a <see cref="BackupName"/>. Every failure is an
/// <see cref="IOException"/> whose message has the next step, and no credentials.
/// </summary>
public interface IBackupBucket : IDisposable
{
    /// <summary>Lists the backups in a folder and below it, newest first.</summary>
    Task<List<BucketBackup>> ListAsync(BucketAddress folder, CancellationToken cancellation);

    /// <summary>Uploads a file in parts. The object exists only after the server has all of them.</summary>
    Task UploadAsync(BucketAddress target, Stream file, CancellationToken cancellation);

    /// <summary>Deletes an object. Returns false if the credentials may not.</summary>
    Task<bool> TryDeleteAsync(BucketAddress target, CancellationToken cancellation);
}
