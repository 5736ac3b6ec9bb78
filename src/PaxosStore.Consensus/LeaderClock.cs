namespace PaxosStore.Consensus;

/// <summary>
/// Computes the log time for one ballot: the log time at election plus the time elapsed since. The leader sends the log
/// time to the acceptors with every confirmation request, and they report it to the next leader. The clock pauses when
/// no quorum has replied within the limit. A deposed leader therefore cannot get ahead of its successor by more than
/// the limit, and the time for which a process was suspended does not count.
/// </summary>
internal sealed class LeaderClock(SafetyRules rules, TimeSpan start, TimeSpan now, TimeSpan limit)
{
    // The confirmation requests that no quorum has answered, oldest first. The queue is bounded because a leader
    // without a quorum steps down.
    private readonly Queue<(long Number, TimeSpan Time, TimeSpan Elapsed)> _unacknowledged = new();
    private TimeSpan _offset = start - now;

    // The clock may exceed the latest log time that a quorum acknowledged by the limit. The start does not count as
    // acknowledged: it may come from one acceptor, so a member could otherwise gain one limit with each election.
    private TimeSpan _maxTime = start;

    // The local time at which the latest acknowledged request was sent.
    private TimeSpan _acknowledgedSentAt = now;

    /// <summary>
    /// Returns whether the clock is paused because no quorum has replied within the limit. A value proposed now could
    /// carry a stale time, and if a successor adopted the value, the key leases that the value renews would expire
    /// early. Replies to requests sent before a process suspension do not resume the clock.
    /// </summary>
    public bool IsPaused(TimeSpan elapsed) => elapsed - _acknowledgedSentAt >= limit;

    /// <summary>
    /// The log time to stamp on a value proposed now. Never decreases as long as <paramref name="elapsed"/> does not.
    /// </summary>
    public TimeSpan Read(TimeSpan elapsed)
    {
        var reading = rules.LogTime(_offset + elapsed, _maxTime);
        _offset = reading - elapsed;
        return reading;
    }

    /// <summary>Returns and records the log time to send with confirmation request <paramref name="number"/>.</summary>
    public TimeSpan RecordRequest(long number, TimeSpan elapsed)
    {
        var reading = Read(elapsed);
        _unacknowledged.Enqueue((number, reading, elapsed));
        return reading;
    }

    /// <summary>Records that a quorum has answered all requests through <paramref name="number"/>.</summary>
    public void Acknowledge(long number)
    {
        while (_unacknowledged.TryPeek(out var request) && request.Number <= number)
        {
            _unacknowledged.Dequeue();
            _maxTime = request.Time + limit;
            _acknowledgedSentAt = request.Elapsed;
        }
    }
}
