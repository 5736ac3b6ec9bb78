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
    /// <param name="target">The directory.</param>
    /// <param name="request">What the member makes of the backup.</param>
    /// <param name="writeBackup">Writes the backup durably to a path.</param>
    /// <exception cref="CtlException">The directory is not empty.</exception>
    internal static async Task WriteAsync(
        MemberDirectory target,
        RestoreRequest request,
        Func<string, Task> writeBackup
    )
    {
        var directory = target.Path;
        using var directoryLock = target.LockEmpty(
            "stop its member and move the directory away, or choose another --data-dir"
        );
        try
        {
            await writeBackup(target.PathOf(DataFileNames.Backup));
            Ownership.Inherit(target.PathOf(DataFileNames.Backup));
            Durable.FlushDirectory(directory);
            target.WriteMarker(DataFileNames.Restore, request.PreparedAt(DateTimeOffset.UtcNow).ToJson());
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
