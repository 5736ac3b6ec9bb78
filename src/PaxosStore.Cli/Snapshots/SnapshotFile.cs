using System.Security.Cryptography;
using Microsoft.Win32.SafeHandles;
using PaxosStore.Formats;
using PaxosStore.Formats.Age;
using PaxosStore.Formats.Etcd;
using PaxosStore.Formats.S3;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Restore;

namespace PaxosStore.Cli.Snapshots;

/// <summary>
/// A file in the format of etcd's database: a backup of PaxosStore, a snapshot of etcd, or the database in a stopped
/// etcd's data directory.
/// </summary>
internal sealed class SnapshotFile : IDisposable
{
    private const string DatabaseInDirectory = "member/snap/db";

    private readonly FileStream _stream;
    private readonly SafeFileHandle _handle;
    private AgeReader? _decrypted;

    private SnapshotFile(string path, FileStream stream)
    {
        Path = path;
        _stream = stream;
        _handle = stream.SafeFileHandle;
    }

    /// <summary>Path or address of the file.</summary>
    internal string Path { get; }

    /// <summary>Size of the file in bytes, after decryption.</summary>
    internal long Bytes => _decrypted?.Length ?? _stream.Length;

    /// <summary>Whether the file is encrypted.</summary>
    internal bool IsEncrypted => _decrypted is not null;

    /// <summary>The time that a member has signed into the file, or null.</summary>
    internal string? SignedTime { get; private set; }

    /// <summary>Whether the file ends with a hash. Without one, damage to values goes unnoticed.</summary>
    internal bool HasHash => KvBackupReader.HasHash(Bytes);

    /// <summary>Size of the database in bytes, without the hash.</summary>
    internal long ImageBytes => HasHash ? Bytes - SHA256.HashSizeInBytes : Bytes;

    /// <summary>Opens a local file that is not encrypted, and checks its hash and its length.</summary>
    /// <exception cref="CtlException">The file is missing, damaged or in use.</exception>
    internal static SnapshotFile Open(string path) => Open(path, OpenStream(path), identities: []);

    /// <summary>Takes over a seekable stream, and checks its hash and its length.</summary>
    /// <exception cref="CtlException">The file is damaged, or encrypted to none of the identities.</exception>
    internal static SnapshotFile Open(string path, FileStream stream, IReadOnlyList<AgeIdentity> identities)
    {
        var file = new SnapshotFile(path, stream);
        try
        {
            file.TranslateErrors(() => file.Decrypt(identities));
            file.Use(_ => true);

            // A database consists of whole pages, so any extra bytes are a complete or truncated hash.
            if (file.HasHash || file.Bytes % 512 != 0)
            {
                file.TranslateErrors(() => KvBackupReader.CheckHash(file.ReadAt, file.Bytes));
            }

            return file;
        }
        catch (CtlException)
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>A new backup may replace an earlier one, but no other file, such as the key of the backups.</summary>
    /// <exception cref="CtlException">The file has other content.</exception>
    internal static void RequireReplaceable(string path)
    {
        if (!File.Exists(path))
        {
            return;
        }

        using var stream = OpenStream(path);
        if (stream.Length > 0 && !KvBackupReader.BeginsLikeBackup(stream))
        {
            throw new CtlException($"{path} exists, and is no plain backup: choose another file, or delete it");
        }
    }

    /// <summary>Opens a file or a pipe, or the database in an etcd's data directory.</summary>
    /// <exception cref="CtlException">It is missing or in use.</exception>
    internal static FileStream OpenStream(string path)
    {
        if (Directory.Exists(path))
        {
            var database = System.IO.Path.Combine(path, DatabaseInDirectory);
            path = File.Exists(database)
                ? database
                : throw new CtlException($"{path} is not an etcd data directory: it has no {DatabaseInDirectory}");
        }

        try
        {
            return new FileStream(
                path,
                FileMode.Open,
                FileAccess.Read,
                FileShare.Read | FileShare.Delete,
                0,
                FileOptions.RandomAccess
            );
        }
        catch (IOException e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new CtlException($"{path} does not exist");
        }
        catch (IOException e)
        {
            // A running etcd locks its database.
            throw new CtlException(
                $"{path} can't be read ({e.Message}): if etcd is using it, stop it first, or take a backup "
                    + "with 'snapshot save'"
            );
        }
    }

    /// <summary>Reads from the database.</summary>
    /// <exception cref="CtlException">The database is damaged.</exception>
    internal T Use<T>(Func<KvBackupReader, T> read)
    {
        var result = default(T);
        TranslateErrors(() => result = read(new KvBackupReader(ReadAt, ImageBytes)));
        return result!;
    }

    /// <summary>Loads the state that a member would restore. It reads large values from the open file.</summary>
    /// <exception cref="CtlException">The database is damaged.</exception>
    internal KvView Load(RestoreSource source = RestoreSource.Backup) => Use(reader => reader.Load(source));

    /// <summary>Loads the state for a restore into a running cluster.</summary>
    /// <param name="options">See <see cref="KvBackupReader.CreateImage"/>.</param>
    /// <exception cref="CtlException">The database is damaged.</exception>
    internal RestoreImage LoadImage(RestoreOptions options) => Use(reader => reader.CreateImage(options));

    /// <summary>
    /// Checks that etcd's WAL contains no writes that are missing from its database. Does nothing for snapshots.
    /// </summary>
    /// <exception cref="CtlException">The WAL contains unapplied writes, is missing, or cannot be read.</exception>
    internal void CheckLog()
    {
        var folder = System.IO.Path.Combine(
            System.IO.Path.GetDirectoryName(System.IO.Path.GetDirectoryName(_stream.Name)) ?? "",
            "wal"
        );
        if (HasHash)
        {
            return;
        }

        var files = Directory.Exists(folder) ? Directory.GetFiles(folder, "*.wal") : [];
        if (files.Length == 0)
        {
            throw new CtlException(
                $"{Path} is an etcd database without its log, which may contain the latest writes: copy or "
                    + $"link the log (etcd's --wal-dir) to {folder}, take a backup with 'etcdctl snapshot save' "
                    + "instead, or skip the log with --ignore-log"
            );
        }

        var segments = files
            .Order(StringComparer.Ordinal)
            .Select(file => new ReadOnlyMemory<byte>(File.ReadAllBytes(file)));
        var missing = Use(reader => EtcdLog.Missing(segments, reader.LogIndex));
        if (missing.Count == 0)
        {
            return;
        }

        throw new CtlException(
            $"{folder} holds {missing.Count} writes that are not in the database yet: either etcd was killed "
                + "or the writes had no effect. Restart etcd and take a backup with 'etcdctl snapshot save', or "
                + "discard the writes with --ignore-log"
        );
    }

    /// <summary>Copies the database to the disk and appends its hash.</summary>
    internal async Task CopyAsync(string target, CancellationToken cancellation)
    {
        await using var copy = Durable.Create(target);
        await CopyAsync(copy, cancellation);
        Durable.Flush(copy);
    }

    /// <summary>Writes the database and its hash to a stream.</summary>
    internal async Task CopyAsync(Stream copy, CancellationToken cancellation)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var buffer = new byte[1 << 20];
        for (long at = 0; at < ImageBytes; )
        {
            var chunk = buffer.AsMemory(0, (int)Math.Min(buffer.Length, ImageBytes - at));
            TranslateErrors(() => ReadAt(at, chunk.Span));
            hash.AppendData(chunk.Span);
            await copy.WriteAsync(chunk, cancellation);
            at += chunk.Length;
        }

        await copy.WriteAsync(hash.GetHashAndReset(), cancellation);
    }

    public void Dispose()
    {
        _decrypted?.Dispose();
        _stream.Dispose();
    }

    /// <summary>Reads bytes at an offset of the file.</summary>
    internal void ReadAt(long offset, Span<byte> into)
    {
        if (_decrypted is null)
        {
            ReadStored(offset, into);
        }
        else
        {
            _decrypted.ReadAt(offset, into);
        }
    }

    private void ReadStored(long offset, Span<byte> into) => FileReads.ReadExactly(_handle, into, offset);

    private void Decrypt(IReadOnlyList<AgeIdentity> identities)
    {
        if (!AgeReader.IsEncrypted(ReadStored, _stream.Length))
        {
            return;
        }

        _decrypted = AgeReader.TryOpen(ReadStored, _stream.Length, identities)
            ?? throw new CtlException(
                identities.Count == 0
                    ? $"{Path} is encrypted: specify the file with its private key, such as --identity backup.key"
                    : $"{Path} is not encrypted to this key: specify the key of its backup-recipients with --identity"
            );
        SignedTime = BackupSignature.Verify(_decrypted, identities);
    }

    private void TranslateErrors(Action read)
    {
        try
        {
            read();
        }
        catch (BackupTooNewException e)
        {
            throw new CtlException($"{Path} can't be used: {e.Message}");
        }
        catch (FormatException e)
        {
            throw new CtlException($"{Path} can't be used: {e.Message}. Use another copy, or take the backup again");
        }
    }
}
