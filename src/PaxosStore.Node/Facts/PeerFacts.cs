namespace PaxosStore.Node.Facts;

/// <summary>A member's knowledge of one peer. All times are those of <see cref="MemberClock.Elapsed"/>.</summary>
internal sealed record PeerFacts
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(5);

    public static PeerFacts None { get; } = new();

    /// <summary>The peer's last status, and the earliest time at which it can have been built.</summary>
    public (MemberStatus Status, TimeSpan At)? Last { get; init; }

    /// <summary>When the peer last sent a request or a status, or null if it has not.</summary>
    public TimeSpan? HeardAt { get; init; }

    /// <summary>Whether no request has been answered for five seconds.</summary>
    public bool IsUnreachable { get; private init; }

    public DiskLevel DiskLevel => Last?.Status.Storage.Level ?? DiskLevel.Ample;

    private (TimeSpan At, TimeSpan RoundTrip)? Answer { get; init; }

    private TimeSpan? UnansweredSince { get; init; }

    private (Stranger Process, TimeSpan At)? Stranger { get; init; }

    /// <summary>Returns the peer's status if it is at most that old, and otherwise null.</summary>
    public MemberStatus? FindStatus(TimeSpan now, TimeSpan maxAge) => now - Last?.At <= maxAge ? Last?.Status : null;

    /// <summary>Returns whether another process, or the peer before its roles ran, has answered recently.</summary>
    public bool HasStranger(TimeSpan now, TimeSpan maxAge) => now - Stranger?.At <= maxAge;

    public PeerLink GetLink(ulong peer, TimeSpan now) =>
        this switch
        {
            { IsUnreachable: true } => new PeerLink(
                peer,
                LinkState.Down,
                Stranger: now - Stranger?.At <= AgedStatus.MaxAge ? Stranger?.Process : null
            ),
            { Answer: var (at, roundTrip) } when now - at <= AgedStatus.MaxAge => new(peer, LinkState.Up, roundTrip),
            _ => new PeerLink(peer, LinkState.Unknown),
        };

    public PeerFacts OnAsked(TimeSpan now) =>
        this with
        {
            UnansweredSince = UnansweredSince ?? now,
            IsUnreachable = now - UnansweredSince >= MaxWait,
        };

    /// <summary>Records an answer. One that took longer than five seconds does not make the peer reachable.</summary>
    public PeerFacts OnAnswer(TimeSpan sentAt, TimeSpan now) =>
        now - sentAt > MaxWait
            ? this
            : this with
            {
                Answer = (now, now - sentAt),
                UnansweredSince = null,
                IsUnreachable = false,
                Stranger = null,
            };

    /// <summary>
    /// Records that another process has answered at the peer's address. That is no answer from the peer.
    /// </summary>
    public PeerFacts OnStranger(MemberStatus status, TimeSpan now) =>
        this with
        {
            Stranger = (new Stranger(status.ClusterId, status.Name, status.WaitReason), now),
        };
}
