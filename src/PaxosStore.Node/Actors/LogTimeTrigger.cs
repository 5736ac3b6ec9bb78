using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Actors;

/// <summary>Decides when an idle leader advances the log time.</summary>
internal sealed class LogTimeTrigger
{
    // While key leases exist, the leader records the log time at least this often. This limits the log time lost if all
    // acceptors crash.
    private static readonly TimeSpan MaxIdleTime = TimeSpan.FromSeconds(1);

    private TimeSpan _lastProposed;

    /// <summary>
    /// Returns whether the leader must propose an empty batch, because a key lease is due to expire or because leases
    /// exist and the log has been idle too long. The leader then waits for that batch to be applied; otherwise a leader
    /// with an apply backlog would propose one on every tick.
    /// </summary>
    /// <param name="logTime">The log time of a batch proposed now; null when this node does not lead.</param>
    /// <param name="applied">The applied state.</param>
    public bool IsDue(TimeSpan? logTime, KvView applied)
    {
        if (logTime is null)
        {
            _lastProposed = default;
        }

        if (logTime is not { } now || applied.NextLeaseDeadline is not { } deadline)
        {
            return false;
        }

        var isInFlight = applied.LogTime < _lastProposed && now - _lastProposed < MaxIdleTime;
        var isUpToDate = now >= deadline ? applied.LogTime >= now : now - applied.LogTime < MaxIdleTime;
        if (isInFlight || isUpToDate)
        {
            return false;
        }

        _lastProposed = now;
        return true;
    }
}
