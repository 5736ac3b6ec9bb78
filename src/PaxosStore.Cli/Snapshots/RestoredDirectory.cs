using System.Security.Cryptography;
using System.Text.Json.Nodes;
using PaxosStore.Formats;

namespace PaxosStore.Cli.Snapshots;

/// <summary>
/// Creates a data directory that contains a backup and a marker file, which makes the node restore the backup at
/// startup. The marker is written last, so an incomplete directory is never restored.
/// </summary>
internal static class RestoredDirectory
{
    private const string SnapshotName = "restore.snapshot";
    private const string MarkerName = "restore.json";

    /// <summary>Creates the directory and returns the SHA-256 of the database in it.</summary>
    /// <exception cref="CtlException">The directory is not empty.</exception>
    internal static async Task<string> WriteAsync(
        string directory,
        SnapshotFile snapshot,
        long revisionBump,
        CancellationToken cancellation
    )
    {
        if (File.Exists(directory))
        {
            throw new CtlException($"{directory} is a file: choose another --data-dir");
        }

        if (
            Directory.Exists(directory)
            && Directory.EnumerateFileSystemEntries(directory).Any(entry => Path.GetFileName(entry) != "lost+found")
        )
        {
            throw new CtlException($"{directory} is not empty: choose an empty or a new directory with --data-dir");
        }

        Durable.CreateDirectory(directory);
        try
        {
            var sha256 = await CopyAsync(snapshot, Path.Combine(directory, SnapshotName), cancellation);
            Durable.FlushDirectory(directory);
            var marker = new JsonObject { ["revisionBump"] = revisionBump };
            Durable.WriteFile(Path.Combine(directory, MarkerName), marker.ToJsonString());
            return sha256;
        }
        catch
        {
            // Clean up, so that the command can be retried.
            foreach (var file in Directory.GetFiles(directory, "restore.*"))
            {
                File.Delete(file);
            }

            throw;
        }
    }

    /// <summary>Copies the database to the disk and appends its hash.</summary>
    private static async Task<string> CopyAsync(SnapshotFile snapshot, string target, CancellationToken cancellation)
    {
        await using var copy = Durable.Create(target);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var buffer = new byte[1 << 20];
        for (long at = 0; at < snapshot.ImageBytes; )
        {
            var chunk = buffer.AsMemory(0, (int)Math.Min(buffer.Length, snapshot.ImageBytes - at));
            snapshot.ReadAt(at, chunk.Span);
            hash.AppendData(chunk.Span);
            await copy.WriteAsync(chunk, cancellation);
            at += chunk.Length;
        }

        var sha256 = hash.GetHashAndReset();
        await copy.WriteAsync(sha256, cancellation);
        Durable.Flush(copy);
        return Convert.ToHexStringLower(sha256);
    }
}
