using PaxosStore.Consensus;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Rules.Requests;

/// <summary>The outcome of a membership change.</summary>
internal enum ChangeOutcome
{
    /// <summary>The change is applied, but may not be done yet.</summary>
    Applied,

    /// <summary>
    /// Another change came first, or an earlier change is not done yet. If this member caught up from a snapshot,
    /// the change may still have succeeded, so the caller must check the member list.
    /// </summary>
    Superseded,

    /// <summary>The change did not happen: a future voter has not caught up.</summary>
    NotCaughtUp,

    /// <summary>The change did not happen: too few of the remaining voters are alive.</summary>
    TooFewAlive,

    /// <summary>The change did not happen: too few of the remaining voters have caught up.</summary>
    TooFewCaughtUp,
}

/// <summary>A pending membership change.</summary>
internal sealed class PendingChange(Configuration next) : Pending<ChangeOutcome>
{
    public Configuration Next => next;

    public long Number { get; set; }

    public TimeSpan SentAt { get; set; } = TimeSpan.MinValue;

    /// <summary>Number of attempts that may have succeeded.</summary>
    public int Attempts { get; set; }
}

/// <summary>
/// Sends membership changes to the leader and retries them when the leader changes. Retries are safe because each
/// change specifies its version. Single-threaded; its only side effect is to complete tasks.
/// </summary>
/// <param name="requestTimeout">A change fails after this time.</param>
/// <param name="repeatAfter">A request without an answer is repeated after this time.</param>
/// <param name="firstNumber">
/// A request number that no earlier run has used, so that delayed replies to an earlier run are ignored.
/// </param>
internal sealed class ChangeTracker(TimeSpan requestTimeout, TimeSpan repeatAfter, long firstNumber)
{
    private readonly List<PendingChange> _pending = [];
    private MemberId? _leader;
    private long _lastNumber = firstNumber - 1;

    public List<Outgoing> Outbox { get; } = [];

    public void Add(PendingChange change, TimeSpan now)
    {
        change.Deadline = now + requestTimeout;
        _pending.Add(change);
        Flush(now);
    }

    public void OnLeaderChanged(MemberId? leader, TimeSpan now)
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
            // The rejection of a retry is inconclusive, because an earlier attempt may already be in this or another
            // leader's log. Wait for the applied configuration.
            case Rejection.NotNext
            or Rejection.NotCaughtUp
            or Rejection.TooFewAlive
            or Rejection.TooFewCaughtUp when change.Attempts > 1:
                break;
            case Rejection.NotNext:
                Complete(change, ChangeOutcome.Superseded);
                break;
            case Rejection.NotCaughtUp:
                Complete(change, ChangeOutcome.NotCaughtUp);
                break;
            case Rejection.TooFewAlive:
                Complete(change, ChangeOutcome.TooFewAlive);
                break;
            case Rejection.TooFewCaughtUp:
                Complete(change, ChangeOutcome.TooFewCaughtUp);
                break;
            case Rejection.UnsafeChange:
                _pending.Remove(change);
                change.Completion.TrySetException(
                    new InvalidOperationException($"{change.Next} is unsafe: add or remove one voter at a time.")
                );
                break;
            default:
                change.Attempts--;
                break; // NotLeader: this attempt had no effect, and a later tick retries.
        }
    }

    /// <summary>Completes the changes that an applied configuration fulfills or supersedes.</summary>
    public void OnDecided(ConfigurationDecided decided)
    {
        foreach (var change in _pending.ToArray())
        {
            if (decided.Configuration.Change == change.Next.Change)
            {
                Complete(change, decided.IsSuperseded ? ChangeOutcome.Superseded : ChangeOutcome.Applied);
            }
            else if (!decided.IsSuperseded && decided.Configuration.Version >= change.Next.Version)
            {
                Complete(change, ChangeOutcome.Superseded);
            }
        }
    }

    /// <summary>Fails timed-out changes and retries the others.</summary>
    /// <param name="now">Elapsed time.</param>
    /// <param name="newest">
    /// The newest applied configuration. It is checked here because it may have come from a snapshot, or been applied
    /// before the change that it supersedes was added.
    /// </param>
    public void Tick(TimeSpan now, Configuration newest)
    {
        OnDecided(new ConfigurationDecided(newest, IsSuperseded: false));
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

            change.SentAt = now;
            change.Number = ++_lastNumber;
            change.Attempts++;
            Outbox.Add(new Outgoing(leader, Role.Proposer, new Reconfigure(change.Number, change.Next)));
        }
    }

    private void Complete(PendingChange change, ChangeOutcome outcome)
    {
        _pending.Remove(change);
        change.Completion.TrySetResult(outcome);
    }
}
