using System.Collections.Immutable;
using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Disk.History;
using PaxosStore.Node.Disk.Snapshots;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Disk.Values;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>Drives <see cref="Roles.Learner"/>, and applies the chosen values to the key-value state.</summary>
internal sealed partial class LearnerActor : UntypedActor, IDisposable
{
    private const int SlicesPerTick = 12;
    private static readonly TimeSpan WatchdogInterval = TimeSpan.FromSeconds(10);

    private readonly MemberContext _context;
    private readonly KvStateMachine _state;
    private readonly HistoryWorker? _history;
    private readonly ValueWorker? _valueWriter;
    private readonly IActorRef _facade;
    private readonly SnapshotKeeper _snapshots;
    private readonly IActorRef _parent;
    private readonly ILogger _log;
    private readonly Roles _roles;
    private readonly ChecksumLedger _checksums;
    private readonly CancellationToken _stopping;
    private readonly ICancelable _watchdogTimer;
    private ImmutableArray<EffectiveConfiguration> _activeConfigurations;
    private Configuration _appliedConfiguration;
    private bool _mayServe;
    private long _loggedPins;

    public LearnerActor(
        MemberContext context,
        StartupState startup,
        MemberServices services,
        IActorRef facade,
        IActorRef parent
    )
    {
        _context = context;
        _roles = startup.Roles;
        _state = services.State;
        _history = services.History;
        _valueWriter = services.Values;
        _facade = facade;
        _parent = parent;
        _log = services.Log;
        _stopping = services.Stopping;
        _appliedConfiguration = Learner.ActiveConfigurations[^1].Configuration;
        var headStart = StoragePolicy.GetHeadStart(_appliedConfiguration, context.Self);
        var policy = new StoragePolicy(context.Settings.SnapshotCount, startup.JournalBase.Number, headStart)
        {
            OldestSlot = startup.OldestSlot?.Number,
        };
        policy.OnApplied(startup.ReplayedBytes);
        _snapshots = new SnapshotKeeper(
            this,
            policy,
            _roles,
            _state,
            services.Start.Files,
            startup.Snapshot,
            services.Directory.Space,
            _log,
            _stopping
        );
        _checksums = new ChecksumLedger(context.Self, context.Settings.HeartbeatInterval);
        if (MayCompare)
        {
            _checksums.Record(Learner.LastDeliveredSlot, Learner.Base.Hash, _state.View.Checksum);
        }

        // The scheduler's thread runs this check, because a stuck learner handles no message.
        _watchdogTimer = Context.System.Scheduler.Advanced.ScheduleRepeatedlyCancelable(
            WatchdogInterval,
            WatchdogInterval,
            () => context.Watchdog.LogIfSlow(context.Elapsed, _log)
        );
        UpdateRoutes();
        foreach (var output in _roles.BeginLearner(context.Now))
        {
            Dispatch(output);
        }

        ReportChecksum();
        CompareChecksums();
    }

    private Learner Learner => _roles.Learner;

    // A state that waits for a snapshot is behind the learner's slot, so the peers would take it for corrupt.
    private bool MayCompare => !_state.NeedsSnapshot;

    /// <inheritdoc/>
    public void Dispose() => _snapshots.Dispose();

    protected override void PostStop()
    {
        _watchdogTimer.Cancel();
        _context.SnapshotWork = Task.WhenAll(_backgroundWork);
        Dispose();
    }

    protected override void OnReceive(object message)
    {
        // After a checksum mismatch, ignore all messages, so that no snapshot replaces this member's data. It may hold
        // the only copy of some writes.
        if (_checksums.CorruptSlot is not null)
        {
            return;
        }

        _roles.IsApplyBehind = _valueWriter?.IsBehind == true;
        switch (message)
        {
            case PeerMessage m when _context.Routes.Accepts(m):
                OnPeer(m);
                break;
            case Tick:
                Dispatch(_roles.Tick(Role.Learner, _context.Now));
                ReportChecksum();
                TrimHistory();
                _snapshots.Tick();
                if (_snapshots.IsStuck)
                {
                    _parent.Tell(MemberFailures.LostValue(_context));
                }

                if (_state.CancelledPins > _loggedPins)
                {
                    _loggedPins = _state.CancelledPins;
                    _log.PinCancelled(_state.Memory.CapacityBytes);
                }

                break;
            case BackgroundWorkEnded m:
                m.Then(m.Error);
                break;
            case SnapshotNeeded:
                _snapshots.RequestSnapshot();
                break;
            case DefragmentRequested:
                _snapshots.Defragment();
                break;
        }

        PublishSnapshotStatus();
        CompareChecksums();
    }

    private void OnPeer(PeerMessage m)
    {
        if (m.Message is not StateChecksum checksum)
        {
            Dispatch(_roles.Step(Role.Learner, m.From, m.Message, _context.Now));
        }
        else if (!_context.Newest.IsVoter(m.From) && !_roles.IsJournalConfirmedBy(m.From))
        {
            // This member may run from an old disk image, taken before the sender joined. Comparing checksums could
            // stop it as corrupt until an operator acts. So send the journal report first: a member whose journal
            // proves outdated replaces itself. A known voter's checksum is compared at once, because that voter may
            // need the answer to learn that the others have lost its writes.
            _context.Routes.Send(_roles.CreateJournalReport(m.From));
        }
        else if (MayCompare)
        {
            _checksums.OnReport(m.From, checksum);
        }
    }

    private void Dispatch(RoleOutput output)
    {
        if (output.Stop == StopReason.Removed)
        {
            // A quorum has released this member, so the change is done. The delay lets its caller get that answer.
            _context.RecordDone(_context.Newest.Version);
            StopLater(HasSuccessor() ? new JournalOutdated() : MemberFailures.Removed(_context));
        }

        if (output.PieceToServe is { } serve)
        {
            _snapshots.Serve(serve.To, serve.Request);
        }

        if (output.PieceToStore is { } piece)
        {
            _snapshots.Receive(piece);
        }

        // Update the routes before Apply announces a membership change.
        UpdateRoutes();
        for (var i = 0; i < output.ValuesToApply.Count; i++)
        {
            Apply(output.ValuesToApply[i]);
        }

        _context.RecordChosen(Learner.HighestChosenSlot.Number);
        _context.Routes.Send(output.MessagesToSend);
        if (output.ValuesToApply.Count > 0)
        {
            _snapshots.TakeSnapshotIfDue();
        }
    }

    private void Apply(ChosenValue chosen)
    {
        var (slot, value, adoptedConfiguration, _, hash) = chosen;
        var batch = chosen.ToBatch();
        var workBefore = _state.View.Work;
        _context.Watchdog.Begin(batch, _context.Elapsed);
        var commands = ApplyFailedException.TryApply(_state, batch);
        _context.Watchdog.End(_context.Elapsed, _log);
        if (commands is null)
        {
            return;
        }

        var view = _state.View;
        RequireSupportedLevel(view);
        RequireMemory(MemoryLimit.Holds(_state.Memory, view));
        _context.RecordApplied(view, _context.Elapsed);
        _snapshots.OnApplied(value.Size, view.Work - workBefore);
        _facade.Tell(new AppliedBatch(view, commands), ActorRefs.NoSender);
        if (adoptedConfiguration is not null)
        {
            RecordChange(adoptedConfiguration, value, view);
        }

        if (value.Next is { } configuration)
        {
            _facade.Tell(new ConfigurationDecided(configuration, adoptedConfiguration is null), ActorRefs.NoSender);
        }

        _checksums.Record(slot, hash, view.Checksum);
    }

    private void RecordChange(Configuration next, Value value, KvView view)
    {
        _context.MemberChanges.Add(_appliedConfiguration, next, value, member =>
            view.Members.GetValueOrDefault(member.Value)?.Name
        );
        _appliedConfiguration = next;
    }

    /// <summary>
    /// Updates the routes after a membership change. Routes to removed members remain, so that they can be notified.
    /// </summary>
    private void UpdateRoutes()
    {
        if (_activeConfigurations == Learner.ActiveConfigurations)
        {
            return;
        }

        var latestConfiguration = Learner.ActiveConfigurations[^1].Configuration;
        if (
            !_activeConfigurations.IsDefault
            && _activeConfigurations[^1].Configuration.Version != latestConfiguration.Version
        )
        {
            _log.Configured(latestConfiguration.ToString());
        }

        _activeConfigurations = Learner.ActiveConfigurations;
        _context.SetConfigurations(_activeConfigurations);
    }

    /// <summary>
    /// Frees a limited amount of the history that compaction discarded. Runs on each tick, so that an idle store also
    /// shrinks.
    /// </summary>
    private void TrimHistory()
    {
        var slices = 0;
        while (slices < SlicesPerTick && _state.TrimHistory())
        {
            slices++;
        }

        if (slices > 0)
        {
            _context.Applied.Update(applied => applied with { View = _state.View });
        }
    }

    /// <summary>
    /// Stops a member whose version is too old for the cluster's feature level. Only a member without a vote can fail
    /// here, because the level is raised only when all voters support it.
    /// </summary>
    private void RequireSupportedLevel(KvView view)
    {
        var level = view.Cluster.Settings.FeatureLevel;
        if (level > _context.Settings.MaxFeatureLevel)
        {
            throw new MemberStartupException(
                $"the cluster is at feature level {level}, but this member supports only level "
                    + $"{_context.Settings.MaxFeatureLevel}: run a newer version, or remove --max-feature-level"
            );
        }
    }

    /// <summary>Stops a member without a vote before it runs out of memory. No quota protects it.</summary>
    private void RequireMemory(bool suffices)
    {
        if (!suffices && !_context.Newest.IsVoter(_context.Self))
        {
            throw new MemberStartupException(MemberFailures.TooLittleMemory(_context, _state.Memory.LimitBytes).Reason);
        }
    }

    private void ReportChecksum()
    {
        if (MayCompare)
        {
            _checksums.Tick(_context.Elapsed, _context.ActiveConfigurations[^1]);
        }
    }

    private void CompareChecksums()
    {
        var leader = _context.Facts.Value.Leader;
        _checksums.Evaluate(_context.Newest, leader == 0 ? null : new MemberId(leader));
        _context.Routes.Send(_checksums.Outbox);
        _checksums.Outbox.Clear();
        foreach (var (member, differsAt) in _checksums.Differences)
        {
            _log.StateDiffers(member.ToString(), differsAt.Number);
        }

        _checksums.Differences.Clear();
        foreach (var member in _checksums.CorruptPeers)
        {
            _parent.Tell(new PeerDiffers(member));
        }

        _checksums.CorruptPeers.Clear();
        if (_checksums.MayServe != _mayServe)
        {
            _mayServe = _checksums.MayServe;
            _facade.Tell(new ServingChange(_mayServe), ActorRefs.NoSender);
        }

        if (_checksums.CorruptSlot is { } slot)
        {
            _context.Facts.Update(facts => facts with { IsCorrupt = true });

            // The delay lets the last reports reach the other members, which raise the alarm.
            StopLater(MemberFailures.Corrupt(_context, slot.Number));
        }
    }

    /// <summary>
    /// Returns whether another directory has replaced this one, which has now returned to its address.
    /// </summary>
    private bool HasSuccessor()
    {
        var address = MemberSettings.FormatUrl(_context.Settings.AdvertisePeerUrl);
        return _context.Newest.Members.Any(member => member.Address == address && member.Directory is not null);
    }

    private void StopLater(object failure) =>
        Context.System.Scheduler.ScheduleTellOnce(_context.Settings.ElectionTimeout, _parent, failure, Self);
}

/// <summary>The log or state of another voter differs from that of a quorum.</summary>
internal sealed record PeerDiffers(MemberId Member) : INoSerializationVerificationNeeded;
