namespace PaxosStore.Consensus;

/// <summary>
/// Tells whether the data that a learner has requested is lost or only slow. It sends two pings. The ordered one
/// returns behind the data, so it shows a loss. The other overtakes the data, so it shows that the peer is alive.
/// </summary>
/// <param name="options">The timeouts.</param>
/// <param name="peer">The member that was asked.</param>
/// <param name="dueAt">The time by which the peer should have read the data. Pings start then.</param>
internal sealed class PendingReply(PaxosOptions options, MemberId peer, TimeSpan dueAt)
{
    private readonly TimeSpan _dueAt = dueAt;
    private TimeSpan _pingAt = dueAt;
    private TimeSpan _heardAt = dueAt;

    /// <summary>Gets whether the peer is alive, and its reply will not come.</summary>
    public bool IsLost { get; private set; }

    /// <summary>Returns whether the reply is lost, or the peer has been silent for an election timeout.</summary>
    public bool HasFailed(TimeSpan now) => IsLost || now - _heardAt >= options.ElectionTimeout;

    public void Tick(TimeSpan now, Effects effects)
    {
        if (now < _pingAt)
        {
            return;
        }

        _pingAt = now + options.HeartbeatInterval;
        effects.Send(peer, Role.Acceptor, new Ping(now, Role.Learner, IsOrdered: false));
        effects.Send(peer, Role.Acceptor, new Ping(now, Role.Learner, IsOrdered: true));
    }

    public void OnPong(MemberId from, Pong m, TimeSpan now)
    {
        if (from == peer && m.SentAt >= _dueAt)
        {
            _heardAt = now;
            IsLost |= m.IsOrdered;
        }
    }
}
