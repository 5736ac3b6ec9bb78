namespace PaxosStore.Consensus;

/// <summary>
/// Tracks the liveness and lag of each member from its heartbeat replies. A reply is dated by when the heartbeat was
/// sent, because the member may have crashed or lost its journal before the reply arrived. Only a member whose replies
/// arrive steadily gets the delay of its link added to the window.
/// </summary>
/// <param name="window">The number of recent heartbeats whose replies count.</param>
internal sealed class Followers(int window)
{
    private const int MaxRemembered = 1024;

    private readonly Dictionary<MemberId, Follower> _members = [];

    // The recent heartbeats, oldest first, each with the leader's chosen watermark when it was sent. The list keeps up
    // to MaxRemembered more than the window, so that the late replies of a slow link can still be matched.
    private readonly List<(long Number, Slot Chosen)> _heartbeats = [];
    private long _sent;

    /// <summary>Whether the members have had a whole window of heartbeats to answer.</summary>
    public bool HasFullWindow => _sent >= window;

    /// <summary>Records a sent heartbeat and the leader's chosen watermark at that time.</summary>
    public void RecordHeartbeat(long number, Slot chosen)
    {
        if (_heartbeats.Count == window + MaxRemembered)
        {
            _heartbeats.RemoveAt(0);
        }

        _heartbeats.Add((number, chosen));
        _sent++;
    }

    /// <summary>Records a reply, unless a later one has overtaken it. A restart may lower a watermark.</summary>
    public void Acknowledge(MemberId member, Slot chosen, Slot durable, long number)
    {
        var known = _members.GetValueOrDefault(member);
        var movedAt = chosen == known.Chosen ? known.MovedAt : _sent;
        if (number > known.Number)
        {
            var isSteady = known.Number > 0 && _sent - known.HeardAt < window;
            var steadySince = isSteady ? known.SteadySince : _sent;
            var delay = _sent - steadySince >= window ? CountHeartbeatsAfter(number) : 0;
            _members[member] = new Follower(chosen, durable, number, _sent, steadySince, delay, movedAt);
        }
        else if (number == known.Number)
        {
            _members[member] = known with { Chosen = chosen, Durable = durable, MovedAt = movedAt };
        }
    }

    /// <summary>Returns the leader's chosen watermark at the oldest heartbeat of a member's window.</summary>
    /// <param name="member">The member.</param>
    /// <param name="extra">The number of heartbeats by which to extend the window.</param>
    public Slot GetOldestChosen(MemberId member, int extra = 0) =>
        _heartbeats[Math.Max(0, _heartbeats.Count - GetWindow(member) - extra)].Chosen;

    /// <summary>Returns the number of heartbeats in which the member must answer.</summary>
    public int GetWindow(MemberId member) => window + _members.GetValueOrDefault(member).Delay;

    /// <summary>Returns the number of the last confirmation that the member has answered.</summary>
    public long GetNumber(MemberId member) => _members.GetValueOrDefault(member).Number;

    /// <summary>Returns the member's chosen watermark.</summary>
    public Slot GetChosenSlot(MemberId member) => _members.GetValueOrDefault(member).Chosen;

    /// <summary>Returns the chosen watermark that the member would have after a restart.</summary>
    public Slot GetDurableSlot(MemberId member) => _members.GetValueOrDefault(member).Durable;

    /// <summary>Whether the member has reported the same chosen watermark for a whole window of heartbeats.</summary>
    public bool StandsStill(MemberId member) => _sent - _members.GetValueOrDefault(member).MovedAt >= window;

    /// <summary>Whether the member has answered one of the last heartbeats.</summary>
    public bool IsAlive(MemberId member) => Lag(member) is not null;

    /// <summary>
    /// Returns the member's lag in slots as of the latest heartbeat that it answered, or null if it answered no recent
    /// heartbeat. Slots chosen since then are ignored; otherwise no member would ever catch up with a busy leader.
    /// </summary>
    public long? Lag(MemberId member)
    {
        var age = CountHeartbeatsAfter(GetNumber(member));
        return age < Math.Min(GetWindow(member), _heartbeats.Count)
            ? _heartbeats[^(age + 1)].Chosen - GetChosenSlot(member)
            : null;
    }

    /// <summary>Returns the number of heartbeats sent after a confirmation.</summary>
    public int CountHeartbeatsAfter(long number)
    {
        var count = 0;
        while (count < _heartbeats.Count && _heartbeats[^(count + 1)].Number > number)
        {
            count++;
        }

        return count;
    }

    /// <summary>The latest reply of a member. Times and the delay are counts of heartbeats sent.</summary>
    private readonly record struct Follower(
        Slot Chosen,
        Slot Durable,
        long Number,
        long HeardAt,
        long SteadySince,
        int Delay,
        long MovedAt
    );
}
