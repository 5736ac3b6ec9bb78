using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Actors;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Facade;

/// <summary>
/// The facade of a node as an actor: takes the requests of the APIs, talks to the leader, and completes requests once
/// they are applied. It also answers the <see cref="FacadeRequest"/>s of other nodes of the Akka cluster.
/// <see cref="RequestTracker"/> and <see cref="ChangeTracker"/> make the decisions.
/// </summary>
internal sealed class KvFacadeActor : UntypedActor, IWithTimers
{
    // Maximum number of watches of other nodes of the Akka cluster.
    private const int MaxWatches = 10_000;

    private readonly NodeContext _node;
    private readonly PaxosKvStore _store;
    private readonly RequestTracker _requests;
    private readonly ChangeTracker _changes;

    public KvFacadeActor(NodeContext node, PaxosKvStore store)
    {
        _node = node;
        _store = store;
        _requests = new RequestTracker(
            store.AppliedView,
            node.Settings.RequestTimeout,
            node.Settings.ElectionTimeout,
            NodeIdentity.Draw
        );
        _changes = new ChangeTracker(
            node.Settings.RequestTimeout,
            node.Settings.ElectionTimeout / 4,
            (long)(NodeIdentity.Draw() >> 2)
        );
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() =>
        Timers.StartPeriodicTimer("tick", Tick.Instance, _node.Settings.HeartbeatInterval / 2);

    protected override void PostStop()
    {
        _requests.Stop();
        _changes.Stop();
    }

    protected override void OnReceive(object message)
    {
        var now = _node.Elapsed;
        switch (message)
        {
            case Submitted:
                _store.SignalSeen();
                break;
            case AppliedBatch m:
                _requests.Applied(m.View, m.Commands, now);
                break;
            case StateInstalled m:
                _requests.Installed(m.View, now);
                break;
            case ConfigurationDecided m:
                _changes.Decided(m);
                break;
            case PeerMessage { Message: ReconfigureRejected rejected } m when _node.Accepts(m):
                _changes.Step(rejected);
                break;
            case PeerMessage { Message: DiskStatus disk } m when _node.Accepts(m):
                _node.Health.SetDiskFull(m.From, disk.IsFull);
                break;
            case PeerMessage m when _node.Accepts(m):
                _requests.Step(m.Message, now);
                break;
            case LeaderChange m:
                _requests.LeaderChanged(m.Leader, now);
                _changes.LeaderChanged(m.Leader, now);
                break;
            case Tick:
                _requests.Tick(now);
                _changes.Tick(now, _node.Newest);
                break;
            case FacadeRequest m:
                OnRequest(m);
                break;
        }

        Drain(now);
        _requests.Flush(now);
        Send(_requests.Outbox);
        Send(_changes.Outbox);
    }

    private void Send(List<Outgoing> outbox)
    {
        _node.Send(outbox);
        outbox.Clear();
    }

    private void Drain(TimeSpan now)
    {
        while (_requests.PendingWrites < _node.Settings.MaxPendingRequests && _store.Writes.TryRead(out var write))
        {
            _requests.Write(write, now);
        }

        while (_requests.PendingReads < _node.Settings.MaxPendingRequests && _store.Reads.TryRead(out var read))
        {
            _requests.Read(read, now);
        }

        while (_store.Changes.TryRead(out var change))
        {
            _changes.Add(change, now);
        }
    }

    private void OnRequest(FacadeRequest request)
    {
        var sender = Sender;
        switch (request)
        {
            case FacadeExecute r:
                Answer(r.Id, _store.ExecuteAsync(r.Command, CancellationToken.None).AsTask(), sender);
                break;
            case FacadeRead r:
                Answer(r.Id, ReadAsync(r), sender);
                break;
            case FacadeWatch r:
                OpenWatch(r, sender);
                break;
            case FacadeWatchNext or FacadeWatchCancel:
                ToWatch(request, sender);
                break;
        }
    }

    private void OpenWatch(FacadeWatch request, IActorRef subscriber)
    {
        var name = WatchName(subscriber, request.Id);
        if (!Context.Child(name).IsNobody())
        {
            return;
        }

        var full = Context.GetChildren().Count() >= MaxWatches;
        if (!_store.HasState)
        {
            subscriber.Tell(new FacadeFailure(request.Id, KvErrorCode.NotReady));
        }
        else if (full)
        {
            subscriber.Tell(new FacadeFailure(request.Id, KvErrorCode.Overloaded));
        }
        else
        {
            Context.ActorOf(Props.Create(() => new FacadeWatchActor(_store, request, subscriber)), name);
        }
    }

    private static void ToWatch(FacadeRequest request, IActorRef subscriber)
    {
        var watch = Context.Child(WatchName(subscriber, request.Id));
        if (!watch.IsNobody())
        {
            watch.Tell(request);
        }
        else if (request is FacadeWatchNext)
        {
            subscriber.Tell(new FacadeFailure(request.Id, KvErrorCode.Stopped));
        }
    }

    private async Task<KvResult> ReadAsync(FacadeRead read)
    {
        var view = await _store.ReadAsync(read.Consistency, CancellationToken.None).ConfigureAwait(false);
        var verdict = view.Check(read.AsNode ? Caller.Node : null, read.Op);
        if (verdict != KvErrorCode.None)
        {
            throw new KvException(verdict);
        }

        return new WriteResult(view.Evaluate(read.Op)) { Revision = view.Revision, Term = view.Term };
    }

    private static void Answer(long id, Task<KvResult> task, IActorRef to) =>
        task.PipeTo(
            to,
            ActorRefs.NoSender,
            result => new FacadeResult(id, result),
            error => new FacadeFailure(
                id,
                error.GetBaseException() as KvException ?? new KvException(KvErrorCode.Stopped, KvOutcome.Unknown)
            )
        );

    private static string WatchName(IActorRef subscriber, long id) =>
        Uri.EscapeDataString($"{subscriber.Path.ToStringWithAddress()}:{id}");
}

/// <summary>
/// One watch of a remote subscriber, with at most one batch of events under way. The watch ends when the subscriber
/// stays silent. The actor uses no death watch, because a lost system message would quarantine the subscriber's node.
/// </summary>
internal sealed class FacadeWatchActor : UntypedActor
{
    private const int BatchBytes = 256 << 10;
    private static readonly TimeSpan Silence = TimeSpan.FromSeconds(45);

    private readonly long _id;
    private readonly IActorRef _subscriber;
    private readonly IKvWatcher _watcher;
    private readonly KeyRange _range;
    private readonly Caller? _caller;
    private bool _wanted;

    // The subscriber has all events up to this revision.
    private long _told;

    public FacadeWatchActor(PaxosKvStore store, FacadeWatch request, IActorRef subscriber)
    {
        _id = request.Id;
        _subscriber = subscriber;
        _range = request.Spec.Range;
        _caller = request.AsNode ? Caller.Node : null;
        _watcher = store.Watch(request.Spec);
        var self = Self;
        _watcher.OnReady(() => self.Tell(Ready.Instance, ActorRefs.NoSender));
        _told = _watcher.DeliveredThrough;
        if (Refused(store.View.Auth))
        {
            return;
        }

        _subscriber.Tell(new FacadeEvents(_id, _told, _told, []));
    }

    protected override void PreStart() => Context.SetReceiveTimeout(Silence);

    protected override void PostStop() => _watcher.Dispose();

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case FacadeWatchNext:
                _wanted = true;
                Push(answer: true);
                break;
            case Ready when _wanted:
                Push(answer: false);
                break;
            case FacadeWatchCancel or ReceiveTimeout:
                Context.Stop(Self);
                break;
        }
    }

    /// <summary>
    /// The watcher may have new events. The message does not reset the receive time-out, for it is no sign of the
    /// subscriber.
    /// </summary>
    private sealed record Ready : INotInfluenceReceiveTimeout
    {
        public static readonly Ready Instance = new();
    }

    /// <summary>Ends the watch if users and roles forbid it; returns whether they do.</summary>
    private bool Refused(AuthState auth)
    {
        var verdict = auth.Check(_caller, Access.Read, _range);
        if (verdict == KvErrorCode.None)
        {
            return false;
        }

        _subscriber.Tell(new FacadeFailure(_id, verdict));
        Context.Stop(Self);
        return true;
    }

    private void Push(bool answer)
    {
        try
        {
            var batch = _watcher.TryRead(BatchBytes);
            if (batch.Auth is { } auth && Refused(auth))
            {
                return;
            }

            if (batch.Events.Count > 0)
            {
                _wanted = false;
            }
            else if (!answer)
            {
                return;
            }

            var after = _told;
            _told = _watcher.DeliveredThrough;
            _subscriber.Tell(new FacadeEvents(_id, after, _told, batch.Events));
        }
        catch (KvException e)
        {
            _subscriber.Tell(new FacadeFailure(_id, e));
            Context.Stop(Self);
        }
    }
}
