using System.Diagnostics;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Node.Storage;

namespace PaxosStore.Node.Startup;

/// <summary>The snapshots of a directory.</summary>
/// <param name="State">The state in the newest usable snapshot; null if there is none.</param>
/// <param name="Usable">That snapshot and the older ones, newest first.</param>
internal sealed record SnapshotSurvey(KvStateMachine? State, IReadOnlyList<SnapshotManifest> Usable)
{
    /// <summary>No snapshot.</summary>
    public static SnapshotSurvey None { get; } = new(null, []);

    /// <summary>The snapshot that holds <see cref="State"/>.</summary>
    public SnapshotManifest? LatestSnapshot => Usable.Count > 0 ? Usable[0] : null;

    /// <summary>Loads the first of the snapshots that is valid and that a directory wrote. Modifies no file.</summary>
    /// <exception cref="FormatException">A snapshot has a valid checksum but an unsupported format.</exception>
    public static SnapshotSurvey Read(
        SnapshotFiles files,
        IEnumerable<SnapshotManifest> manifests,
        ulong owner,
        ILogger log
    )
    {
        var usable = new List<SnapshotManifest>();
        KvStateMachine? state = null;
        foreach (var manifest in manifests)
        {
            if (manifest.DirectoryId != owner)
            {
                log.SnapshotDamaged($"slot {manifest.Slot}: it comes from another directory");
                continue;
            }

            try
            {
                state ??= Load(files, manifest, log);
                usable.Add(manifest);
            }
            catch (SnapshotCorruptException e)
            {
                log.SnapshotDamaged($"slot {manifest.Slot}: {e.Message}");
            }
        }

        return new SnapshotSurvey(state, usable);
    }

    private static KvStateMachine Load(SnapshotFiles files, SnapshotManifest manifest, ILogger log)
    {
        var began = Stopwatch.GetTimestamp();
        var state = files.Load(manifest);

        // The replay would refuse a restore that the cluster has committed, and apply later writes to the old data.
        if (StoredValues.HasDamagedRestore(state.View))
        {
            throw new SnapshotCorruptException("a piece of its unfinished restore is damaged");
        }

        log.SnapshotLoaded(manifest.Slot, manifest.Bytes, (long)Stopwatch.GetElapsedTime(began).TotalMilliseconds);
        return state;
    }
}
