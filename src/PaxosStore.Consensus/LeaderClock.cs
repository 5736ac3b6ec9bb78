namespace PaxosStore.Consensus;

/// <summary>
/// Computes the log time for one ballot: the log time at election plus the time elapsed since. The leader sends the log
/// time to the acceptors with every confirmation request, and they report it to the next leader. The clock pauses at
/// the limit after the latest time that a quorum acknowledged. A deposed leader therefore cannot get ahead of its
/// successor by more than the limit, and the time for which a process was suspended does not count.
/// </summary>
internal sealed class LeaderClock(SafetyRules rules, TimeSpan start, TimeSpan now, TimeSpan limit)
{
    // The confirmation requests that no quorum has answered, oldest first. The queue is bounded because a leader
    // without a quorum steps down.
    private readonly Queue<(long Number, TimeSpan Time, TimeSpan Elapsed)> _unacknowledged = new();
    private TimeSpan _offset = start - now;

    // The clock starts paused. Its start may come from one acceptor, so a member could otherwise gain one limit with
    // each election.
    private TimeSpan _pausesAt = start;

    /// <summary>
    /// Returns whether the clock waits for a quorum. A value proposed now could carry a stale time, and if a successor
    /// adopted the value, the key leases that the value renews would expire early.
    /// </summary>
    public bool IsPaused(TimeSpan elapsed) => _offset + elapsed >= _pausesAt;

    /// <summary>
    /// The log time to stamp on a value proposed now. Never decreases as long as <paramref name="elapsed"/> does not.
    /// </summary>
    public TimeSpan Read(TimeSpan elapsed) => rules.LogTime(_offset + elapsed, _pausesAt);

    /// <summary>Returns and records the log time to send with confirmation request <paramref name="number"/>.</summary>
    public TimeSpan RecordRequest(long number, TimeSpan elapsed)
    {
        var reading = Read(elapsed);
        _unacknowledged.Enqueue((number, reading, elapsed));
        return reading;
    }

    /// <summary>Records that a quorum has answered all requests through <paramref name="number"/>.</summary>
    public void Acknowledge(long number, TimeSpan elapsed)
    {
        while (_unacknowledged.TryPeek(out var request) && request.Number <= number)
        {
            _unacknowledged.Dequeue();

            // A paused clock resumes from when the request was sent, because a successor may have run since then.
            if (request.Time >= _pausesAt)
            {
                _offset = request.Time - request.Elapsed;
            }

            // A request from before a long pause is too old to move the clock.
            if (_offset + elapsed < request.Time + limit)
            {
                _pausesAt = request.Time + limit;
            }
        }
    }
}
