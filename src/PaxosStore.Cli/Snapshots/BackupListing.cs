using System.Globalization;
using System.Text.RegularExpressions;
using PaxosStore.Formats.Age;
using PaxosStore.Formats.S3;
using PaxosStore.S3;

namespace PaxosStore.Cli.Snapshots;

/// <summary>A backup in a directory or a bucket.</summary>
/// <param name="Time">When its state was current, in UTC.</param>
/// <param name="Size">Its size in bytes.</param>
/// <param name="Address">Its path or address.</param>
/// <param name="Series">Its folder in the bucket, or the ID of the data directory; empty if it has neither.</param>
internal sealed record ListedBackup(DateTime Time, long Size, string Address, string Series)
{
    /// <summary>Gets when the bucket received it, in UTC; null for a file.</summary>
    public DateTime? Stored { get; init; }

    /// <summary>Gets the revision that its name states, or null.</summary>
    public long? Revision { get; init; }
}

/// <summary>Finds the backups in a directory or a bucket.</summary>
internal static partial class BackupListing
{
    /// <summary>
    /// Returns the backups, newest first. With keys, it omits a bucket's objects that lack a MAC. It also omits the
    /// addresses in <paramref name="forged"/>.
    /// </summary>
    internal static async Task<List<ListedBackup>> ListAsync(
        CommandContext context,
        string location,
        IReadOnlyList<AgeIdentity> identities,
        params IReadOnlyCollection<string> forged
    )
    {
        if (!BucketAddress.HasScheme(location))
        {
            return Directory.Exists(location)
                ? ListDirectory(location)
                : throw new CtlException($"{location} is no directory");
        }

        var folder = ParseAddress(location);
        using var bucket = new BackupBucket(folder);
        var found = await bucket.ListAsync(folder, context.Cancellation);

        // The chosen address is parsed again. A key with "?endpoint=" would send the download to another server.
        found.RemoveAll(one => BucketAddress.TryParse($"{one.Address}")?.Path != one.Address.Path);
        found.RemoveAll(one => forged.Contains($"{one.Address}"));
        if (identities.Count == 0)
        {
            context.Output.Warn("note: without --identity, nothing shows that the cluster has made these objects");
        }
        else if (
            found.RemoveAll(one => !one.Name.IsSigned(one.Address.GetFolder(), one.Bytes, identities))
            is > 0
                and var count
        )
        {
            context.Output.Warn($"warning: ignoring {Units.Count(count, "object")} that no cluster with this key made");
        }

        // Only the first object with a digest counts: a later one can imitate its name, but lack its content.
        var originals = found.OrderBy(one => one.Stored).DistinctBy(one => one.Name.Digest).ToHashSet();
        return found
            .FindAll(originals.Contains)
            .ConvertAll(backup => new ListedBackup(
                backup.Time.UtcDateTime,
                backup.Bytes,
                $"{backup.Address}",
                backup.Address.GetFolder().Name
            )
            {
                Stored = backup.Stored.UtcDateTime,
                Revision = backup.Name.Revision,
            });
    }

    /// <exception cref="UsageException">The address is invalid.</exception>
    internal static BucketAddress ParseAddress(string text) =>
        BucketAddress.TryParse(text)
        ?? throw new UsageException($"the address of the bucket is invalid; expected {BucketAddress.Expected}");

    private static List<ListedBackup> ListDirectory(string path) =>
        [
            .. from extension in (string[])[".snapshot", BackupName.Extension]
            from file in new DirectoryInfo(path).EnumerateFiles($"*{extension}")
            let name = NameRegex().Match(file.Name).Groups
            let backup = new ListedBackup(
                GetTime(file, name["time"].Value),
                file.Length,
                file.FullName,
                name["id"].Value
            )
            {
                Revision = long.TryParse(name["revision"].Value, out var revision) ? revision : null,
            }
            orderby backup.Time descending, backup.Revision descending
            select backup,
        ];

    // A copy loses its modification time, so the time in a scheduled backup's name takes precedence.
    private static DateTime GetTime(FileInfo file, string stamp) =>
        DateTimeOffset.TryParseExact(
            stamp,
            "yyyyMMdd'T'HHmmss'Z'",
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal,
            out var time
        )
            ? time.UtcDateTime
            : file.LastWriteTimeUtc;

    [GeneratedRegex(@"(?<time>\d{8}T\d{6}Z)(-r(?<revision>\d+))?(-(?<id>\w+))?\.snapshot")]
    private static partial Regex NameRegex();
}
