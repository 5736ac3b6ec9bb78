namespace PaxosStore.Api;

/// <summary>
/// Charges the measured time of one request, or of one stream of requests, to its flow, and holds the request back
/// while that flow is slow. See <c>docs/design/admission.md</c>.
/// </summary>
internal sealed class RequestClock(ITimedConnection connection, TimeLedger ledger, FairQueue queue)
{
    // The time after which a request loop must yield its thread. A client that sends cheap requests fast enough would
    // otherwise keep the loop from ever waiting, and so hold the thread forever.
    private static readonly TimeSpan MaxTurn = TimeSpan.FromMilliseconds(5);

    private long _allowanceTicks = TimeLedger.Allowance.Ticks;

    /// <summary>
    /// Gets or sets the method or route, which must not come from the client. Until a request is decoded, it is not
    /// known whether it is a get or a list, so decoding is an operation of its own.
    /// </summary>
    public string Operation
    {
        get;
        set
        {
            ThreadTurn.Current.Lap(ThreadTurn.Now);
            field = value;
        }
    } = "decode";

    /// <summary>Gets or sets the request's user, once it is known. A proxy's connection serves many users.</summary>
    public string? User { get; set; }

    public bool HasEnded { get; private set; }

    public Flow Flow => new(User ?? connection.Caller, Operation);

    /// <summary>Gives the next message of a stream its own allowance.</summary>
    public void BeginMessage() => ReplaceAllowance(TimeLedger.Allowance);

    public void End()
    {
        ReplaceAllowance(TimeSpan.Zero);
        HasEnded = true;
    }

    /// <summary>
    /// Completes at once unless the flow is slow or the present turn is used up. The shared code calls it before
    /// decoding, before a handler, after each wait for the store, and between the pieces of a reply.
    /// </summary>
    /// <exception cref="OperationCanceledException">The client has left.</exception>
    public ValueTask TakeTurnAsync(CancellationToken cancellation)
    {
        var (turn, now, flow) = (ThreadTurn.Current, ThreadTurn.Now, Flow);
        var isUsedUp = turn.Lap(now) > MaxTurn;
        if (ledger.IsSlow(flow, now))
        {
            return isUsedUp || turn.Ticket?.Flow != flow ? WaitAsync(flow, cancellation) : default;
        }

        return isUsedUp ? YieldAsync() : default;
    }

    /// <summary>
    /// Continues on a thread of the <see cref="FairQueue"/>, for work that does not belong on the thread pool even
    /// once, because it waits for the disk or is slow on purpose.
    /// </summary>
    /// <param name="cancellation">Signals that the client has left.</param>
    /// <param name="flow">The flow to charge, if it is not that of the request.</param>
    public ValueTask TakeSlowTurnAsync(CancellationToken cancellation, Flow? flow = null) =>
        WaitAsync(flow ?? Flow, cancellation);

    /// <summary>Lets others go first if the turn is overdue. It blocks, so the caller must hold no lock.</summary>
    /// <exception cref="OperationCanceledException">The client has left.</exception>
    public void PauseIfOverdue(CancellationToken cancellation)
    {
        if (ThreadTurn.Current is { IsOverdue: true } turn)
        {
            cancellation.ThrowIfCancellationRequested();
            connection.OnWaiting(true);
            turn.Pause(queue, Flow);
            connection.OnWaiting(false);
            cancellation.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Charges time that a thread has spent on the request.</summary>
    /// <param name="time">The time.</param>
    /// <param name="queued">The flow under which the thread got its turn from the queue, or null.</param>
    /// <param name="now">The <see cref="ThreadTurn.Now"/>.</param>
    public void Charge(TimeSpan time, Flow? queued, TimeSpan now)
    {
        var left = Interlocked.Add(ref _allowanceTicks, -time.Ticks);
        if (left < 0 && !HasEnded)
        {
            ledger.Charge(queued ?? Flow, new TimeSpan(Math.Min(-left, time.Ticks)), now);
        }
    }

    /// <inheritdoc cref="TimeLedger.ChargeOverrun"/>
    public void ChargeOverrun(TimeSpan time, Flow? queued) =>
        ledger.ChargeOverrun(queued ?? Flow, time, ThreadTurn.Now);

    private static async ValueTask YieldAsync() => await Task.Yield();

    private void ReplaceAllowance(TimeSpan allowance)
    {
        var now = ThreadTurn.Now;
        ThreadTurn.Current.Lap(now);
        if (Interlocked.Exchange(ref _allowanceTicks, allowance.Ticks) is > 0 and var unused)
        {
            ledger.Charge(Flow, new TimeSpan(-unused), now);
        }
    }

    private async ValueTask WaitAsync(Flow flow, CancellationToken cancellation)
    {
        // A waiting request may hold a view of the state, which keeps compacted data in memory. Report the wait, so
        // that the connection is charged for that data.
        connection.OnWaiting(true);
        try
        {
            await queue.WaitAsync(flow, cancellation).ConfigureAwait(false);
        }
        finally
        {
            connection.OnWaiting(false);
        }
    }
}
