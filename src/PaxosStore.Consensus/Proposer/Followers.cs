namespace PaxosStore.Consensus;

/// <summary>
/// Tracks the liveness and lag of each member from its heartbeat replies. A reply is dated by when the heartbeat was
/// sent, because the member may have crashed or lost its journal before the reply arrived.
/// </summary>
/// <param name="window">The number of recent heartbeats whose replies count.</param>
internal sealed class Followers(int window)
{
    private readonly Dictionary<MemberId, (Slot Chosen, Slot Durable, long Number)> _members = [];

    // Invariant: in ascending order, and no longer than the window.
    private readonly Queue<(long Number, Slot Chosen)> _heartbeats = new();

    /// <summary>Records a sent heartbeat and the leader's chosen watermark at that time.</summary>
    public void RecordHeartbeat(long number, Slot chosen)
    {
        if (_heartbeats.Count == window)
        {
            _heartbeats.Dequeue();
        }

        _heartbeats.Enqueue((number, chosen));
    }

    /// <summary>Records a reply, unless a later one has overtaken it. A restart may lower a watermark.</summary>
    public void Acknowledge(MemberId member, Slot chosen, Slot durable, long number)
    {
        if (number >= GetNumber(member))
        {
            _members[member] = (chosen, durable, number);
        }
    }

    /// <summary>Gets the leader's chosen watermark at the oldest heartbeat of the window.</summary>
    public Slot OldestChosen => _heartbeats.Peek().Chosen;

    /// <summary>Returns the number of the last confirmation that the member has answered.</summary>
    public long GetNumber(MemberId member) => _members.GetValueOrDefault(member).Number;

    /// <summary>Returns the member's chosen watermark.</summary>
    public Slot GetChosenSlot(MemberId id) => _members.TryGetValue(id, out var member) ? member.Chosen : Slot.Zero;

    /// <summary>Returns the chosen watermark that the member would have after a restart.</summary>
    public Slot GetDurableSlot(MemberId member) => _members.GetValueOrDefault(member).Durable;

    /// <summary>Whether the member has answered one of the last heartbeats.</summary>
    public bool IsAlive(MemberId member) => Lag(member) is not null;

    /// <summary>
    /// Returns the member's lag in slots as of the latest heartbeat that it answered, or null if it answered no recent
    /// heartbeat. Slots chosen since then are ignored; otherwise no member would ever catch up with a busy leader.
    /// </summary>
    public long? Lag(MemberId id)
    {
        if (!_members.TryGetValue(id, out var member))
        {
            return null;
        }

        long? behind = null;
        foreach (var (number, chosen) in _heartbeats)
        {
            if (number <= member.Number)
            {
                behind = chosen - member.Chosen;
            }
        }

        return behind;
    }
}
