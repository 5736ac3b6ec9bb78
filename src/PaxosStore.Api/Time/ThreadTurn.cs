using System.Diagnostics;

namespace PaxosStore.Api;

/// <summary>
/// Measures the turns of one thread. A turn is the time for which a request computes between two waits. The runtime
/// reports when a thread enters or leaves the execution context of a request, so no handler can forget to be measured.
/// </summary>
internal sealed class ThreadTurn
{
    private static readonly long Origin = Stopwatch.GetTimestamp();
    private static readonly AsyncLocal<RequestClock?> Context = new(change => Current.SwitchTo(change.CurrentValue));

    [ThreadStatic]
    private static ThreadTurn? _current;

    private readonly Queue<FairQueue.Ticket> _unsubmitted = new();

    // The thread of TurnWatchdog also accesses these three fields.
    private volatile RequestClock? _clock;
    private volatile bool _isOverdue;
    private int _number;

    private int _lastInspectedNumber;
    private TimeSpan _startedAt;
    private TimeSpan _chargedUntil;
    private bool _isInQueueThread;

    private ThreadTurn() => TurnWatchdog.Watch(this);

    public static ThreadTurn Current => _current ??= new ThreadTurn();

    /// <summary>Gets the real time, also in a test with a fake clock, because threads really use it.</summary>
    public static TimeSpan Now => Stopwatch.GetElapsedTime(Origin);

    public Thread Thread { get; } = Thread.CurrentThread;

    public bool IsPoolThread { get; } = Thread.CurrentThread.IsThreadPoolThread;

    /// <summary>Gets the place in the <see cref="FairQueue"/> that the thread occupies, or null.</summary>
    public FairQueue.Ticket? Ticket { get; private set; }

    /// <summary>Gets whether the turn has run for a whole interval of the <see cref="TurnWatchdog"/>.</summary>
    public bool IsOverdue => _isOverdue;

    /// <summary>Charges the calling method, and all that it starts or awaits, to a request.</summary>
    public static void Enter(RequestClock clock) => Context.Value = clock;

    /// <summary>Charges the turn so far, and returns its length.</summary>
    public TimeSpan Lap(TimeSpan now)
    {
        if (_clock is not { } clock)
        {
            return TimeSpan.Zero;
        }

        clock.Charge(now - _chargedUntil, Ticket?.Flow, now);
        _chargedUntil = now;
        return now - (Ticket?.GrantedAt ?? _startedAt);
    }

    /// <summary>Continues a waiting request on a thread of the queue. Returns the ticket to release.</summary>
    public FairQueue.Ticket Run(FairQueue.Ticket ticket)
    {
        _isInQueueThread = true;
        Ticket = ticket;
        ticket.Granted.SetResult();
        return Ticket;
    }

    /// <inheritdoc cref="FairQueue.Pause"/>
    public void Pause(FairQueue queue, Flow flow)
    {
        if (_clock is not null)
        {
            Lap(Now);
            Ticket = (Ticket?.Queue ?? queue).Pause(Ticket?.Flow ?? flow, Ticket);
            _chargedUntil = Now;
        }

        _isOverdue = false;
    }

    /// <summary>
    /// Gives the queue a new ticket once its request really waits. If the queue granted the ticket sooner, the
    /// request would find its task completed, and would do its slow work on this thread.
    /// </summary>
    public void SubmitAfterTurn(FairQueue.Ticket ticket)
    {
        if (_clock is null)
        {
            ticket.Queue.Submit(ticket);
        }
        else
        {
            _unsubmitted.Enqueue(ticket);
        }
    }

    /// <summary>Returns what the thread has done since the last call. Only the watchdog calls it.</summary>
    public (bool WasActive, bool IsOverdue) Inspect(TimeSpan interval)
    {
        var clock = _clock;
        var number = Volatile.Read(ref _number);
        var isSameTurn = number == _lastInspectedNumber;
        _lastInspectedNumber = number;
        if (!isSameTurn || clock is null)
        {
            return (WasActive: !isSameTurn, IsOverdue: false);
        }

        clock.ChargeOverrun(interval, Ticket?.Flow);
        _isOverdue = true;
        return (WasActive: true, IsOverdue: true);
    }

    private void SwitchTo(RequestClock? next)
    {
        var now = Now;
        Lap(now);
        while (_unsubmitted.TryDequeue(out var ticket))
        {
            ticket.Queue.Submit(ticket);
        }

        if (!_isInQueueThread)
        {
            Ticket?.Queue.Release(Ticket);
            Ticket = null;
        }

        // Do not measure for a request that has ended. A timer or a loop that it started inherits its execution
        // context, and the caller would otherwise keep being charged for that background work.
        if (next is not { HasEnded: false })
        {
            _clock = null;
            return;
        }

        Interlocked.Increment(ref _number);
        _clock = next;
        _isOverdue = false;
        _startedAt = now;
        _chargedUntil = now;
        TurnWatchdog.Wake();
    }
}
