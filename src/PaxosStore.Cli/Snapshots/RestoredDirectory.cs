using System.Security.Cryptography;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Setup;
using PaxosStore.Formats;

namespace PaxosStore.Cli.Snapshots;

/// <summary>
/// Creates a data directory that contains a backup and a marker file, which makes the member restore the backup at
/// startup. The marker is written last, so an incomplete directory is never restored.
/// </summary>
internal static class RestoredDirectory
{
    private const string SnapshotName = "restore.snapshot";
    private const string MarkerName = "restore.json";

    /// <summary>Creates the directory. A new one belongs to the owner of its parent.</summary>
    /// <exception cref="CtlException">The directory is not empty.</exception>
    internal static async Task WriteAsync(
        MemberDirectory target,
        SnapshotFile snapshot,
        long revisionBump,
        CancellationToken cancellation
    )
    {
        var directory = target.Path;
        using var directoryLock = target.LockEmpty(
            "stop its member and move the directory away, or choose another --data-dir"
        );
        try
        {
            await CopyAsync(snapshot, target.PathOf(SnapshotName), cancellation);
            Ownership.Inherit(target.PathOf(SnapshotName));
            Durable.FlushDirectory(directory);
            target.WriteMarker(MarkerName, new JsonObject { ["revisionBump"] = revisionBump }.ToJsonString());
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
    private static async Task CopyAsync(SnapshotFile snapshot, string target, CancellationToken cancellation)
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

        await copy.WriteAsync(hash.GetHashAndReset(), cancellation);
        Durable.Flush(copy);
    }
}
