using PaxosStore.Kv.Memory;

namespace PaxosStore.Api;

/// <summary>
/// Runs the turns of slow flows, a few at a time and on threads of its own, so that other requests and the actors never
/// wait behind them. Callers get equal time, as in VirtualClock (Zhang, SIGCOMM 1990), and the flows of one caller
/// alternate. A turn ends when its request waits, so a slow client can't block the queue.
/// </summary>
/// <remarks>Each waiting request is charged to the memory account, which bounds the queue.</remarks>
/// <param name="cores">The number of processors.</param>
internal sealed class FairQueue(int cores)
{
    public const string ThreadName = "slow requests";

    // Each paused turn blocks a thread, so this bounds the number of threads.
    private const int MaxPausedTurns = 64;

    private static readonly TimeSpan MaxIdleTime = TimeSpan.FromSeconds(1);

    // Caps how far the time that a caller has used can delay its next turn. Otherwise a caller that has had the queue
    // to itself for minutes would wait that long when others arrive.
    private static readonly TimeSpan MaxLead = TimeSpan.FromSeconds(2);

    // At least four turns run at once, even on one core. With only one, a turn that cannot pause, such as a password
    // check, would block all other callers.
    private readonly int _maxTurns = Math.Max(4, cores);
    private readonly int _maxTurnsOfFlow = Math.Max(1, cores / 2);
    private readonly object _gate = new();
    private readonly Dictionary<string, CallerQueue> _callers = [];
    private readonly Queue<Ticket> _awaitingThread = new();
    private int _runningTurns;
    private int _pausedTurns;
    private int _freeThreads;

    /// <summary>Completes on a thread of the queue when it is the flow's turn.</summary>
    /// <exception cref="OperationCanceledException">The client has left.</exception>
    public async Task WaitAsync(Flow flow, CancellationToken cancellation)
    {
        var ticket = new Ticket(this, flow);
        ThreadTurn.Current.SubmitAfterTurn(ticket);
        await using var _ = cancellation
            .UnsafeRegister(_ => Withdraw(ticket, cancellation), null)
            .ConfigureAwait(false);
        await ticket.Granted.Task.ConfigureAwait(false);
    }

    /// <summary>Adds the ticket of <see cref="WaitAsync"/> to the queue.</summary>
    public void Submit(Ticket ticket)
    {
        lock (_gate)
        {
            if (!ticket.IsWithdrawn)
            {
                ticket.Place = Find(ticket.Flow).Waiting.AddLast(ticket);
                Release(ended: null);
            }
        }
    }

    /// <summary>
    /// Blocks a long turn until all others have had their share. It returns at once if nobody waits.
    /// </summary>
    /// <param name="flow">The flow of the turn.</param>
    /// <param name="held">The ticket that the turn gives up, or null if it began on the thread pool.</param>
    /// <returns>The ticket with which the turn goes on.</returns>
    public Ticket? Pause(Flow flow, Ticket? held)
    {
        var ticket = new Ticket(this, flow);
        lock (_gate)
        {
            if (_pausedTurns == MaxPausedTurns)
            {
                return held;
            }

            _pausedTurns++;
            Find(flow).Paused.Enqueue(ticket);
            Release(held);
        }

        ticket.Granted.Task.Wait(CancellationToken.None);
        return ticket;
    }

    /// <summary>Ends a turn, if there is one, and begins all turns that may run now.</summary>
    public void Release(Ticket? ended)
    {
        lock (_gate)
        {
            var now = ThreadTurn.Now;
            if (ended is not null)
            {
                End(ended, now);
            }

            while (_runningTurns < _maxTurns && FindNext() is { } next)
            {
                Begin(next, now);
            }
        }
    }

    private FlowQueue Find(Flow flow)
    {
        if (!_callers.TryGetValue(flow.Caller, out var caller))
        {
            _callers.Add(flow.Caller, caller = new CallerQueue { DueAt = ThreadTurn.Now });
        }

        foreach (var known in caller.Flows)
        {
            if (known.Flow == flow)
            {
                return known;
            }
        }

        caller.Flows.Add(new FlowQueue(flow, caller));
        return caller.Flows[^1];
    }

    private FlowQueue? FindNext()
    {
        FlowQueue? next = null;
        foreach (var caller in _callers.Values)
        {
            var isEarlier = next is null || caller.DueAt < next.Caller.DueAt;
            if (isEarlier && Fairness.Admits(caller.RunningTurns, _maxTurns - _runningTurns))
            {
                next = caller.FindReadyFlow(_maxTurnsOfFlow) ?? next;
            }
        }

        return next;
    }

    private void Begin(FlowQueue flow, TimeSpan now)
    {
        Count(flow, +1);

        // A flow finishes its paused turns before it begins new ones, so that few threads are blocked.
        if (flow.Paused.TryDequeue(out var paused))
        {
            _pausedTurns--;
            paused.GrantedAt = now;
            paused.Granted.SetResult();
            return;
        }

        var ticket = flow.Waiting.First!.Value;
        flow.Waiting.RemoveFirst();
        ticket.GrantedAt = now;
        _awaitingThread.Enqueue(ticket);
        Monitor.Pulse(_gate);
        if (_freeThreads < _awaitingThread.Count)
        {
            // Thread.Start blocks until the thread runs, so start it from the pool instead of under this lock.
            _freeThreads++;
            ThreadPool.UnsafeQueueUserWorkItem(static queue => queue.StartThread(), this, preferLocal: false);
        }
    }

    private void End(Ticket ticket, TimeSpan now)
    {
        var flow = Find(ticket.Flow);
        var caller = flow.Caller;
        var from = Math.Max(caller.DueAt.Ticks, ticket.GrantedAt.Ticks);
        var othersShare = (now - ticket.GrantedAt).Ticks * _callers.Count;
        caller.DueAt = new TimeSpan(Math.Min(from + othersShare, (now + MaxLead).Ticks));
        caller.Flows.Remove(flow);
        caller.Flows.Add(flow);
        Count(flow, -1);
        RemoveIfIdle(flow);
    }

    private void Count(FlowQueue flow, int turns)
    {
        flow.RunningTurns += turns;
        flow.Caller.RunningTurns += turns;
        _runningTurns += turns;
    }

    private void Withdraw(Ticket ticket, CancellationToken cancellation)
    {
        lock (_gate)
        {
            var isGranted = ticket.Place is { List: null };
            if (isGranted)
            {
                return;
            }

            ticket.IsWithdrawn = true;
            ticket.Place?.List!.Remove(ticket.Place);
            RemoveIfIdle(Find(ticket.Flow));
        }

        ticket.Granted.SetCanceled(cancellation);
    }

    private void RemoveIfIdle(FlowQueue flow)
    {
        if (flow is { HasTickets: false, RunningTurns: 0 })
        {
            flow.Caller.Flows.Remove(flow);
        }

        if (flow.Caller.Flows.Count == 0)
        {
            _callers.Remove(flow.Flow.Caller);
        }
    }

    private void StartThread() => new Thread(Serve) { IsBackground = true, Name = ThreadName }.UnsafeStart();

    private void Serve()
    {
        for (var ticket = TakeNext(ended: null); ticket is not null; )
        {
            ticket = TakeNext(ended: ThreadTurn.Current.Run(ticket));
        }
    }

    /// <summary>Returns the thread's next turn, or null if the thread must end.</summary>
    private Ticket? TakeNext(Ticket? ended)
    {
        lock (_gate)
        {
            if (ended is not null)
            {
                _freeThreads++;
                Release(ended);
            }

            var isWanted = true;
            while (_awaitingThread.Count == 0 && isWanted)
            {
                isWanted = Monitor.Wait(_gate, MaxIdleTime);
            }

            _freeThreads--;
            return _awaitingThread.TryDequeue(out var next) ? next : null;
        }
    }

    /// <summary>The right to one turn.</summary>
    internal sealed class Ticket(FairQueue queue, Flow flow)
    {
        public FairQueue Queue => queue;

        public Flow Flow => flow;

        /// <summary>Gets the task on whose completing thread the request goes on.</summary>
        public TaskCompletionSource Granted { get; } = new();

        public TimeSpan GrantedAt { get; set; }

        /// <summary>Gets or sets the place among the waiting tickets, or null before the ticket is submitted.</summary>
        public LinkedListNode<Ticket>? Place { get; set; }

        public bool IsWithdrawn { get; set; }
    }

    private sealed class CallerQueue
    {
        /// <summary>Gets the flows. The one that has had the last turn is last.</summary>
        public List<FlowQueue> Flows { get; } = [];

        /// <summary>Gets or sets when all other callers will have had as much time as this one.</summary>
        public TimeSpan DueAt { get; set; }

        public int RunningTurns { get; set; }

        public FlowQueue? FindReadyFlow(int maxTurns)
        {
            foreach (var flow in Flows)
            {
                if (flow.HasTickets && flow.RunningTurns < maxTurns)
                {
                    return flow;
                }
            }

            return null;
        }
    }

    private sealed class FlowQueue(Flow flow, CallerQueue caller)
    {
        public Flow Flow => flow;

        public CallerQueue Caller => caller;

        public LinkedList<Ticket> Waiting { get; } = [];

        public Queue<Ticket> Paused { get; } = new();

        public int RunningTurns { get; set; }

        public bool HasTickets => Waiting.Count + Paused.Count > 0;
    }
}
