using System.Globalization;
using System.Security.Cryptography;
using PaxosStore.Formats.Age;
using PaxosStore.Formats.Etcd;
using PaxosStore.Formats.S3;
using PaxosStore.Kv;

namespace PaxosStore.Backups;

/// <summary>A backup, the time at which its state was current, and the revision of that state.</summary>
internal readonly record struct BackupFile(string Path, DateTimeOffset Time, long Revision);

/// <summary>Writes, verifies and deletes one member's files in a directory that others may share.</summary>
/// <remarks>
/// File names contain the random ID of the data directory. A member that starts again without its
/// data therefore never replaces the backups of that data with empty ones.
/// </remarks>
internal sealed class BackupDirectory(string path, string memberName, ulong directoryId, Func<long> availableBytes)
{
    private const string TimeFormat = "yyyyMMdd'T'HHmmss'Z'";
    private const string Partial = ".part";
    private const string Encrypted = ".age";

    // A large flush would delay the journal's flushes if both share a disk.
    private const long FlushBytes = 4 << 20;

    private const string AnyDirectorySuffix = "-????????????????.snapshot";

    private readonly string _prefix = GetPrefix(memberName);
    private readonly string _suffix = $"-{directoryId:x16}.snapshot";

    /// <summary>Gets the keys that sign new backups, and to whose recipients those are encrypted.</summary>
    public IReadOnlyList<BackupSigningKey> Keys { get; init; } = [];

    /// <summary>Lists this member's backups, newest first.</summary>
    public List<BackupFile> List() => Find("");

    /// <summary>Returns the newest backup of a member from any of its data directories, or null.</summary>
    public static string? FindNewest(string path, string memberName) =>
        Find(path, GetPrefix(memberName), AnyDirectorySuffix, ending: "").Select(file => file.Path).FirstOrDefault();

    /// <summary>Writes a backup. The file gets its final name only when it is durable and verified.</summary>
    /// <exception cref="IOException">The disk is full or failed.</exception>
    /// <exception cref="FormatException">The written file is unreadable.</exception>
    public BackupFile Write(IStoreBackup backup, long revision, DateTimeOffset time, CancellationToken cancellation)
    {
        Durable.CreateDirectory(path);
        DeletePartialFiles();
        RequireFreeSpace(backup.Length);
        var stamp = time.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture);
        var name = $"{_prefix}{stamp}-r{revision}{_suffix}";
        var encryption = Keys.Count > 0 ? BackupSignature.CreateWriter(Keys, time) : null;
        var target = Path.Combine(path, encryption is null ? name : name + Encrypted);
        try
        {
            Copy(encryption?.Encrypt(backup.Chunks()) ?? backup.Chunks(), target + Partial, cancellation);
            Verify(target + Partial, encryption, cancellation);
            Durable.Rename(target + Partial, target);
            return new BackupFile(target, time, revision);
        }
        finally
        {
            File.Delete(target + Partial);
        }
    }

    /// <summary>Deletes the oldest backups. The latest always stays.</summary>
    /// <remarks>
    /// A backup with a later date than the latest was written before the clock was set back. Such backups are deleted
    /// first. Otherwise they would take the places of the current ones until their date has come.
    /// </remarks>
    public void Prune(BackupFile latest, int keep)
    {
        var old = List()
            .Where(file => file.Path != latest.Path)
            .OrderBy(file => file.Time > latest.Time)
            .Skip(keep - 1);
        if (Cleanup.ForEach(old, file => File.Delete(file.Path)) is { } error)
        {
            throw new IOException(error.Message, error);
        }
    }

    /// <summary>Checks a backup of an earlier run, unless it is encrypted: the member has no key for that.</summary>
    /// <exception cref="FormatException">The file is damaged.</exception>
    public static void Verify(string file, CancellationToken cancellation)
    {
        if (!IsEncrypted(file))
        {
            Verify(file, encryption: null, cancellation);
        }
    }

    public static bool IsEncrypted(string file) => file.EndsWith(Encrypted, StringComparison.Ordinal);

    /// <summary>Checks a backup's hash and decodes all its records.</summary>
    private static void Verify(string file, AgeWriter? encryption, CancellationToken cancellation)
    {
        using var stream = new FileStream(file, FileMode.Open, FileAccess.Read, FileShare.Read, bufferSize: 0);
        using var content = encryption?.Reopen(ReadAt, stream.Length);
        ReadAt read = content is null ? ReadAt : content.ReadAt;
        var length = content?.Length ?? stream.Length;
        KvBackupReader.CheckHash(read, length);
        new KvBackupReader(read, length - SHA256.HashSizeInBytes).Verify();

        void ReadAt(long offset, Span<byte> into)
        {
            cancellation.ThrowIfCancellationRequested();
            stream.Position = offset;
            stream.ReadExactly(into);
        }
    }

    private static void Copy(IEnumerable<ReadOnlyMemory<byte>> chunks, string target, CancellationToken cancellation)
    {
        using var file = Durable.Create(target);
        var flushed = 0L;
        foreach (var chunk in chunks)
        {
            cancellation.ThrowIfCancellationRequested();
            file.Write(chunk.Span);
            if (file.Position - flushed >= FlushBytes)
            {
                Durable.Flush(file);
                flushed = file.Position;
            }
        }

        Durable.Flush(file);
    }

    private void RequireFreeSpace(long needed)
    {
        var available = availableBytes();
        if (available < needed)
        {
            throw new IOException(
                $"the disk has {available} bytes free beyond the member's reserve, but the backup needs {needed}: "
                    + "free space, or delete old backups and lower the option backup-keep"
            );
        }
    }

    private void DeletePartialFiles()
    {
        foreach (var file in Find(Partial))
        {
            File.Delete(file.Path);
        }
    }

    private static string GetPrefix(string memberName) => $"{Uri.EscapeDataString(memberName)}-";

    private List<BackupFile> Find(string ending) => Find(path, _prefix, _suffix, ending);

    private static List<BackupFile> Find(string path, string prefix, string suffix, string ending) =>
        [
            .. FindBySuffix(path, prefix, suffix + ending)
                .Concat(FindBySuffix(path, prefix, suffix + Encrypted + ending))
                .OrderByDescending(file => (file.Time, file.Revision)),
        ];

    private static List<BackupFile> FindBySuffix(string path, string prefix, string suffix)
    {
        var found = new List<BackupFile>();
        foreach (var file in Directory.Exists(path) ? Directory.GetFiles(path, $"{prefix}*{suffix}") : [])
        {
            if (
                Path.GetFileName(file)[prefix.Length..^suffix.Length].Split("-r") is [var text, var number]
                && long.TryParse(number, CultureInfo.InvariantCulture, out var revision)
                && DateTimeOffset.TryParseExact(
                    text,
                    TimeFormat,
                    CultureInfo.InvariantCulture,
                    DateTimeStyles.AssumeUniversal,
                    out var time
                )
            )
            {
                found.Add(new BackupFile(file, time, revision));
            }
        }

        return found;
    }
}
