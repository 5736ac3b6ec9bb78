using System.Diagnostics;
using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Node.History;
using PaxosStore.Node.Joining;
using PaxosStore.Node.Journal;
using PaxosStore.Node.Runtime;
using PaxosStore.Node.Storage;
using PaxosStore.Node.Values;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Startup;

/// <summary>The loaded state from which the actors start.</summary>
/// <param name="Roles">The roles, built from the journal and the snapshot.</param>
/// <param name="State">The initial state machine, or null if it is empty.</param>
/// <param name="Snapshots">Snapshots on disk, newest first.</param>
internal sealed record StartupState(Roles Roles, KvStateMachine? State, IReadOnlyList<SnapshotManifest> Snapshots)
    : INoSerializationVerificationNeeded
{
    /// <summary>The size of the log that <see cref="State"/> has applied after the newest snapshot.</summary>
    public long ReplayedBytes { get; init; }

    /// <summary>The slot at which the journal began at the start.</summary>
    public Slot JournalBase { get; } = Roles.Acceptor.Base;
}

/// <summary>
/// Executes a <see cref="StartPlan"/>. Writing the identity file commits the plan. If the member crashes before that
/// write, the next start makes the same decision. If it crashes afterward, the next start completes the plan.
/// </summary>
internal sealed class MemberStart
{
    private const string EmptyDirectory =
        "the data directory is empty and --auto-found is off, so this member waits for a running cluster. If its "
        + "cluster runs, check the network, and name a running member in --join unless --initial-cluster does. If the "
        + "cluster is lost, restore a backup (paxosctl offline restore). Only for a new, empty cluster, run "
        + "'install.sh --new-cluster' on each founder's host, or stop each founder and run 'paxosctl offline found'";

    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(5);

    private readonly DataDirectory _directory;
    private readonly ILogger _log;

    // Cleared by RunAsync, so that the journal's records and a replaced state do not stay in memory.
    private (StartPlan Plan, DirectorySurvey Survey)? _pending;

    /// <summary>Reads the directory and creates the plan without modifying any file.</summary>
    /// <exception cref="MemberStartupException">The member cannot start. The message gives the remedy.</exception>
    public MemberStart(MemberSettings settings, DataDirectory directory, ILogger log)
    {
        _directory = directory;
        _log = log;
        var flags = GetFlags(settings);
        var survey = Survey(settings, flags);
        var outcome = StartDecision.Decide(survey.Facts, flags);
        if (outcome is StartRefusal refusal)
        {
            throw new MemberStartupException(refusal.Reason);
        }

        var plan = (StartPlan)outcome;
        if (plan.Warning is { } warning)
        {
            log.FlagsDiffer(warning);
        }

        if (plan.Damage is { } damage)
        {
            log.DirectoryDamaged(flags.Directory, damage);
        }
        else if (survey.Facts.Journal.HasUnreadableTail)
        {
            log.LastWriteUnreadable();
        }

        if (plan.IgnoredDamage is { } ignored)
        {
            log.RecoveringDespiteDamage(ignored);
        }

        if (plan.LacksFoundingRequest)
        {
            WaitReason = EmptyDirectory;
            log.Joining(WaitReason);
        }

        if (plan.LostDirectory is { } lost)
        {
            WaitReason = lost;
            log.DirectoryLost(lost);
        }

        _pending = (plan, survey);
        Identity = plan.Identity.Owner;
        Settings = Override(settings, flags, plan);
        Files = new SnapshotFiles(directory.SnapshotPath, directory.Values, log) { DirectoryId = Identity.DirectoryId };
    }

    /// <summary>The member's identity. A joiner receives its cluster ID and member ID later.</summary>
    public MemberIdentity Identity { get; }

    /// <summary>The effective settings. Values stored in the directory override the bootstrap flags.</summary>
    public MemberSettings Settings { get; }

    /// <summary>Tells the operator why an empty directory founds no cluster; null for any other start.</summary>
    public string? WaitReason { get; }

    /// <summary>The member's snapshots.</summary>
    public SnapshotFiles Files { get; }

    /// <summary>Stores the ID of a directory that no cluster names yet. The member must own the directory.</summary>
    /// <exception cref="MemberStartupException">The directory can't be written.</exception>
    public void StoreDirectoryId()
    {
        try
        {
            if (_pending is ({ Joining: { } joining }, var survey) && joining != survey.Facts.Joining)
            {
                _directory.WriteJoining(joining);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new MemberStartupException(
                $"data directory {_directory.Path} can't be written ({e.Message}): check the disk, then start the "
                    + "member again"
            );
        }
    }

    /// <summary>Returns the attempt that must end before <see cref="RunAsync"/>, or null if none is needed.</summary>
    public JoinAttempt? CreateJoinAttempt()
    {
        if (_pending?.Plan is not { Joining: { } joining } plan)
        {
            return null;
        }

        var run = MemberIdentity.CreateRandomId();
        var request = new JoinRequest(Settings.ClusterToken, Settings.Name, plan.PeerUrl, joining.DirectoryId, run)
        {
            Founding = joining.Founding,
            AllowsChange = Settings.AutoJoin,
            WantsToBeAdded = Settings.JoinUrls.Count > 0,
        };
        var peers = Settings.InitialCluster.Values.Concat(Settings.JoinUrls).Select(MemberSettings.FormatUrl);
        return new JoinAttempt(request, peers.Concat(plan.FormerPeers), Settings.Paxos)
        {
            ListenTime = Settings.ListenTime,
            Restores = plan.Backup is not null,
        };
    }

    /// <summary>Makes the plan durable and builds the roles.</summary>
    /// <param name="context">The context, which receives the final identity.</param>
    /// <param name="system">The member's ActorSystem, which reads a journal in a database.</param>
    /// <param name="joined">The last step of the member's <see cref="JoinAttempt"/>, or null if it needed none.</param>
    /// <param name="history">Gets the history that the replay compacts.</param>
    /// <param name="values">Gets the large values of the replay.</param>
    /// <param name="cancellation">Ends the start.</param>
    public async Task<StartupState> RunAsync(
        MemberContext context,
        ActorSystem system,
        JoinStep? joined,
        HistoryWorker? history,
        ValueWorker? values,
        CancellationToken cancellation
    )
    {
        var (plan, survey) = _pending ?? throw new InvalidOperationException("The member has started before.");
        _pending = null;
        using var backupFile = survey.BackupFile;
        if (joined is JoinStep.Found founding)
        {
            joined = StartDecision.Found(plan, founding, MemberIdentity.CreateRandomId(), context.Now.WallClock);
        }

        if (joined is JoinStep.Enter place)
        {
            plan = StartDecision.Enter(plan, place);
            _log.Joining($"this is the new member {place.Member} of cluster {place.Cluster.Id:x}");
        }

        var rows = survey.Facts.Rows;
        if (plan.Action != StartAction.Resume)
        {
            plan = FormerJournals.TakeOver(plan, survey.Facts);
        }

        if (plan.Damage is not null)
        {
            var aside = _directory.SetAsideMember();
            _log.SetAside(aside);
            survey = new DirectorySurvey(new DiskFacts(), SnapshotSurvey.None);
        }

        var snapshots = survey.Snapshots;
        var source = survey.Facts.Journal is { Segments.Count: 0, Owners: [var owner] }
            ? JournalReader.Open(system, owner)
            : JournalContents.OpenFiles(DataDirectory.GetJournalPath(_directory.Path));
        var newState = CreateNewState(plan, survey, source);
        if (plan.Action == StartAction.Recover)
        {
            var recovered = plan.Identity.Start with { Clock = new LogClock(newState!.View.LogTime) };
            plan = plan with { Identity = plan.Identity with { Start = recovered } };
        }

        Files.Values.IsRescuing = false;
        Files.DeleteUnfinished();
        if (newState is not null)
        {
            backupFile?.Dispose();
            var manifest = await OwnThread
                .RunAsync(
                    () => Files.Write(newState.View, plan.Identity.Start, _directory.Space, cancellation),
                    cancellation
                )
                .ConfigureAwait(false);
            snapshots = new SnapshotSurvey(newState, [manifest]);
            var what = plan.Backup is not null
                ? "starting a new cluster from a backup"
                : "recovered as a new single-member cluster";
            _log.NewCluster(
                $"{what}: id={plan.Identity.Owner.ClusterId:x} slot={manifest.Slot} revision={newState.View.Revision}"
            );
        }

        cancellation.ThrowIfCancellationRequested();
        _directory.WriteIdentity(plan.Identity);
        SetAsideUnused(plan, survey.Facts, snapshots);
        FormerJournals.SetAside(plan, rows, _directory, _log);
        _directory.DeleteMarkerFiles(
            DataFileNames.Displaced,
            DataFileNames.Restore,
            DataFileNames.Backup,
            DataFileNames.Recover,
            DataFileNames.Found,
            DataFileNames.Joining
        );

        context.SetIdentity(plan.Identity.Owner);
        context.Lineage = plan.Identity.Lineage;
        var start = plan.ToRolesStart(snapshots.LatestSnapshot?.Base) with
        {
            UsedRound = (long)(snapshots.State?.View.Term ?? 0),
            Run = MemberIdentity.CreateRandomId(),
            Seed = MemberIdentity.CreateRandomId(),
        };
        if (Settings.MembersMoved)
        {
            var log = new LogOutline(plan.Identity.Start, plan.Journal, start.Snapshot);
            var published = (snapshots.State ?? new KvStateMachine()).View.Members;
            context.Routes.Moved = MovedMembers.Find(Settings.InitialCluster, plan.Identity, published, log, source);
        }

        var startup = new StartupState(new Roles(start, Settings.Paxos), snapshots.State, snapshots.Usable);
        history?.Start(cancellation);
        values?.BeginReplay(startup.Roles.Acceptor.Configurations[^1].Configuration);
        startup = Replay(startup, source, history, cancellation);
        values?.Start(cancellation);
        return startup;
    }

    /// <summary>Applies the part of the log that is too long for the memory. The learner applies the rest.</summary>
    private StartupState Replay(
        StartupState startup,
        JournalSource source,
        IHistoryStore? history,
        CancellationToken cancellation
    )
    {
        var state = startup.State;
        Files.Values.Appender.SetErasure(state?.View.Cluster.ErasedAtSlot ?? 0);
        state?.Files = Files.Values.Appender;
        state?.ResumeRestore();
        var bytes = 0L;
        var loggedAt = Stopwatch.GetTimestamp();
        foreach (var chosen in startup.Roles.Replay(source).SelectMany(output => output.ValuesToApply))
        {
            cancellation.ThrowIfCancellationRequested();
            state ??= new KvStateMachine { Files = Files.Values.Appender };
            state.HistoryStore = history;
            ApplyFailedException.ApplyOrThrow(state, chosen.ToBatch());
            bytes += chosen.Value.Size;
            if (Stopwatch.GetElapsedTime(loggedAt) >= ProgressInterval)
            {
                loggedAt = Stopwatch.GetTimestamp();
                _log.Replaying(chosen.Slot.Number, startup.Roles.Acceptor.Chosen.Number);
            }
        }

        return startup with
        {
            State = state,
            ReplayedBytes = bytes,
        };
    }

    private static StartFlags GetFlags(MemberSettings settings)
    {
        var owner = new MemberIdentity(
            ClusterId: 0,
            new MemberId(settings.FounderId),
            MemberIdentity.CreateRandomId(),
            AddressId: settings.FounderId
        );
        var founder = new DirectoryIdentity(
            owner,
            settings.Name,
            LogBase.Initial(MemberIdentity.FirstConfiguration(settings))
        )
        {
            Storage = settings.Sql is null ? JournalKind.Files : JournalKind.Sql,
            Token = settings.ClusterToken,
            InitialCluster = settings.InitialCluster,
        };
        return new StartFlags(
            Path.TrimEndingDirectorySeparator(settings.DataDirectory),
            founder,
            MemberIdentity.CreateRandomId()
        )
        {
            Founding = settings.Founding,
            AutoFound = settings.AutoFound,
            JoinsByUrl = settings.JoinUrls.Any(url => url != settings.AdvertisePeerUrl),
            Joins = settings.ClusterState == ClusterState.Existing || settings.JoinUrls.Count > 0,
            IsMarkedExisting = settings.ClusterState == ClusterState.Existing,
            HasPeers = settings.InitialCluster.Count > 1 || settings.JoinUrls.Any(u => u != settings.AdvertisePeerUrl),
            MembersMoved = settings.MembersMoved,
            MaxFeatureLevel = settings.MaxFeatureLevel,
            UnixMs = TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds(),
            PeerUrl = MemberSettings.FormatUrl(settings.AdvertisePeerUrl),
            PeerUrlIsGiven = !settings.AdvertisePeerUrlIsDefault,
        };
    }

    private static MemberSettings Override(MemberSettings settings, StartFlags flags, StartPlan plan)
    {
        var identity = plan.Identity;
        var peerUrl = new Uri(plan.PeerUrl);
        var flagsOmitPeers = settings.InitialCluster.Count == 1 && identity.InitialCluster.Count > 1;
        var listensAtPeerUrl = settings.ListenPeerUrlIsDefault && peerUrl != settings.AdvertisePeerUrl;
        var wouldFound = flags.AutoFound && !flags.Joins;
        var overridden = settings with
        {
            FounderUrls = wouldFound ? [.. settings.InitialCluster.Values.Select(MemberSettings.FormatUrl)] : [],
            ClusterToken = identity.Token,
            InitialCluster =
                flagsOmitPeers && !settings.MembersMoved ? identity.InitialCluster : settings.InitialCluster,
            AdvertisePeerUrl = peerUrl,
            ListenPeerUrl = listensAtPeerUrl ? peerUrl : settings.ListenPeerUrl,
        };
        if (peerUrl != settings.AdvertisePeerUrl)
        {
            overridden.CheckSchemes();
        }

        return overridden;
    }

    /// <summary>
    /// Returns the state of a restore or a recovery, or null for any other start. A failed attempt must leave its room
    /// on the disk to the next one.
    /// </summary>
    private KvStateMachine? CreateNewState(StartPlan plan, DirectorySurvey survey, JournalSource source)
    {
        if (plan.Action != StartAction.Recover && survey.Backup is null)
        {
            return null;
        }

        // A damaged snapshot may name more files, which are set aside with it.
        var kept = GetValueFiles(survey.Snapshots);
        if (Files.PathsExcept(survey.Snapshots.Usable).Count == 0)
        {
            Files.Values.All.Where(file => !kept.Contains(file.Number)).ToList().ForEach(Files.Values.Delete);
        }

        try
        {
            return plan.Action == StartAction.Recover
                ? RecoverState(survey, plan.Identity.Start, source)
                : CopyValues(survey.Backup!, options: null);
        }
        finally
        {
            Files.Values.FindUnused(kept).ForEach(Files.Values.Delete);
        }
    }

    private static HashSet<int> GetValueFiles(SnapshotSurvey snapshots) =>
        [.. snapshots.Usable.SelectMany(snapshot => snapshot.Places.Files)];

    /// <summary>
    /// Applies all values that the member voted for, chosen or not. The revision jumps ahead, because the lost members
    /// may have shown clients later ones.
    /// </summary>
    private KvStateMachine RecoverState(DirectorySurvey survey, LogBase start, JournalSource source)
    {
        var state = survey.Snapshots.State ?? new KvStateMachine();
        var replayed = Files.Values.CreateAppender(erasedAtSlot: 0);
        state.Files = replayed;
        var log = new LogOutline(
            start with
            {
                Through = Slot.Zero,
            },
            survey.Facts.Journal.Summary,
            survey.Facts.Snapshot
        );
        try
        {
            foreach (var batch in log.ReadBatches(log.End, source))
            {
                survey.Snapshots.Replay(state, batch);
            }

            if (OfflineLog.EndRescue(state, Files.Values) is { } loss)
            {
                _log.ValuesLost(loss);
            }

            return CopyValues(state, survey.Recovery! with { Slot = start.Through.Number });
        }
        finally
        {
            replayed.Discard();
        }
    }

    /// <summary>Returns a state whose large values are durable in new files, so that it needs no older ones.</summary>
    /// <param name="state">The state to copy.</param>
    /// <param name="options">Makes it the state of a new cluster; null if it is one already.</param>
    private KvStateMachine CopyValues(KvStateMachine state, RestoreOptions? options)
    {
        var appender = Files.Values.CreateAppender(erasedAtSlot: 0);
        try
        {
            using var reader = new KvSnapshotReader { Files = appender };
            foreach (var chunk in KvSnapshot.Write(state.View))
            {
                reader.Add(chunk.Span);
            }

            appender.Flush();
            appender.Close();
            return options is null ? reader.Complete() : reader.Complete(options);
        }
        finally
        {
            appender.Discard();
        }
    }

    private DirectorySurvey Survey(MemberSettings settings, StartFlags flags)
    {
        try
        {
            return DirectorySurvey.Read(_directory, settings, flags, _log);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new MemberStartupException(
                $"data directory {_directory.Path} can't be read ({e.Message}): check the disk, and that "
                    + "the member's user owns the directory and its files"
            );
        }
    }

    /// <summary>
    /// Moves unused journal, snapshot and value files to names that truncation and cleanup never delete.
    /// </summary>
    private void SetAsideUnused(StartPlan plan, DiskFacts facts, SnapshotSurvey snapshots)
    {
        var beginsJournal = plan.Journal is null;
        var isDamaged = !(beginsJournal && plan.Identity.Recovered);
        if (beginsJournal && facts.Journal.Segments.Count > 0)
        {
            var aside = _directory.SetAside(DataDirectory.GetJournalPath(_directory.Path), isDamaged);
            _log.SetAside(aside);
        }

        var unusedSnapshots = Files.PathsExcept(snapshots.Usable);
        var kept = GetValueFiles(snapshots);
        Files.Values.FindUnused(kept).ForEach(Files.Values.Delete);
        var unusedValues = Files.Values.All.Where(file => !kept.Contains(file.Number)).ToList();
        if (unusedSnapshots.Count > 0 && unusedValues.Count > 0)
        {
            _log.SetAside(_directory.SetAside(unusedValues, isDamaged));
        }

        // Otherwise they hold the values after the last snapshot, which the replay writes again.
        unusedValues.ForEach(Files.Values.Delete);
        foreach (var file in unusedSnapshots)
        {
            var aside = _directory.SetAside(file, isDamaged);
            _log.SetAside(aside);
        }
    }
}
