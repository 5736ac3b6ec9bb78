using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Snapshots;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Lifecycle.Fencing;
using PaxosStore.Node.Lifecycle.Joining;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Lifecycle.Startup;

/// <summary>The result of <see cref="MemberStart.JoinAsync"/>, without which no start can commit.</summary>
/// <param name="Step">The last step of the <see cref="JoinAttempt"/>, or null if the member needed none.</param>
internal sealed record JoinResult(JoinStep? Step);

/// <summary>
/// Executes a <see cref="StartPlan"/>. Writing the identity file commits the plan. If the member crashes before that
/// write, the next start makes the same decision. If it crashes afterward, the next start completes the plan.
/// </summary>
/// <remarks>
/// <c>PaxosMember.Start</c> tells the whole start. Each stage needs the result of the one before it:
/// <see cref="Survey"/>, <see cref="JoinAsync"/>, <see cref="CommitAsync"/> and <see cref="CommittedStart.Replay"/>.
/// </remarks>
internal sealed class MemberStart
{
    private readonly DataDirectory _directory;
    private readonly ILogger _log;
    private readonly DatabaseSurvey? _database;

    // Cleared by CommitAsync, so that the journal's records and a replaced state do not stay in memory.
    private (StartPlan Plan, DirectorySurvey Survey)? _pending;

    /// <summary>Reads the directory and creates the plan without modifying any file.</summary>
    /// <exception cref="MemberStartupException">The member cannot start. The message gives the remedy.</exception>
    private MemberStart(
        MemberSettings settings,
        DataDirectory directory,
        ILogger log,
        DatabaseSurvey? database,
        Func<string?>? findNearbyData
    )
    {
        _directory = directory;
        _log = log;
        _database = database;
        var flags = GetFlags(settings);
        var survey = ReadDirectory(flags);
        var outcome = StartDecision.Decide(survey.Facts, flags);

        // Only this plan needs the search, which may ask a bucket.
        if (outcome is StartPlan { MayBootstrapByFlags: true } && findNearbyData?.Invoke() is { } nearby)
        {
            outcome = StartDecision.Decide(survey.Facts with { NearbyData = nearby }, flags);
        }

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

        if (plan.LacksBootstrapRequest)
        {
            WaitReason = Refusals.EmptyDirectory(flags.Names);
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

    /// <summary>Tells the operator why an empty directory bootstraps no cluster; null for any other start.</summary>
    public string? WaitReason { get; }

    /// <summary>The member's snapshots.</summary>
    public SnapshotFiles Files { get; }

    /// <summary>Makes the plan, and only then claims the directory, so that a refusal changes no file.</summary>
    /// <exception cref="MemberStartupException">The member cannot start. The message gives the remedy.</exception>
    public static MemberStart Survey(
        MemberSettings settings,
        DataDirectory directory,
        ILogger log,
        DatabaseSurvey? database = null,
        Func<string?>? findNearbyData = null
    )
    {
        var start = new MemberStart(settings, directory, log, database, findNearbyData);
        directory.Claim();
        start.AdoptDirectory();
        return start;
    }

    /// <summary>
    /// Makes durable what the survey has found, and the ID of a directory that no cluster names yet. The member must
    /// own the directory.
    /// </summary>
    /// <exception cref="MemberStartupException">The directory can't be written.</exception>
    private void AdoptDirectory()
    {
        try
        {
            _directory.FlushNames();
            if (_pending is ({ Joining: { } joining }, var survey) && joining != survey.Facts.Joining)
            {
                _directory.Markers.WriteJoining(joining);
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

    /// <summary>Bootstraps or joins a cluster, unless one names the directory already.</summary>
    /// <param name="runAttempt">Runs an attempt with the peers, and returns its last step.</param>
    /// <exception cref="MemberStartupException">The member must not join. The message gives the remedy.</exception>
    public async Task<JoinResult> JoinAsync(Func<JoinAttempt, Task<JoinStep>> runAttempt)
    {
        var step = CreateJoinAttempt() is { } attempt ? await runAttempt(attempt).ConfigureAwait(false) : null;
        return step is JoinStep.GiveUp refusal
            ? throw new MemberStartupException(refusal.Reason)
            : new JoinResult(step);
    }

    /// <summary>Makes the plan durable, and publishes the member's final identity.</summary>
    /// <param name="join">How the member has found its cluster.</param>
    /// <param name="context">The member.</param>
    /// <param name="identity">Publishes the identity.</param>
    /// <param name="system">The member's ActorSystem, which reads a journal in a database.</param>
    /// <param name="guard">Asks the members of a cluster that this one replaces.</param>
    /// <param name="cancellation">Ends the start.</param>
    public async Task<CommittedStart> CommitAsync(
        JoinResult join,
        MemberContext context,
        FactWriter<IdentityFacts> identity,
        ActorSystem system,
        SplitBrainGuard guard,
        CancellationToken cancellation
    )
    {
        var joined = join.Step;
        var (plan, survey) = _pending ?? throw new InvalidOperationException("The member has started before.");
        _pending = null;
        using var backupFile = survey.BackupFile;

        var rows = survey.Facts.Rows;
        plan = CompletePlan(plan, joined, survey.Facts);
        if (plan.Damage is not null)
        {
            var aside = _directory.Quarantine.SetAsideMember();
            _log.SetAside(aside);
            survey = new DirectorySurvey(new DiskFacts(), SnapshotSurvey.None);
        }

        var snapshots = survey.Snapshots;
        var source =
            _database is not null && survey.Facts.Journal is { Segments.Count: 0, Owners: [var owner] }
                ? _database.OpenJournal(system, owner, cancellation)
                : JournalContents.OpenFiles(DataDirectory.GetJournalPath(_directory.Path));
        if (plan.Identity.IsFormat1)
        {
            var migration = new Format1Migration(_directory, Files, plan, source);
            snapshots = await OwnThread
                .RunAsync(() => migration.Run(survey.Snapshots, Settings.Paxos, cancellation), cancellation)
                .ConfigureAwait(false);
            plan = plan with { Identity = migration.GetIdentity() };
        }

        Files.DeleteUnfinished();
        if (survey.Backup is { } backup)
        {
            snapshots = await SaveBackupAsync(backup, plan, survey, cancellation).ConfigureAwait(false);
        }

        // A recovery or a restore must not replace a cluster that still works. Ask its members as late as possible,
        // just before the identity file commits the new cluster. Saving a large backup takes long, and the old cluster
        // could return meanwhile.
        if (joined is JoinStep.Bootstrap)
        {
            var generation = await CreateGenerationAsync(plan, guard, context).ConfigureAwait(false);
            plan = plan with { Identity = plan.Identity with { Generation = generation } };
        }

        // A rollback spans one level, like an upgrade. An older version must refuse the directory from now on: it would
        // not find a journal that this one has moved to another table, and would vote without its earlier votes.
        var level = Math.Max(plan.Identity.FeatureLevel, Settings.MinFeatureLevel);
        plan = plan with { Identity = plan.Identity with { FeatureLevel = level } };
        cancellation.ThrowIfCancellationRequested();
        _directory.IdentityStore.Write(plan.Identity);
        LogEntry(plan, snapshots, hasEntered: joined is JoinStep.Bootstrap or JoinStep.Enter);
        SetAsideUnused(plan, survey.Facts, snapshots);
        FormerJournals.SetAside(plan, rows, _directory, _log);
        DeleteMarkerFiles();

        identity.Publish(new IdentityFacts(plan.Identity.Owner, plan.Identity.Generation));
        return new CommittedStart(context, system, plan, snapshots, source, Files, _log);
    }

    private JoinAttempt? CreateJoinAttempt()
    {
        if (_pending?.Plan is not { Joining: { } joining } plan)
        {
            return null;
        }

        var run = MemberIdentity.CreateRandomId();
        var request = new JoinRequest(Settings.ClusterToken, Settings.Name, plan.PeerUrl, joining.DirectoryId, run)
        {
            BootstrapDigest = joining.BootstrapDigest,
            AllowsChange = Settings.AutoJoin,
        };
        var named = Settings.InitialCluster.Values.Concat(Settings.JoinUrls).Select(MemberSettings.FormatUrl);
        var peers = plan.Backup?.Request.RecoveredFrom is null ? named : [];
        return new JoinAttempt(request, peers.Concat(plan.FormerPeers), Settings.Paxos)
        {
            ListenTime = Settings.ListenTime,
            Restores = plan.Backup is not null,
        };
    }

    /// <summary>Adds the identity that a new member has got by bootstrapping or joining a cluster.</summary>
    private static StartPlan CompletePlan(StartPlan plan, JoinStep? joined, DiskFacts facts)
    {
        if (joined is JoinStep.Bootstrap bootstrap)
        {
            // The member that leads a bootstrap draws the cluster's ID; the others get it from the cluster that they
            // join. The generation is only a placeholder until CreateGenerationAsync.
            var placeholder = Generation.First(MemberIdentity.CreateRandomId(), unixMs: 0);
            plan = StartDecision.Enter(plan, StartDecision.Bootstrap(plan, bootstrap, placeholder));
        }
        else if (joined is JoinStep.Enter entry)
        {
            plan = StartDecision.Enter(plan, entry);
        }

        return plan.Action == StartAction.Resume ? plan : FormerJournals.TakeOver(plan, facts);
    }

    /// <summary>
    /// Returns the generation of the cluster that this member bootstraps. A restored cluster needs a later generation
    /// than the cluster that it replaces, in order to fence the old members, so they are asked for theirs.
    /// </summary>
    private async Task<Generation> CreateGenerationAsync(StartPlan plan, SplitBrainGuard guard, MemberContext context)
    {
        var answers = await AskOldMembersAsync(plan.Backup, guard).ConfigureAwait(false);
        var replaced = plan.Backup?.Replaced?.Generation;
        var clusterId = plan.Identity.Owner.ClusterId;
        return new SplitBrainRules().CreateGeneration(replaced, answers, clusterId, context.Clock.Now.WallClock);
    }

    /// <summary>
    /// Deletes the files that apply to one start only. That must follow the write of the identity file, or a crash in
    /// between would lose the operator's request.
    /// </summary>
    private void DeleteMarkerFiles() =>
        _directory.Markers.Delete(
            DataFileNames.Restore,
            DataFileNames.Backup,
            DataFileNames.WithoutStandby,
            DataFileNames.Bootstrap,
            DataFileNames.Joining
        );

    private static StartFlags GetFlags(MemberSettings settings)
    {
        var owner = new MemberIdentity(
            ClusterId: 0,
            new MemberId(settings.InitialMemberId),
            MemberIdentity.CreateRandomId(),
            AddressId: settings.InitialMemberId
        );
        var initialMember = new DirectoryIdentity(
            owner,
            settings.Name,
            LogBase.Initial(MemberIdentity.FirstConfiguration(settings))
        )
        {
            Storage = settings.Sql is null ? JournalKind.Files : JournalKind.Sql,
            Token = settings.ClusterToken,
            InitialCluster = settings.InitialCluster,
        };
        return new StartFlags(Path.TrimEndingDirectorySeparator(settings.DataDirectory), initialMember)
        {
            Names = settings.Names,
            Now = TimeProvider.System.GetUtcNow(),
            BootstrapDigest = settings.BootstrapDigest,
            AutoBootstrap = settings.AutoBootstrap,
            JoinsByUrl = settings.JoinUrls.Any(url => url != settings.AdvertisePeerUrl),
            Joins = settings.ClusterState == ClusterState.Existing || settings.JoinUrls.Count > 0,
            IsMarkedExisting = settings.ClusterState == ClusterState.Existing,
            HasPeers = settings.InitialCluster.Count > 1 || settings.JoinUrls.Any(u => u != settings.AdvertisePeerUrl),
            MembersMoved = settings.MembersMoved,
            MaxFeatureLevel = settings.MaxFeatureLevel,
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
        var wouldBootstrap = flags.AutoBootstrap && !flags.Joins;
        var overridden = settings with
        {
            InitialMemberUrls = wouldBootstrap
                ? [.. settings.InitialCluster.Values.Select(MemberSettings.FormatUrl)]
                : [],
            ClusterToken = identity.Token,
            InitialCluster =
                flagsOmitPeers && !settings.MembersMoved ? identity.InitialCluster : settings.InitialCluster,
            AdvertisePeerUrl = peerUrl,
            ListenPeerUrl = listensAtPeerUrl ? peerUrl : settings.ListenPeerUrl,
            ListensForPeers = settings.ListensForPeers || plan.ListsPeers,
        };
        if (peerUrl != settings.AdvertisePeerUrl)
        {
            overridden.CheckSchemes();
        }

        overridden.PeerTls.CheckRestrictionsApply(overridden.ListenPeerUrl);
        return overridden;
    }

    /// <summary>
    /// Returns what the members of a replaced cluster answer. A refusal stays in the request file. Otherwise a service
    /// manager would keep restarting this member, and it would take over in the next outage with its outdated data.
    /// </summary>
    /// <exception cref="MemberStartupException">They object.</exception>
    private async Task<IEnumerable<Greeting>> AskOldMembersAsync(PendingRestore? restore, SplitBrainGuard guard)
    {
        if (restore is not { Replaced: { } origin, Request: var request })
        {
            return [];
        }

        var old = await guard.AskOldMembersAsync(origin).ConfigureAwait(false);
        if (!request.IsForced && old.FindObjection(request) is { } objection)
        {
            var reason = Refusals.StillRuns(_directory.Path, request, objection).Reason;
            _directory.Markers.Write(DataFileNames.Restore, (request with { Refusal = reason }).ToJson());
            throw new MemberStartupException(reason);
        }

        return old.TrustedAnswers;
    }

    private void LogEntry(StartPlan plan, SnapshotSurvey snapshots, bool hasEntered)
    {
        var (owner, generation) = (plan.Identity.Owner, plan.Identity.Generation);
        if (hasEntered)
        {
            _log.Joining($"this is the new member {owner.Self} of cluster {owner.ClusterId:x}");
        }

        if (plan.Backup is { } backup)
        {
            var what = backup.Request.RecoveredFrom is null
                ? "starting a new cluster from a backup"
                : "recovered as a new single-member cluster";
            _log.NewCluster(
                $"{what}: id={owner.ClusterId:x} store={generation.StoreId:x} generation={generation.Number} "
                    + $"slot={backup.Slot.Number} revision={snapshots.State!.View.Revision}"
            );
        }
    }

    /// <summary>
    /// Writes the state of a backup as the first snapshot. A failed attempt must leave its space on the disk to the
    /// next one.
    /// </summary>
    private async Task<SnapshotSurvey> SaveBackupAsync(
        KvStateMachine backup,
        StartPlan plan,
        DirectorySurvey survey,
        CancellationToken cancellation
    )
    {
        // Delete the value files that no snapshot uses, such as those of an interrupted attempt. Skip that if some
        // snapshot is unusable: it may need these files, and SetAsideUnused keeps them with it.
        var kept = GetValueFiles(survey.Snapshots);
        if (Files.PathsExcept(survey.Snapshots.Usable).Count == 0)
        {
            Files.Values.Discard(Files.Values.All.Where(file => !kept.Contains(file.Number)));
        }

        KvStateMachine state;
        try
        {
            state = CopyValues(backup);
        }
        finally
        {
            Files.Values.DeleteUnused(kept);
        }

        survey.BackupFile?.Dispose();
        var manifest = await OwnThread
            .RunAsync(() => Files.Write(state.View, plan.Identity.Start, _directory.Space, cancellation), cancellation)
            .ConfigureAwait(false);
        return new SnapshotSurvey(state, [manifest]);
    }

    private static HashSet<int> GetValueFiles(SnapshotSurvey snapshots) =>
        [.. snapshots.Usable.SelectMany(snapshot => snapshot.Locations.Files)];

    /// <summary>Returns a state whose large values are durable in new files, so that it needs no older ones.</summary>
    private KvStateMachine CopyValues(KvStateMachine state)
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
            return reader.Complete();
        }
        finally
        {
            appender.Discard();
        }
    }

    private DirectorySurvey ReadDirectory(StartFlags flags)
    {
        try
        {
            return DirectorySurvey.Read(_directory, flags, _database, _log);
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
        if (plan.Journal is null && facts.Journal.Segments.Count > 0)
        {
            var aside = _directory.Quarantine.SetAside(DataDirectory.GetJournalPath(_directory.Path));
            _log.SetAside(aside);
        }

        var unusedSnapshots = Files.PathsExcept(snapshots.Usable);
        var kept = GetValueFiles(snapshots);
        Files.Values.DeleteUnused(kept);
        var unusedValues = Files.Values.All.Where(file => !kept.Contains(file.Number)).ToList();
        if (unusedSnapshots.Count > 0 && unusedValues.Count > 0)
        {
            _log.SetAside(_directory.Quarantine.SetAside(unusedValues));
        }
        else if (plan.Journal is null)
        {
            // No snapshot refers to these files, and no journal will be replayed that could, so they are garbage.
            Files.Values.Discard(unusedValues);
        }

        foreach (var file in unusedSnapshots)
        {
            var aside = _directory.Quarantine.SetAside(file);
            _log.SetAside(aside);
        }
    }
}
