namespace PaxosStore.Node.Actors;

/// <summary>Decides when an idle leader moves log time on.</summary>
internal sealed class LogTimePace
{
    // While key leases exist, the leader writes log time to the log this often. A crash of all acceptors loses no more
    // log time than that.
    private static readonly TimeSpan LongestQuiet = TimeSpan.FromSeconds(1);

    private TimeSpan _said;

    /// <summary>
    /// Whether the leader must propose a batch without commands: a key lease has lapsed, or key leases exist and the
    /// log has been quiet for too long. After such a batch the leader waits until it is applied; a leader that lags
    /// behind its own log would otherwise add a batch with every tick.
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
        if (isUnderWay || (now >= deadline ? applied.LogTime >= now : now - applied.LogTime < LongestQuiet))
        {
            return false;
        }

        _said = now;
        return true;
    }
}
