namespace PaxosStore.AkkaNet.Downing;

/// <summary>
/// Brings a new node into the recorded cluster, without clock or I/O. If there is none, the node records itself as a
/// new one. The write is a compare-and-set, so only one of several nodes that start together succeeds.
/// </summary>
/// <remarks>
/// A recorded cluster without sessions need not be dead: after an outage, or in a full store, living nodes have none
/// either. So a node replaces it only on evidence. Either a waiting process now has each of its addresses, or none of
/// its nodes answers although the store has kept this node's own session for <see cref="DowningSettings.Recovery"/>.
/// </remarks>
internal sealed class Joiner(string self)
{
    // Probes are a second apart, and one may get lost.
    private static readonly TimeSpan ReplyLife = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan JoinInterval = TimeSpan.FromSeconds(2);

    private readonly Dictionary<string, (ProbeReply Reply, TimeSpan At)> _replies = [];
    private (long Version, long? Session)? _seen;
    private TimeSpan _seenSince;
    private TimeSpan _quietSince;
    private TimeSpan? _probedAt;
    private TimeSpan? _joinedAt;
    private int _joins;

    public void OnProbeReply(TimeSpan now, ProbeReply reply) =>
        _replies[NodeNames.AddressOf(reply.Node)] = (reply, now);

    /// <param name="now">The node's clock.</param>
    /// <param name="session">The session that the node holds, if any.</param>
    /// <param name="reading">The result of a read that has just ended.</param>
    /// <param name="storeReturnedAt">The end of the last outage.</param>
    public Plan Step(TimeSpan now, long? session, Reading reading, TimeSpan? storeReturnedAt)
    {
        var roster = reading.Roster;
        if (roster.Survivors.SequenceEqual([self]))
        {
            return new Plan { Join = self };
        }

        // After a restore, the roster may name only former nodes, but the sessions show the present ones.
        var admitted = reading.Sessions.Where(other => other.Value.IsAdmitted).Select(other => other.Key);
        string[] recorded =
        [
            .. roster.Survivors.Union(admitted).Union(roster.Caller is { } caller ? [caller] : []).Except([self]),
        ];
        var replies = recorded.ToDictionary(node => node, node => ReplyFrom(now, node));
        var isAlive = recorded.Any(node => replies[node]?.Node == node || IsContact(replies[node], reading));
        if (_seen != (roster.Version, session))
        {
            _seen = (roster.Version, session);
            _seenSince = _quietSince = now;
        }

        _quietSince = isAlive || session is null || storeReturnedAt > _quietSince ? now : _quietSince;
        var isGone =
            replies.Values.All(reply => reply is { IsMember: false }) || now - _quietSince >= DowningSettings.Recovery;
        if (!isAlive && isGone && !recorded.Any(reading.Sessions.ContainsKey))
        {
            var replaced = roster.CloseRollCall([self], [.. roster.Survivors.Except([self])]);
            return new Plan { Roster = replaced.Explain(roster, "a new cluster has replaced theirs", self) };
        }

        var others = Array.FindAll(recorded, node => NodeNames.AddressOf(node) != NodeNames.AddressOf(self));
        var isProbeDue = !(now - _probedAt < DowningSettings.CalmInterval);
        _probedAt = isProbeDue ? now : _probedAt;
        return new Plan
        {
            Probe = isProbeDue ? others : [],
            Join = ChooseContact(now, others, reading),
            Awaited = recorded,
        };
    }

    // A member that this store does not know may belong to another deployment, which has got the address of a dead
    // node.
    private static bool IsContact(ProbeReply? reply, Reading reading) =>
        reply is { IsMember: true, Node: var node }
        && (reading.Sessions.ContainsKey(node) || reading.Roster.Survivors.Contains(node));

    // This node answers for its own address: whatever had that address before is gone.
    private ProbeReply? ReplyFrom(TimeSpan now, string node)
    {
        var address = NodeNames.AddressOf(node);
        return address == NodeNames.AddressOf(self) ? new ProbeReply(self, IsMember: false)
            : _replies.TryGetValue(address, out var last) && now - last.At < ReplyLife ? last.Reply
            : null;
    }

    // The contacts take turns, because a node that is leaving admits nobody. Akka also refuses the first request of a
    // restarted node while it removes the predecessor, and would itself repeat that request only after ten seconds.
    private string? ChooseContact(TimeSpan now, string[] others, Reading reading)
    {
        var contacts = Array.FindAll(others, node => IsContact(ReplyFrom(now, node), reading));
        if (contacts.Length == 0 && now - _seenSince >= ReplyLife)
        {
            // A node with a session runs, even if it answers no probe.
            contacts = Array.FindAll(others, node =>
                ReplyFrom(now, node) is null && reading.Sessions.ContainsKey(node)
            );
        }

        if (contacts.Length == 0 || now - _joinedAt < JoinInterval)
        {
            return null;
        }

        _joinedAt = now;
        return contacts[_joins++ % contacts.Length];
    }
}
