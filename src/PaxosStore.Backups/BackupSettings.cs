using PaxosStore.Formats.Age;
using PaxosStore.Formats.S3;
using PaxosStore.Platform.Options;

namespace PaxosStore.Backups;

/// <summary>The schedule of a member's backups.</summary>
/// <param name="Directory">The full path of the directory that receives the backups.</param>
/// <param name="Interval">The time between two backups.</param>
/// <param name="Keep">The number of newest backups that stay in the directory, and in the bucket; at least 1.</param>
public sealed record BackupSettings(string Directory, TimeSpan Interval, int Keep)
{
    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromMinutes(1);

    /// <summary>Gets the keys to which backups are encrypted. Without one they are unencrypted.</summary>
    public IReadOnlyList<AgeRecipient> Recipients { get; init; } = [];

    /// <summary>Gets the folder to which backups are uploaded, or null. It needs <see cref="Recipients"/>.</summary>
    public BucketAddress? Bucket { get; private init; }

    /// <summary>Gets which older backups stay in the bucket.</summary>
    public BackupRetention Retention { get; init; }

    /// <summary>Gets the keys that sign the encrypted backups, one for each recipient.</summary>
    internal IReadOnlyList<BackupSigningKey> SigningKeys { get; private init; } = [];

    /// <summary>Gets the source of clients for <see cref="Bucket"/>. It is set whenever the bucket is.</summary>
    internal BackupBucketFactory? Buckets { get; private init; }

    internal TimeSpan RetryDelay => Interval < MaxRetryDelay ? Interval : MaxRetryDelay;

    /// <summary>Returns the schedule, or null if the options have none.</summary>
    /// <param name="values">The options.</param>
    /// <param name="buckets">Null if the program has no client for S3.</param>
    /// <exception cref="MemberStartupException">The options are invalid.</exception>
    public static BackupSettings? Read(OptionValues values, BackupBucketFactory? buckets)
    {
        if (values.Get<string>("backup-dir") is not { Length: > 0 } directory)
        {
            string[] dependent = ["backup-interval", "backup-keep", "backup-recipients", "backup-bucket"];
            return Array.Find(dependent, values.Has) is { } name
                ? throw new MemberStartupException($"{name} needs a directory: set {values.Names.Of("backup-dir")}")
                : null;
        }

        var settings = new BackupSettings(
            Path.GetFullPath(directory),
            values.Get<TimeSpan>("backup-interval"),
            values.Get<int>("backup-keep")
        )
        {
            Recipients = [.. (values.Get<string[]>("backup-recipients") ?? []).Select(ParseRecipient)],
            Bucket = values.Get<string>("backup-bucket") is { Length: > 0 } bucket ? ParseBucket(bucket) : null,
            Buckets = buckets,
            Retention = new BackupRetention(
                values.Get<int>("backup-keep-hourly"),
                values.Get<int>("backup-keep-daily"),
                values.Get<int>("backup-keep-weekly")
            ),
        };
        return settings switch
        {
            { Bucket: not null, Recipients: [] } => throw new MemberStartupException(
                "backup-bucket needs a key, because a backup holds all secrets: create one with 'paxosctl snapshot "
                    + $"keygen backup.key', and set {values.Names.Of("backup-recipients")}"
            ),
            { Bucket: not null, Buckets: null } => throw new MemberStartupException(
                "backup-bucket needs a client for S3: add the package PaxosStore.S3, and call "
                    + "services.AddPaxosStoreS3()"
            ),
            { Recipients: not [] } => settings with
            {
                SigningKeys = ReadSigningKeys(values.Get<string>("backup-signing-key-file"), settings.Recipients),
            },
            _ => settings,
        };
    }

    /// <summary>A recipient without a signing key would learn only at a restore that it can verify no backup.</summary>
    private static List<BackupSigningKey> ReadSigningKeys(string? file, IReadOnlyList<AgeRecipient> recipients)
    {
        const string Advice =
            "run 'paxosctl snapshot signing-key' on the private key, and name the result in the option "
            + "backup-signing-key-file";
        try
        {
            var keys = string.IsNullOrEmpty(file) ? [] : BackupSigningKey.ParseFile(TextFile.Read(file));
            return
            [
                .. recipients.Select(recipient =>
                    keys.FirstOrDefault(key => key.BelongsTo(recipient))
                    ?? throw new MemberStartupException(
                        $"backup-recipients needs the signing key of {recipient}: {Advice}"
                    )
                ),
            ];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or FormatException)
        {
            throw new MemberStartupException($"backup-signing-key-file can't be used ({e.Message}): {Advice}");
        }
    }

    // The error messages omit the invalid text, because an operator may have pasted a private key by mistake.
    private static AgeRecipient ParseRecipient(string text) =>
        AgeRecipient.TryParse(text)
        ?? throw new MemberStartupException(
            "backup-recipients is invalid: expected public keys that begin with age1, as 'paxosctl snapshot keygen' "
                + "and age-keygen print them"
        );

    private static BucketAddress ParseBucket(string text) =>
        BucketAddress.TryParse(text)
        ?? throw new MemberStartupException($"backup-bucket is invalid: expected {BucketAddress.Expected}");
}
