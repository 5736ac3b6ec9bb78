namespace PaxosStore.Consensus;

/// <summary>
/// Tells how far the members are behind a leader and which of them are alive, from their acceptors' answers to
/// confirmations. An answer speaks for the time when its question was asked, not when it arrived: since then the node
/// may have died or lost its journal.
/// </summary>
/// <param name="window">Number of heartbeats back for which an answer counts.</param>
internal sealed class Followers(int window)
{
    private readonly Dictionary<NodeId, (Slot Chosen, long Number)> _members = [];

    // Invariant: ascending, at most as many as the window.
    private readonly Queue<(long Number, Slot Chosen)> _heartbeats = new();

    /// <summary>
    /// Notes that a heartbeat leaves as confirmation <paramref name="number"/> while all slots ≤
    /// <paramref name="chosen"/> are chosen.
    /// </summary>
    public void Asked(long number, Slot chosen)
    {
        if (_heartbeats.Count == window)
        {
            _heartbeats.Dequeue();
        }

        _heartbeats.Enqueue((number, chosen));
    }

    public void Heard(NodeId node, Slot chosen, long number) =>
        _members[node] = _members.TryGetValue(node, out var member)
            ? (Slot.Max(chosen, member.Chosen), Math.Max(number, member.Number))
            : (chosen, number);

    /// <summary>All slots ≤ it are chosen and held by the member.</summary>
    public Slot Chosen(NodeId node) => _members.TryGetValue(node, out var member) ? member.Chosen : Slot.Zero;

    /// <summary>Whether the member has answered one of the last heartbeats.</summary>
    public bool IsAlive(NodeId node) => Behind(node) is not null;

    /// <summary>
    /// Number of slots that the member lacked of those chosen when the newest heartbeat that it answered left; null
    /// when it answered none of the last heartbeats. Slots chosen since do not count: a busy leader decides more in
    /// between than a member may lack.
    /// </summary>
    public long? Behind(NodeId node)
    {
        if (!_members.TryGetValue(node, out var member))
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
