using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Node.Disk.History;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Snapshots;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Disk.Values;
using PaxosStore.Node.Facade;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Lifecycle.Fencing;
using PaxosStore.Node.Lifecycle.Joining;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Rules.Requests;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>Builds the actors from the parts of a member. Each gets its rules, and only what it uses.</summary>
internal sealed class MemberServices(MemberContext context, FactWriters writers, KvStateMachine state, ILogger log)
{
    public required PaxosKvStore Store { get; init; }

    public required DataDirectory Directory { get; init; }

    public required MemberStart Start { get; init; }

    public required SplitBrainGuard Guard { get; init; }

    /// <summary>Stops the member with a message for the operator.</summary>
    public required Action<string> Fail { get; init; }

    public CancellationToken Stopping { get; init; }

    /// <summary>Keeps the compacted history.</summary>
    public HistoryThread? History { get; init; }

    /// <summary>Writes the large values.</summary>
    public ValueWorker? Values { get; init; }

    /// <summary>Repairs the damaged values.</summary>
    public RepairWorker? Repair { get; init; }

    /// <summary>Writes a journal in a database; null for one of files.</summary>
    public IJournalWriter? JournalWriter { get; init; }

    public LogApplier Applier { get; } =
        new(state, context.Facts, writers.Applied, writers.Watchdog, context.Clock, log)
        {
            Name = context.Settings.Name,
            MaxFeatureLevel = context.Settings.MaxFeatureLevel,
            AddRoutes = context.Routes.Add,
        };

    private MemberSettings Settings => context.Settings;

    /// <summary>Makes the start durable, and builds the roles from the disk.</summary>
    public async Task<StartupState> LoadAsync(ActorSystem system, JoinStep? joined)
    {
        var startup = await Start
            .RunAsync(context, writers.Identity, Applier, system, joined, Guard, History, Values, Repair, Stopping)
            .ConfigureAwait(false);
        var monitor = new DatabaseMonitor(Directory, writers.Database, log, Fail);
        JournalWriter?.Begin(context.Identity.PersistenceId, startup.LastWrite, monitor);
        return startup;
    }

    public Props CreateSupervisor() => Props.Create(() => new MemberSupervisor(context, this, writers.Life, log));

    public Props CreateJoiner(JoinAttempt attempt) =>
        Props.Create(() => new JoinActor(context, attempt, writers.JoinProgress, log));

    public Props CreateFacade()
    {
        var timeout = Settings.RequestTimeout;
        var rules = new FacadeRules(
            context.Facts,
            new RequestTracker(context.View, timeout, Settings.ElectionTimeout, MemberIdentity.CreateRandomId),
            new ChangeTracker(timeout, Settings.ElectionTimeout / 4, (long)(MemberIdentity.CreateRandomId() >> 2))
        );
        var outages = new OutageRules(context.Facts, timeout, log);
        var post = PostToDiskWorkers;
        return Props.Create(() =>
            new KvFacadeActor(
                rules,
                outages,
                Store.Inbox,
                context.Routes,
                context.Clock,
                writers.RejectedHandOvers,
                writers.Service,
                post
            )
        );
    }

    public Props CreateProposer(Roles roles)
    {
        var rules = new ProposerRules(roles, context.Facts, log);
        return Props.Create(() =>
            new ProposerActor(rules, context.Routes, context.Clock, writers.Leadership, context.Metrics.LeaderChanges)
        );
    }

    public Props CreateAcceptor(Roles roles, DiskSpace disk)
    {
        var rules = new AcceptorRules(roles, context.Facts, disk.RecordJournal, log)
        {
            Owner = context.Identity.ToRecord(Settings.Name),
        };
        var journal = new AcceptorJournal(context.Identity.PersistenceId, context.Metrics.RecordJournalWrite);
        return Props.Create(() =>
            new AcceptorActor(rules, journal, context.Routes, context.Clock, writers.Acceptor, log)
        );
    }

    public Props CreateLearner(StartupState startup)
    {
        // Akka keeps the Props, and all that they capture, for the actor's lifetime. Leave out the loaded state, or its
        // memory could never be freed after newer data has replaced it.
        var (roles, _, snapshot) = startup;
        var headStart = StoragePolicy.GetHeadStart(roles.Learner.ActiveConfigurations[^1].Configuration, context.Self);
        var policy = new StoragePolicy(Settings.SnapshotCount, startup.JournalBase.Number, headStart)
        {
            OldestSlot = startup.OldestSlot?.Number,
        };
        policy.OnApplied(startup.ReplayedBytes);
        var checksums = new ChecksumRules(roles, state, context.Facts, Settings.HeartbeatInterval, log);
        var disk = new LearnerDisk(context.Self, OpenSnapshots, History?.Worker, Values, Stopping);
        return Props.Create(() =>
            new LearnerActor(roles, Applier, checksums, disk, context.Routes, context.Clock, writers.Learner)
        );

        SnapshotKeeper OpenSnapshots(ISnapshotHost host) =>
            new(host, policy, roles, state, Start.Files, snapshot, Directory.Space, log, Stopping);
    }

    private void PostToDiskWorkers(PeerMessage message)
    {
        if (!context.IsMember(message.From))
        {
            return;
        }

        if (message.Message is HistoryRequest or HistoryPiece)
        {
            History?.Worker.Post(message.From, message.Message);
        }
        else
        {
            Repair?.Post(message.From, message.Message);
        }
    }
}
