using System.Diagnostics;
using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Node.Disk;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Snapshots;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Lifecycle.Startup;

/// <summary>The loaded state from which the actors start.</summary>
/// <param name="Roles">The roles, built from the journal and the snapshot.</param>
/// <param name="State">The initial state machine, or null if it is empty.</param>
/// <param name="Snapshot">The snapshot from which the state was loaded, or null.</param>
internal sealed record StartupState(RecoveredRoles Roles, KvStateMachine? State, SnapshotManifest? Snapshot)
{
    /// <summary>The size of the log that <see cref="State"/> has applied after the newest snapshot.</summary>
    public long ReplayedBytes { get; init; }

    /// <summary>The slot at which the journal began at the start.</summary>
    public Slot JournalBase { get; } = Roles.AcceptorDriver.Acceptor.Base;

    /// <inheritdoc cref="JournalSummary.Oldest"/>
    public Slot? OldestSlot { get; init; }

    /// <inheritdoc cref="JournalSummary.LastWrite"/>
    public long LastWrite { get; init; }
}

/// <summary>A start whose plan is durable, so that it may replay the journal.</summary>
/// <param name="context">The member.</param>
/// <param name="system">The member's ActorSystem, which reads a journal in a database.</param>
/// <param name="plan">The plan.</param>
/// <param name="snapshots">The snapshots that the plan uses.</param>
/// <param name="source">Reads the journal.</param>
/// <param name="files">The files of the snapshots and the values.</param>
/// <param name="log">The log.</param>
internal sealed class CommittedStart(
    MemberContext context,
    ActorSystem system,
    StartPlan plan,
    SnapshotSurvey snapshots,
    JournalSource source,
    SnapshotFiles files,
    ILogger log
)
{
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(5);

    /// <summary>Builds the roles, starts the disk's workers, and applies the journal to the snapshot's state.</summary>
    public StartupState Replay(LogApplier applier, DiskWorkers workers, CancellationToken cancellation)
    {
        var startup = BuildRoles();

        // Set up the routes to the peers before the replay. A replayed command may read a value that is damaged on this
        // disk, and can go on only with a peer's copy.
        applier.SetConfigurations(startup.Roles.AcceptorDriver.Acceptor.Configurations);
        var readJournal = OpenJournal(context, system, startup.LastWrite);
        return workers.StartAround(
            () => Apply(startup, workers.History, cancellation),
            startup.State,
            readJournal,
            cancellation
        );
    }

    /// <summary>
    /// Returns the reader of the running member's journal. It is static, because the reader must not keep this object
    /// and its snapshot in memory.
    /// </summary>
    private static Func<IEnumerable<JournalWrite>> OpenJournal(
        MemberContext context,
        ActorSystem system,
        long writesAtStart
    ) =>
        () =>
            context.Settings.Sql is null
                ? JournalContents.SalvageFiles(DataDirectory.GetJournalPath(context.Settings.DataDirectory))
                : JournalContents.ReadBackwards(
                    JournalReader.Open(system, context.Identity),
                    Math.Max(writesAtStart, context.Facts.Acceptor.LastWrite)
                );

    /// <summary>Builds the roles from the journal and the snapshot, and redirects the routes to moved peers.</summary>
    private StartupState BuildRoles()
    {
        var start = plan.ToRolesStart(snapshots.LatestSnapshot?.Base) with
        {
            UsedRound = (long)(snapshots.State?.View.Term ?? 0),
            TruncatesToSnapshot = snapshots.State is { View.Cluster.DataVersion: DataVersion.Format1 },
            Run = MemberIdentity.CreateRandomId(),
            Seed = MemberIdentity.CreateRandomId(),
        };
        if (context.Settings.MembersMoved)
        {
            var outline = new LogOutline(plan.Identity.Start, plan.Journal, start.Snapshot);
            var published = (snapshots.State ?? new KvStateMachine()).View.Members;
            context.Routes.Moved = MovedMembers.Find(
                context.Settings.InitialCluster,
                plan.Identity,
                published,
                outline,
                source
            );
        }

        var roles = new RecoveredRoles(start, context.Settings.Paxos, context.Facts);
        return new StartupState(roles, snapshots.State, snapshots.LatestSnapshot)
        {
            OldestSlot = plan.Journal?.Oldest,
            LastWrite = plan.Journal?.LastWrite ?? 0,
        };
    }

    /// <summary>Applies the part of the log that is too long for the memory. The learner applies the rest.</summary>
    private StartupState Apply(StartupState startup, IHistoryStore history, CancellationToken cancellation)
    {
        var state = startup.State;
        files.Values.Appender.SetErasure(state?.View.Cluster.ErasedAtSlot ?? 0);
        state?.Files = files.Values.Appender;
        files.BeginReplay(startup.Snapshot);
        state?.ResumeRestore();
        var bytes = 0L;
        var loggedAt = Stopwatch.GetTimestamp();
        foreach (var chosen in startup.Roles.Replay(source).SelectMany(output => output.ValuesToApply))
        {
            cancellation.ThrowIfCancellationRequested();
            state ??= new KvStateMachine { Files = files.Values.Appender };
            state.HistoryStore = history;
            ApplyFailedException.TryApply(state, chosen.ToBatch());
            bytes += chosen.Value.Size;
            if (Stopwatch.GetElapsedTime(loggedAt) >= ProgressInterval)
            {
                loggedAt = Stopwatch.GetTimestamp();
                log.Replaying(chosen.Slot.Number, startup.Roles.AcceptorDriver.Acceptor.Chosen.Number);
            }
        }

        return startup with
        {
            State = state,
            ReplayedBytes = bytes,
        };
    }
}
