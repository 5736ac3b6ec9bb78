using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Actors;

/// <summary>Decides when an idle leader advances the log time.</summary>
internal sealed class LogTimePace
{
    // While key leases exist, the leader records the log time at least this often. This limits the log time lost if all
    // acceptors crash.
    private static readonly TimeSpan LongestQuiet = TimeSpan.FromSeconds(1);

    private TimeSpan _said;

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
            _said = default;
        }

        if (logTime is not { } now || applied.NextLeaseDeadline is not { } deadline)
        {
            return false;
        }

        var isUnderWay = applied.LogTime < _said && now - _said < LongestQuiet;
        var isUpToDate = now >= deadline ? applied.LogTime >= now : now - applied.LogTime < LongestQuiet;
        if (isUnderWay || isUpToDate)
        {
            return false;
        }

        _said = now;
        return true;
    }
}
