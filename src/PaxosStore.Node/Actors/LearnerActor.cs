using System.Collections.Immutable;
using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.History;
using PaxosStore.Node.Integrity;
using PaxosStore.Node.Journal;
using PaxosStore.Node.Runtime;
using PaxosStore.Node.Snapshots;
using PaxosStore.Node.Startup;
using PaxosStore.Node.Storage;
using PaxosStore.Node.Values;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Drives <see cref="Roles.Learner"/>, applies the chosen values to the key-value state, and requests
/// snapshots of it.
/// </summary>
internal sealed class LearnerActor : UntypedActor
{
    private const int SlicesPerTick = 12;
    private const int RetryDelayInAttempts = 4;
    private static readonly TimeSpan WatchdogInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan MinRetryDelay = TimeSpan.FromSeconds(1);

    private readonly MemberContext _context;
    private readonly KvStateMachine _state;
    private readonly HistoryWorker? _history;
    private readonly ValueWorker? _valueWriter;
    private readonly DiskSpace _disk;
    private readonly ValueFiles _values;
    private readonly IActorRef _facade;
    private readonly IActorRef _snapshots;
    private readonly IActorRef _parent;
    private readonly ILogger _log;
    private readonly Roles _roles;
    private readonly ChecksumLedger _checksums;
    private readonly SnapshotTrigger _snapshotTrigger;
    private readonly ErasureTracker _erasure;
    private readonly LogThrottle _rejections = new(TimeProvider.System);
    private readonly ICancelable _watchdogTimer;
    private ImmutableArray<EffectiveConfiguration> _activeConfigurations;
    private Configuration _appliedConfiguration;
    private bool _needsSnapshot;
    private TimeSpan _snapshotStartedAt;
    private TimeSpan _nextSnapshotAt;
    private long? _receivingSlot;
    private bool _mayServe;
    private long _loggedPins;

    public LearnerActor(
        MemberContext context,
        StartupState startup,
        DataDirectory directory,
        KvStateMachine state,
        IActorRef facade,
        IActorRef snapshots,
        IActorRef parent,
        ILogger log,
        HistoryWorker? history,
        ValueWorker? valueWriter
    )
    {
        _context = context;
        _roles = startup.Roles;
        _disk = directory.Space;
        _values = directory.Values;
        _state = state;
        _history = history;
        _valueWriter = valueWriter;
        _facade = facade;
        _snapshots = snapshots;
        _parent = parent;
        _log = log;
        _appliedConfiguration = Learner.ActiveConfigurations[^1].Configuration;
        var headStart = SnapshotTrigger.GetHeadStart(_appliedConfiguration, context.Self);
        var snapshotBytes = startup.Snapshots is [var newest, ..] ? newest.FileBytes : 0;
        _snapshotTrigger = new SnapshotTrigger(context.Settings.SnapshotCount, snapshotBytes, headStart: headStart);
        _snapshotTrigger.OnApplied(startup.ReplayedBytes);
        _erasure = new ErasureTracker(startup.JournalBase.Number);
        _needsSnapshot = _values.All.Any(file => file.ErasedAtSlot != state.View.Cluster.ErasedAtSlot);
        _checksums = new ChecksumLedger(context.Self, context.Settings.HeartbeatInterval);
        _checksums.Record(Learner.LastDeliveredSlot, Learner.Base.Hash, state.View.Checksum);

        // The scheduler's thread runs this check, because a stuck learner handles no message.
        _watchdogTimer = Context.System.Scheduler.Advanced.ScheduleRepeatedlyCancelable(
            WatchdogInterval,
            WatchdogInterval,
            () => context.Watchdog.LogIfSlow(context.Elapsed, log)
        );
        UpdateRoutes();
        foreach (var output in _roles.BeginLearner(context.Now))
        {
            Dispatch(output);
        }

        _checksums.Tick(context.Elapsed, context.ActiveConfigurations[^1]);
        CompareChecksums();
    }

    private Learner Learner => _roles.Learner;

    protected override void PostStop() => _watchdogTimer.Cancel();

    protected override void OnReceive(object message)
    {
        // A corrupt member keeps its data as it is, because no other member may have its writes.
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
                _checksums.Tick(_context.Elapsed, _context.ActiveConfigurations[^1]);
                TrimHistory();
                RenewJournalAfterErasure();
                DropOlderSnapshotIfNeeded();
                TakeSnapshotIfDue();
                if (_state.CancelledPins > _loggedPins)
                {
                    _loggedPins = _state.CancelledPins;
                    _log.PinCancelled(_state.Memory.CapacityBytes);
                }

                break;
            case SnapshotPieceStored m:
                RequireMemory(MemoryLimit.MayLoad(_state.Memory, m.StateBytes));
                Dispatch(_roles.OnPieceStored(_context.Elapsed));
                break;
            case SnapshotReceived m:
                Install(m);
                break;
            case SnapshotRejected m:
                if (_rejections.ShouldLog(m.Reason))
                {
                    _log.SnapshotRejected(m.Reason);
                }

                _roles.AbandonSnapshotTransfer();
                break;
            case SnapshotNeeded:
                _needsSnapshot = true;
                break;
            case SnapshotTaken m:
                OnSnapshotTaken(m);
                break;
        }

        CompareChecksums();
    }

    private void OnPeer(PeerMessage m)
    {
        if (m.Message is not StateChecksum checksum)
        {
            Dispatch(_roles.Step(Role.Learner, m.From, m.Message, _context.Now));
        }
        else if (!_context.Newest.IsVoter(m.From) && _roles.Introduce(m.From) is { } report)
        {
            // An image from before the cluster grew replaces itself, and a comparison would wait for an operator. A
            // known voter gets its answer at once: it may need it to learn that the others have lost its writes.
            _context.Routes.Send(report);
        }
        else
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
            _snapshotTrigger.OnPieceRequested(serve.Request);
            _snapshots.Tell(new ServeSnapshotPiece(serve.To, serve.Request));
        }

        if (output.PieceToStore is { } piece)
        {
            _receivingSlot = piece.Base.Through.Number;
            _snapshots.Tell(new ReceiveSnapshotPiece(piece));
        }

        // Update the routes before Apply announces a membership change.
        UpdateRoutes();
        for (var i = 0; i < output.ValuesToApply.Count; i++)
        {
            Apply(output.ValuesToApply[i]);
        }

        if (_state.View.AppliedSlot >= _receivingSlot)
        {
            EndTransfer();
        }

        _context.RecordChosen(Learner.HighestChosenSlot.Number);
        _context.Routes.Send(output.MessagesToSend);
        if (output.ValuesToApply.Count > 0)
        {
            TakeSnapshotIfDue();
        }
    }

    private void EndTransfer()
    {
        if (_receivingSlot is not null)
        {
            _receivingSlot = null;
            _snapshots.Tell(new SnapshotObsolete());
        }
    }

    private void RenewJournalAfterErasure()
    {
        if (_erasure.TryBegin(_state.View.Cluster.ErasedAtSlot, _context.Elapsed))
        {
            _context.Routes.Forward(new RenewJournal(), Role.Acceptor);
        }

        var awaitsSlot =
            !_snapshotTrigger.IsRunning
            && !_needsSnapshot
            && _erasure.AwaitsSlot(_state.View.AppliedSlot, _context.Elapsed);
        _context.Facts.Update(facts => facts with { AwaitsSlot = awaitsSlot });
    }

    /// <summary>Waits for a running snapshot, whose file makes the disk look fuller than it will be.</summary>
    private void DropOlderSnapshotIfNeeded()
    {
        if (!_snapshotTrigger.IsRunning && _disk.Budget.KeepsOneSnapshot)
        {
            _snapshots.Tell(KeepOneSnapshot.Instance);
        }
    }

    private void TakeSnapshotIfDue()
    {
        var view = _state.View;
        var budget = _disk.RecordState(
            view.SnapshotBytes,
            view.Cluster.Settings.QuotaBytes,
            view.LargeBytes,
            _values.Bytes
        );
        var now = _context.Elapsed;
        var isDue =
            _snapshotTrigger.IsDue(SnapshotTrigger.GetWeight(view), view.LargeBytes)
            || _snapshotTrigger.IsUrgent(budget)
            || _snapshotTrigger.IsCleaningUrgent(budget)
            || _erasure.NeedsSnapshot(view.AppliedSlot, now)
            || _needsSnapshot;
        if (isDue && !_snapshotTrigger.IsRunning && now >= _nextSnapshotAt && !Learner.IsFetchingSnapshot)
        {
            EndTransfer();
            _needsSnapshot = false;
            _snapshotStartedAt = now;
            _erasure.OnSnapshotStarted(view.AppliedSlot, now);
            _snapshotTrigger.OnSnapshotStarted();
            _snapshotTrigger.OnCleaningStarted(budget);
            var pin = _state.PinView(isOptional: false);
            var collection = new ValueCollection(_values, _state, pin, _history?.GetQueuedValues() ?? [])
            {
                IsUrgent = budget.NeedsCleaning,
            };
            _snapshots.Tell(new TakeSnapshot(pin, Learner.Base, collection));
        }
    }

    /// <summary>A failed snapshot is repeated after a delay, because a journal without room no longer grows.</summary>
    private void OnSnapshotTaken(SnapshotTaken m)
    {
        _snapshotTrigger.OnSnapshotFinished(m.Bytes);
        DropOlderSnapshotIfNeeded();
        if (m.Bytes > 0 && _erasure.OnSnapshotWritten())
        {
            _snapshots.Tell(KeepOneSnapshot.Instance);
        }

        if (m.MustRepeat)
        {
            var delay = RetryDelayInAttempts * (_context.Elapsed - _snapshotStartedAt);
            _nextSnapshotAt = _context.Elapsed + (delay > MinRetryDelay ? delay : MinRetryDelay);
            _needsSnapshot = true;
        }
    }

    private void Apply(ChosenValue chosen)
    {
        var (slot, value, adoptedConfiguration, _, hash) = chosen;
        var batch = chosen.ToBatch();
        var workBefore = _state.View.Work;
        _context.Watchdog.Begin(batch, _context.Elapsed);
        var commands = ApplyFailedException.ApplyOrThrow(_state, batch);
        _context.Watchdog.End(_context.Elapsed, _log);
        var view = _state.View;
        RequireSupportedLevel(view);
        RequireMemory(MemoryLimit.Holds(_state.Memory, view));
        _context.RecordApplied(view, _context.Elapsed);
        _snapshotTrigger.OnApplied(value.Size, view.Work - workBefore);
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

    private void Install(SnapshotReceived received)
    {
        if (received.Base.Through > Learner.LastDeliveredSlot)
        {
            RequireSupportedLevel(received.State.View);
            RequireMemory(MemoryLimit.Holds(_state.Memory, received.State.View));
            _state.Install(received.State);

            // The value files of the replaced state go with the next collection.
            _needsSnapshot |= _values.Bytes > 0;
            _appliedConfiguration = received.Base.Configurations[^1].Configuration;
            _checksums.Record(received.Base.Through, received.Base.Hash, _state.View.Checksum);

            // A read that this state answers must find the members of this state.
            _context.SetConfigurations(received.Base.Configurations);
            _context.RecordApplied(_state.View, _context.Elapsed);
            _snapshotTrigger.OnInstalled(received.Bytes);
            _facade.Tell(new StateInstalled(_state.View), ActorRefs.NoSender);
            _log.SnapshotInstalled(received.Base.Through.Number, received.Bytes);
        }

        received.Values.Close();
        Dispatch(_roles.Install(received.Base, _context.Elapsed));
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
