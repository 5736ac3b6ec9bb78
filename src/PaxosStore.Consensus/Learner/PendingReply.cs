namespace PaxosStore.Consensus;

/// <summary>
/// Tells whether the data that a learner has requested is lost or only slow. It sends ordered pings, whose pongs return
/// behind the data. <see cref="FetchSources"/> tells whether the peer is alive.
/// </summary>
/// <param name="options">The timeouts.</param>
/// <param name="peer">The member that was asked.</param>
/// <param name="askedAt">The time of the request. Pings start a heartbeat interval later.</param>
internal sealed class PendingReply(PaxosOptions options, MemberId peer, TimeSpan askedAt)
{
    private readonly TimeSpan _dueAt = askedAt + options.HeartbeatInterval;
    private TimeSpan? _pingedAt;

    public MemberId Peer => peer;

    /// <summary>Gets whether the peer is alive, and its reply will not come.</summary>
    public bool IsLost { get; private set; }

    public void Tick(TimeSpan now, Effects effects)
    {
        if (now < _dueAt || now - _pingedAt < options.HeartbeatInterval)
        {
            return;
        }

        _pingedAt = now;
        effects.Send(peer, Role.Acceptor, new Ping(now, Role.Learner, IsOrdered: true));
    }

    public void OnPong(MemberId from, Pong m) => IsLost |= from == peer && m.IsOrdered && m.SentAt >= _dueAt;
}
