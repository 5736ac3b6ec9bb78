using System.Globalization;
using System.Security.Cryptography;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv;

namespace PaxosStore.Node.Maintenance;

/// <summary>A backup and the time at which its state was current.</summary>
internal readonly record struct BackupFile(string Path, DateTimeOffset Time);

/// <summary>Writes, verifies and deletes one member's files in a directory that others may share.</summary>
/// <remarks>
/// File names contain the random ID of the data directory. A member that starts again without its
/// data therefore never replaces the backups of that data with empty ones.
/// </remarks>
internal sealed class BackupDirectory(string path, string memberName, ulong directoryId, Func<long> availableBytes)
{
    private const string TimeFormat = "yyyyMMdd'T'HHmmss'Z'";
    private const string Partial = ".part";
    private const long JournalRoomBytes = 64 << 20;

    // A large flush would delay the journal's flushes if both share a disk.
    private const long FlushBytes = 4 << 20;

    private readonly string _prefix = $"{Uri.EscapeDataString(memberName)}-";
    private readonly string _suffix = $"-{directoryId:x16}.snapshot";

    /// <summary>Lists this member's backups, newest first.</summary>
    public List<BackupFile> List() => Find(_suffix);

    /// <summary>Writes a backup. The file gets its final name only when it is durable and verified.</summary>
    /// <exception cref="IOException">The disk is full or failed.</exception>
    /// <exception cref="FormatException">The written file is unreadable.</exception>
    public BackupFile Write(IStoreBackup backup, DateTimeOffset time, CancellationToken cancellation)
    {
        Durable.CreateDirectory(path);
        DeletePartialFiles();
        RequireRoom(backup.Length);
        var name = _prefix + time.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture) + _suffix;
        var target = Path.Combine(path, name);
        try
        {
            Copy(backup, target + Partial, cancellation);
            Verify(target + Partial, cancellation);
            Durable.Rename(target + Partial, target);
            return new BackupFile(target, time);
        }
        finally
        {
            File.Delete(target + Partial);
        }
    }

    /// <summary>
    /// Deletes the oldest backups. The latest always stays, even if the clock went back and others seem newer.
    /// </summary>
    public void Prune(BackupFile latest, int keep)
    {
        foreach (var file in List().Where(file => file.Path != latest.Path).Skip(keep - 1))
        {
            File.Delete(file.Path);
        }
    }

    /// <summary>Checks a backup's hash and decodes all its records.</summary>
    /// <exception cref="FormatException">The file is damaged.</exception>
    public static void Verify(string file, CancellationToken cancellation)
    {
        using var stream = new FileStream(file, FileMode.Open, FileAccess.Read, FileShare.Read, bufferSize: 0);
        KvBackupReader.CheckHash(ReadAt, stream.Length);
        new KvBackupReader(ReadAt, stream.Length - SHA256.HashSizeInBytes).Verify();

        void ReadAt(long offset, Span<byte> into)
        {
            cancellation.ThrowIfCancellationRequested();
            stream.Position = offset;
            stream.ReadExactly(into);
        }
    }

    private static void Copy(IStoreBackup backup, string target, CancellationToken cancellation)
    {
        using var file = Durable.Create(target);
        var flushed = 0L;
        foreach (var chunk in backup.Chunks())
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

    /// <summary>Leaves room for a snapshot and the journal, because the data directory may share the disk.</summary>
    private void RequireRoom(long backupBytes)
    {
        var needed = (2 * backupBytes) + JournalRoomBytes;
        var available = availableBytes();
        if (available < needed)
        {
            throw new IOException(
                $"the disk has {available} bytes free, but the backup needs {needed} with its reserve: free space, "
                    + "or delete old backups and lower --backup-keep"
            );
        }
    }

    private void DeletePartialFiles()
    {
        foreach (var file in Find(_suffix + Partial))
        {
            File.Delete(file.Path);
        }
    }

    private List<BackupFile> Find(string suffix)
    {
        var found = new List<BackupFile>();
        foreach (var file in Directory.Exists(path) ? Directory.GetFiles(path, $"{_prefix}*{suffix}") : [])
        {
            var text = Path.GetFileName(file)[_prefix.Length..^suffix.Length];
            if (
                DateTimeOffset.TryParseExact(
                    text,
                    TimeFormat,
                    CultureInfo.InvariantCulture,
                    DateTimeStyles.AssumeUniversal,
                    out var time
                )
            )
            {
                found.Add(new BackupFile(file, time));
            }
        }

        return [.. found.OrderByDescending(file => file.Time)];
    }
}
