using PaxosStore.Consensus;
using PaxosStore.Node.Actors;

namespace PaxosStore.Node.Facade;

/// <summary>The outcome of a change of the members.</summary>
internal enum ChangeOutcome
{
    /// <summary>The change is applied.</summary>
    Done,

    /// <summary>
    /// This attempt failed: the configuration that it follows has another successor, or an earlier change is not in
    /// force yet. If a snapshot brought this node up to date, the change may have happened all the same; the list of
    /// members shows it.
    /// </summary>
    Overtaken,

    /// <summary>The change did not happen: a future voter has not caught up.</summary>
    NotCaughtUp,

    /// <summary>The change did not happen: too few of the remaining voters are alive.</summary>
    TooFewAlive,
}

/// <summary>A change of the members that waits for its outcome.</summary>
internal sealed class PendingChange(Configuration next) : Pending<ChangeOutcome>
{
    public Configuration Next => next;

    public long Number { get; set; }

    public TimeSpan SentAt { get; set; } = TimeSpan.MinValue;

    /// <summary>Number of attempts that may have succeeded.</summary>
    public int Attempts { get; set; }
}

/// <summary>
/// Requests changes of the members from the leader, and repeats them when the leader changes. Repeats are harmless,
/// because a change names the version it follows. Single-threaded; its only side effect is to complete tasks.
/// </summary>
/// <param name="requestTimeout">A change fails after this time.</param>
/// <param name="repeatAfter">A request without an answer is repeated after this time.</param>
/// <param name="firstNumber">
/// A number that no process of this node has used, so that a late answer to an earlier process matches no request of
/// this one.
/// </param>
internal sealed class ChangeTracker(TimeSpan requestTimeout, TimeSpan repeatAfter, long firstNumber)
{
    private readonly List<PendingChange> _pending = [];
    private NodeId? _leader;
    private long _lastNumber = firstNumber - 1;

    public List<Outgoing> Outbox { get; } = [];

    public void Add(PendingChange change, TimeSpan now)
    {
        change.Deadline = now + requestTimeout;
        _pending.Add(change);
        Flush(now);
    }

    public void LeaderChanged(NodeId? leader, TimeSpan now)
    {
        _leader = leader;
        foreach (var change in _pending)
        {
            change.SentAt = TimeSpan.MinValue;
        }

        Flush(now);
    }

    public void Step(ReconfigureRejected m)
    {
        if (_pending.Find(c => c.Number == m.Number) is not { } change)
        {
            return;
        }

        switch (m.Reason)
        {
            // A refused repeat says nothing: an earlier attempt may stand in its way, or in the log of another leader.
            // The applied configuration decides.
            case Rejection.NotNext or Rejection.NotCaughtUp or Rejection.TooFewAlive when change.Attempts > 1:
                break;
            case Rejection.NotNext:
                Complete(change, ChangeOutcome.Overtaken);
                break;
            case Rejection.NotCaughtUp:
                Complete(change, ChangeOutcome.NotCaughtUp);
                break;
            case Rejection.TooFewAlive:
                Complete(change, ChangeOutcome.TooFewAlive);
                break;
            default:
                change.Attempts--;
                break; // Not the leader, or no room: this attempt changed nothing. The next tick repeats it.
        }
    }

    /// <summary>This node has applied a configuration.</summary>
    public void Decided(ConfigurationDecided decided)
    {
        foreach (var change in _pending.ToArray())
        {
            if (decided.Configuration.Change == change.Next.Change)
            {
                Complete(change, decided.Void ? ChangeOutcome.Overtaken : ChangeOutcome.Done);
            }
            else if (!decided.Void && decided.Configuration.Version >= change.Next.Version)
            {
                Complete(change, ChangeOutcome.Overtaken);
            }
        }
    }

    /// <summary>Fails changes whose time is up, and repeats requests.</summary>
    /// <param name="now">Elapsed time.</param>
    /// <param name="newest">
    /// The newest configuration of this node. A snapshot may have brought it, or this node may have applied it before
    /// it took in a change that it overtakes.
    /// </param>
    public void Tick(TimeSpan now, Configuration newest)
    {
        Decided(new ConfigurationDecided(newest, Void: false));
        foreach (var change in _pending.ToArray())
        {
            if (now < change.Deadline)
            {
                continue;
            }

            _pending.Remove(change);
            change.Completion.TrySetException(new KvException(KvErrorCode.Timeout, KvOutcome.Unknown));
        }

        Flush(now);
    }

    public void Stop()
    {
        foreach (var change in _pending)
        {
            change.Completion.TrySetException(new KvException(KvErrorCode.Stopped, KvOutcome.Unknown));
        }
    }

    private void Flush(TimeSpan now)
    {
        if (_leader is not { } leader)
        {
            return;
        }

        foreach (var change in _pending)
        {
            if (change.SentAt != TimeSpan.MinValue && now - change.SentAt < repeatAfter)
            {
                continue;
            }

            (change.SentAt, change.Number, change.Attempts) = (now, ++_lastNumber, change.Attempts + 1);
            Outbox.Add(new Outgoing(leader, Role.Proposer, new Reconfigure(change.Number, change.Next)));
        }
    }

    private void Complete(PendingChange change, ChangeOutcome outcome)
    {
        _pending.Remove(change);
        change.Completion.TrySetResult(outcome);
    }
}
