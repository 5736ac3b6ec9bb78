namespace PaxosStore.Consensus;

/// <summary>
/// Log time under one ballot: the leader's elapsed time since it took over, added to the log time at which it took
/// over. The leader tells it to the acceptors with every confirmation, and they tell the next leader. The clock stands
/// still while no quorum has heard it for long. So a leader that was replaced without knowing can't run ahead of its
/// successor by more than the limit, and time that a leader slept through does not count.
/// </summary>
internal sealed class LeaderClock(SafetyRules rules, TimeSpan start, TimeSpan now, TimeSpan limit)
{
    // Invariant: ascending. Holds the confirmations that no quorum has answered; stepping down bounds their number.
    private readonly Queue<(long Number, TimeSpan Time, TimeSpan Elapsed)> _told = new();
    private TimeSpan _offset = start - now;

    // The newest time that a quorum has heard, and the elapsed time at which it was told.
    private TimeSpan _heard = start;
    private TimeSpan _heardFrom = now;

    /// <summary>
    /// Whether the clock stands still because no quorum has heard the leader for too long. A value proposed now would
    /// carry a time that may be long past: if a successor adopts it, key leases renewed in it end early by as much.
    /// Answers to what the leader told before a sleep do not start the clock again.
    /// </summary>
    public bool StandsStill(TimeSpan elapsed) => elapsed - _heardFrom >= limit;

    /// <summary>
    /// The log time to stamp on a value proposed now. Never decreases as long as <paramref name="elapsed"/> does not.
    /// </summary>
    public TimeSpan Read(TimeSpan elapsed)
    {
        var reading = rules.LogTime(_offset + elapsed, _heard + limit);
        _offset = reading - elapsed;
        return reading;
    }

    /// <summary>The time to tell with confirmation <paramref name="number"/>.</summary>
    public TimeSpan Tell(long number, TimeSpan elapsed)
    {
        var reading = Read(elapsed);
        _told.Enqueue((number, reading, elapsed));
        return reading;
    }

    /// <summary>A quorum has answered all confirmations up to <paramref name="number"/>.</summary>
    public void Heard(long number)
    {
        while (_told.TryPeek(out var told) && told.Number <= number)
        {
            (_, _heard, _heardFrom) = _told.Dequeue();
        }
    }
}
