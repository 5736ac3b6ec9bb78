using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Retired;
using PaxosStore.Node.Disk.Snapshots;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Disk.Values;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Lifecycle.Startup;

/// <summary>Migrates a data directory of format 1; see <see cref="Format1Replay"/>.</summary>
/// <remarks>
/// <list type="number">
/// <item>A trial replay of the journal after the snapshot refuses a log that could lead to another state.</item>
/// <item>The snapshot is written again with the mark of format 1. After a crash, the next start repeats both steps.</item>
/// <item>The caller writes the identity file with the current format, which commits the migration.</item>
/// <item>A start from a marked snapshot truncates the log up to it. No replay has checked those entries, so a peer that
/// lags must get the snapshot instead.</item>
/// </list>
/// </remarks>
/// <param name="directory">The directory.</param>
/// <param name="files">Its snapshots.</param>
/// <param name="plan">The plan to resume from it.</param>
/// <param name="source">Its journal.</param>
internal sealed class Format1Migration(
    DataDirectory directory,
    SnapshotFiles files,
    StartPlan plan,
    JournalSource source
)
{
    /// <summary>Takes the first two steps, and returns the snapshots from which the member starts.</summary>
    /// <exception cref="MemberStartupException">The replay could differ. No file has changed.</exception>
    public SnapshotSurvey Run(SnapshotSurvey snapshots, PaxosOptions options, CancellationToken cancellation)
    {
        var latest = snapshots.LatestSnapshot;
        var log = new LogOutline(plan.Identity.Start, plan.Journal, latest?.Base);
        if (log.End.Number > (latest?.Slot ?? 0))
        {
            TryReplay(latest, log, cancellation);
        }

        if (latest is null && log.Chosen == Slot.Zero)
        {
            return snapshots;
        }

        var (state, covers) = latest is null ? ApplyFirstSlot(log, options) : (snapshots.State!, latest.Base);
        Format1Replay.Mark(state);
        var marked = files.Write(state.View, covers, directory.Space, cancellation, latest?.NextLocation ?? 0);
        return new SnapshotSurvey(state, [marked, .. snapshots.Usable.Skip(1)]);
    }

    /// <summary>Returns the identity that commits the migration. It adds the rows deleted from a database.</summary>
    public DirectoryIdentity GetIdentity()
    {
        var extent = plan.Identity.Extent;
        var deleted = Math.Max(extent.DeletedThrough, (plan.Journal?.FirstWrite ?? 0) - 1);
        return plan.Identity with { IsFormat1 = false, Extent = extent with { DeletedThrough = deleted } };
    }

    /// <summary>Throws if the batch that a replay has just applied may have had another effect.</summary>
    /// <exception cref="MemberStartupException">It may.</exception>
    public static void RequireSameEffect(Format1Replay replay, long slot, string directory)
    {
        if (replay.Difference is { } difference)
        {
            throw new MemberStartupException(
                $"{directory} has format 1, and slot {slot} of its journal holds {difference}, "
                    + "which this version may replay differently. No file was changed. A snapshot makes that replay "
                    + "needless, and loses nothing: stop the clients, start the members with the build that wrote "
                    + "them, run 'etcdctl defrag --cluster', and stop the members. Then use this version again. If "
                    + "a majority already runs this version, move the directory away instead: the member replaces "
                    + "itself"
            );
        }
    }

    /// <summary>Replays on a copy of the state, with the votes, because the peers may have chosen them.</summary>
    private void TryReplay(SnapshotManifest? snapshot, LogOutline log, CancellationToken cancellation)
    {
        using var values = new ValueFiles(new ValueDirectory(DataDirectory.GetValuePath(directory.Path)))
        {
            IsRescuing = true,
        };
        values.Open();
        var state = snapshot is null
            ? new KvStateMachine()
            : new SnapshotFiles(directory.SnapshotPath, values, NullLogger.Instance).Load(
                snapshot,
                mayLackValues: true
            );
        var replay = Format1Replay.Begin(state);
        foreach (var batch in log.ReadBatches(log.End, source))
        {
            cancellation.ThrowIfCancellationRequested();
            ApplyFailedException.ApplyOrThrow(state, batch);
            RequireSameEffect(replay, batch.Slot, directory.Path);
        }
    }

    /// <summary>Returns the state for a first snapshot. No client's command is in the first slot.</summary>
    private (KvStateMachine, LogBase) ApplyFirstSlot(LogOutline log, PaxosOptions options)
    {
        var self = plan.Identity.Owner.Self;
        var (slot, value) = plan.Journal!.ReadValues(Slot.Zero, Slot.Zero.Next, source).Single();
        var learner = new Learner(self, log.Base, options);
        var chosen = learner.Step(self, new Entries(slot, [value], slot), TimeSpan.Zero).Deliver.Single();
        var state = new KvStateMachine();
        ApplyFailedException.ApplyOrThrow(state, chosen.ToBatch());
        return (state, learner.Base);
    }
}
