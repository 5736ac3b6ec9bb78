using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Tests.Lifecycle.Startup;

namespace PaxosStore.Node.Tests;

/// <summary>Prepares the directory of a stopped member as <c>paxosctl offline</c> does.</summary>
internal static class OfflineRequests
{
    /// <summary>Prepares a recovery, and returns the path of the old directory.</summary>
    public static Task<string> RequestRecoveryAsync(
        this InProcessCluster cluster,
        string name,
        IJournalDatabase? sql = null,
        long? revisionBump = null
    ) => DiskDamage.RecoverAsync(cluster.DirectoryOf(name), sql, revisionBump);

    /// <summary>Prepares a restore, by default with --replace.</summary>
    public static Task RequestRestoreAsync(
        this InProcessCluster cluster,
        string name,
        byte[] backup,
        RestoreRequest? request = null
    ) =>
        DiskDamage.RestoreAsync(
            cluster.DirectoryOf(name),
            backup,
            request ?? new(RevisionBump: 1000) { Replaces = true }
        );
}
