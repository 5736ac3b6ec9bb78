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
    /// <summary>Creates the directory. A new one belongs to the owner of its parent.</summary>
    /// <exception cref="CtlException">The directory is not empty.</exception>
    internal static async Task WriteAsync(
        MemberDirectory target,
        SnapshotFile snapshot,
        long? revisionBump,
        CancellationToken cancellation
    )
    {
        var directory = target.Path;
        using var directoryLock = target.LockEmpty(
            "stop its member and move the directory away, or choose another --data-dir"
        );
        try
        {
            await snapshot.CopyAsync(target.PathOf(DataFileNames.Backup), cancellation);
            Ownership.Inherit(target.PathOf(DataFileNames.Backup));
            Durable.FlushDirectory(directory);
            target.WriteMarker(
                DataFileNames.Restore,
                new JsonObject { ["revisionBump"] = revisionBump }.ToJsonString()
            );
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
}
