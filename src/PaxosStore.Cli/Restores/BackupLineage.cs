using PaxosStore.Cli.Snapshots;

namespace PaxosStore.Cli.Restores;

/// <summary>The cluster and the revision from which a backup comes.</summary>
/// <param name="ClusterId">The cluster, or null for the data of etcd.</param>
/// <param name="Revision">The backup's last revision.</param>
internal sealed record BackupLineage(ulong? ClusterId, long Revision)
{
    internal static BackupLineage Of(SnapshotFile file, long revision) =>
        new(file.Use(reader => reader.Origin)?.Generation.ClusterId, revision);

    /// <summary>
    /// Returns whether the backup is a running cluster's own. That cluster knows what happened since, and shares the
    /// log's time with it. Any other may have issued more revisions, and the holders of its locks may still run.
    /// </summary>
    internal bool IsOf(ulong clusterId, long revision) => ClusterId == clusterId && Revision <= revision;
}
