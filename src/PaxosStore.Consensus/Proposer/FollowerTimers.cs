namespace PaxosStore.Consensus;

/// <summary>The timers of an idle proposer: how long it trusts a leader, or another member's election.</summary>
internal sealed class FollowerTimers(PaxosOptions options)
{
    private TimeSpan _followsUntil = TimeSpan.MinValue;

    /// <inheritdoc cref="Proposer.LeaderSeenAt"/>
    public TimeSpan? LeaderSeenAt { get; private set; }

    /// <summary>
    /// Gets the time in which a quorum answers the leader, from the leader's heartbeats. After a lost packet, TCP
    /// delivers nothing for about one round trip. The timeouts add this time, so that such a pause starts no election.
    /// </summary>
    public TimeSpan LeaderRoundTrip { get; private set; }

    public void OnLeaderSeen(TimeSpan roundTrip, TimeSpan now)
    {
        LeaderRoundTrip = roundTrip;
        LeaderSeenAt = now;
    }

    public void ResetRoundTrip() => LeaderRoundTrip = TimeSpan.Zero;

    public bool IsLeaderOverdue(TimeSpan now) => now - LeaderSeenAt >= options.ElectionTimeout + LeaderRoundTrip;

    /// <summary>
    /// Returns whether the member refuses probes, because it follows a leader or waits for the end of an election.
    /// </summary>
    public bool IsFollowing(TimeSpan now) => now < _followsUntil;

    public void Follow(TimeSpan now) => _followsUntil = now + LeaderRoundTrip + options.ElectionTimeout;

    public void StopFollowing(TimeSpan now) => _followsUntil = now;
}
