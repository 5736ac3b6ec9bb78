using System.Diagnostics;
using Akka.Actor;
using Akka.Cluster;
using Akka.Event;
using PaxosStore.AkkaNet.Sessions;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Downing;

/// <summary>
/// Connects a <see cref="Participant"/> to the store and to Akka.Cluster. It takes its steps also while a request to
/// the store hangs, because that is when the node may have to down itself.
/// </summary>
internal sealed class DowningActor : ReceiveActor, IWithTimers
{
    // The nodes of a new cluster start one after another, and embedded members serve only when all have started.
    private static readonly TimeSpan QuietStart = TimeSpan.FromMinutes(1);

    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly Cluster _cluster;
    private readonly RosterStore _store;
    private readonly SessionKeeper _sessions;
    private readonly NodeStatus _status;
    private readonly LeasedWork _leases;
    private readonly DowningSettings _settings;
    private readonly string _self;
    private readonly Participant _participant;
    private readonly RegionRetries _retries;
    private Roster? _roster;
    private Work? _work;
    private string? _joinedVia;
    private bool _isBusy;
    private bool _hasWarned;
    private bool _hasReportedWait;

    public DowningActor(Cluster cluster, PaxosStoreExtension extension, DowningSettings settings)
    {
        _cluster = cluster;
        _store = extension.Sessions.Roster!;
        _sessions = extension.Sessions.OfNode;
        _status = extension.Status;
        _leases = extension.Work;
        _settings = settings;
        _self = NodeNames.Of(cluster.SelfUniqueAddress);
        _participant = new Participant(_self, settings);
        _retries = new RegionRetries(extension.Work);
        Receive<Tick>(_ => OnTick());
        Receive<Read>(OnRead);
        Receive<Written>(OnWritten);
        Receive<Failed>(OnFailed);
        Receive<string>(OnProbe);
        Receive<ClusterEvent.MemberRemoved>(OnRemoved);
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        Timers.StartPeriodicTimer(nameof(Tick), new Tick(), DowningSettings.Interval);
        if (_settings.TrustsLeases)
        {
            _cluster.Subscribe(Self, ClusterEvent.InitialStateAsEvents, typeof(ClusterEvent.MemberRemoved));
        }
    }

    private static async Task<object> RunAsync(Func<CancellationToken, Task<object>> request)
    {
        // The client doubles its patience with each attempt, and so would be slow to notice that the store is back.
        using var timeout = new CancellationTokenSource(DowningSettings.MaxGap);
        try
        {
            return await request(timeout.Token).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            return timeout.IsCancellationRequested
                ? new Failed("The store does not answer.", IsOutage: true)
                : new Failed(e.Message, IsOutage: e is PaxosStoreException { Error: StoreError.Unavailable });
        }
    }

    private void Send(Func<CancellationToken, Task<object>> request)
    {
        _isBusy = true;
        RunAsync(request).PipeTo(Self);
    }

    private void OnTick()
    {
        Step(reading: null);
        _retries.SendIfDue(_clock.Elapsed);
        var (now, isCaller) = (_clock.Elapsed, _participant.IsCaller);
        if (!_isBusy && !_status.IsDown && _participant.IsReadDue(now))
        {
            Send(async timeout =>
            {
                var (reading, isUnchanged) = await _store.ReadAsync(now, isCaller, timeout).ConfigureAwait(false);
                return new Read(reading, isUnchanged);
            });
        }
    }

    private void OnRead(Read read)
    {
        _roster = read.Reading.Roster;
        _sessions.KeepOpen();
        var plan = Step(read.Reading);
        if (_sessions.Held is { } session && session.Lease.Id == _participant.AdmittedSession && !_status.IsDown)
        {
            session.Admitted.TrySetResult();
        }

        Send(async timeout =>
        {
            var isWritten = await _store.TryWriteAsync(read.IsUnchanged, plan, timeout).ConfigureAwait(false);
            return new Written(isWritten ? plan : null);
        });
    }

    private void OnWritten(Written written)
    {
        _isBusy = false;
        if (written.Plan?.Roster is { Caller: null } decision)
        {
            _log.Info("Recorded the survivors [{0}] in {1}.", string.Join(", ", decision.Survivors), _store.Key);
        }

        if (_hasWarned)
        {
            _log.Info("The downing provider can use the store again.");
        }

        _hasWarned = false;
        _status.DowningFailure = null;

        // A takeover waits for the step that follows a change of the roster, and leases for the one after an admission.
        if (written.Plan is { Roster: not null } or { Admission: not null })
        {
            OnTick();
        }
    }

    private void OnFailed(Failed failed)
    {
        _isBusy = false;
        _status.DowningFailure = failed.Reason;
        var isStarting = failed.IsOutage && _roster is null && _clock.Elapsed < QuietStart;
        if (!_hasWarned && !isStarting)
        {
            _hasWarned = true;
            _log.Warning("This node can't use {0} in the store, so it downs no peer. {1}", _store.Key, failed.Reason);
        }
    }

    private void OnProbe(string text)
    {
        if (text == ProbeReply.Request)
        {
            Sender.Tell(
                new ProbeReply(
                    _self,
                    _cluster.SelfMember.Status is not (MemberStatus.Removed or MemberStatus.Down)
                ).ToString()
            );
        }
        else if (ProbeReply.Parse(text) is { } reply)
        {
            _participant.OnProbeReply(_clock.Elapsed, reply);
        }
    }

    private void OnRemoved(ClusterEvent.MemberRemoved removal)
    {
        if (removal.PreviousStatus == MemberStatus.Down)
        {
            _retries.Start(_clock.Elapsed);
        }
    }

    private Plan Step(Reading? reading)
    {
        var state = _cluster.State;
        var members = state
            .Members.Where(member => IsActive(member, state))
            .ToDictionary(member => NodeNames.Of(member.UniqueAddress));
        var contacts = members.ToDictionary(member => member.Key, member => ContactOf(member.Value, state));

        // The search for work without a lease walks the tree of actors, so a calm node does it only with each read.
        _work = _work is null || reading is not null || !_participant.IsCalm ? FindWork() : _work;
        var plan = _participant.Step(_clock.Elapsed, new NodeView(contacts, _sessions.Held?.Lease.Id, _work), reading);
        foreach (var name in plan.Probe)
        {
            Context.ActorSelection(Self.Path.ToStringWithAddress(AddressOf(name))).Tell(ProbeReply.Request);
        }

        Join(plan);

        // A node that leaves takes itself out of the roster, perhaps before Akka has removed it.
        foreach (
            var name in plan.Down.Where(name =>
                members.GetValueOrDefault(name) is { Status: not MemberStatus.Exiting } && !_status.IsDown
            )
        )
        {
            Down(members[name], plan.IsCutOff);
        }

        return plan;
    }

    private void Join(Plan plan)
    {
        if (plan.Join is { } contact && _joinedVia != _self)
        {
            if (contact != _joinedVia)
            {
                _log.Info(contact == _self ? "Starting a new cluster as {0}." : "Joining the cluster of {0}.", contact);
            }

            _joinedVia = contact;
            _cluster.Join(AddressOf(contact));
        }

        if (plan.Awaited.Count > 0 && _clock.Elapsed >= QuietStart && !_hasReportedWait)
        {
            _hasReportedWait = true;
            _log.Warning(
                "This node has not joined the recorded nodes [{0}] yet, and starts no second cluster while they may be "
                    + "alive. Check the network in both directions. If they are another application, give each its "
                    + "own akka.paxos-store.key-prefix.",
                string.Join(", ", plan.Awaited)
            );
        }
    }

    private Address AddressOf(string node) =>
        Address.Parse($"{_cluster.SelfAddress.Protocol}://{_cluster.System.Name}@{NodeNames.AddressOf(node)}");

    private Work FindWork() =>
        _settings.TrustsLeases
            ? Work.Of(_settings, _leases.Unleased, _leases.ShortestOwnMargin) with
            {
                HasOverrun = _leases.HasOverrun,
            }
            : Work.Of(_settings, unleased: []);

    // Returns whether a member counts in downing decisions. Akka removes an exiting member without downing, so that
    // member takes no part itself. The others still report it while they reach it, or it could be downed while it hands
    // over its singletons and shards.
    private bool IsActive(Member member, ClusterEvent.CurrentClusterState state) =>
        member.Status switch
        {
            MemberStatus.Down or MemberStatus.Removed => false,
            MemberStatus.Exiting => member.UniqueAddress != _cluster.SelfUniqueAddress
                && ContactOf(member, state) == Contact.Reachable,
            _ => true,
        };

    // Gossip marks a member as unreachable if any node misses its heartbeats. If only the link between A and B fails, C
    // would thus report both as unreachable. So trust this node's own failure detector where it monitors the member.
    private Contact ContactOf(Member member, ClusterEvent.CurrentClusterState state) =>
        !state.Unreachable.Contains(member) ? Contact.Reachable
        : !_cluster.FailureDetector.IsMonitoring(member.Address) ? Contact.Reported
        : _cluster.FailureDetector.IsAvailable(member.Address) ? Contact.Reachable
        : Contact.Unreachable;

    private void Down(Member member, bool isCutOff)
    {
        var survivors = string.Join(", ", _roster?.Survivors ?? []);
        _cluster.Down(member.Address);
        if (member.UniqueAddress != _cluster.SelfUniqueAddress)
        {
            _log.Warning("Downing {0}, because the survivors are [{1}].", member.Address, survivors);
            _status.CountDowning("peer");
            return;
        }

        _status.IsDown = true;
        _status.CountDowning(isCutOff ? "cut_off" : "excluded");
        _sessions.Retire();
        if (isCutOff)
        {
            _log.Error(
                "This node downs itself, because it has lost both a peer and the store, and the other nodes may take "
                    + "over work that no lease has stopped here. Restart it."
            );
        }
        else
        {
            _log.Error(
                "This node downs itself, because the survivors in {0} are [{1}]. Restart it to join them. If they are "
                    + "another application, give each its own akka.paxos-store.key-prefix.",
                _store.Key,
                survivors
            );
        }
    }

    private sealed record Tick : INoSerializationVerificationNeeded;

    private sealed record Read(Reading Reading, Condition IsUnchanged)
        : INoSerializationVerificationNeeded,
            IDeadLetterSuppression;

    private sealed record Written(Plan? Plan) : INoSerializationVerificationNeeded, IDeadLetterSuppression;

    private sealed record Failed(string Reason, bool IsOutage)
        : INoSerializationVerificationNeeded,
            IDeadLetterSuppression;
}
