namespace PaxosStore.AkkaNet;

/// <summary>Time-outs and limits of a <see cref="PaxosStoreClient"/>.</summary>
public sealed record PaxosStoreClientOptions
{
    /// <summary>
    /// Longest time for a request, all attempts included. Members give up after their own <c>request-timeout</c> (7 s):
    /// keep this above it.
    /// </summary>
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Time without an answer after which a repeatable request (read, keep-alive, watch) goes to another member.
    /// </summary>
    public TimeSpan AttemptTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Interval at which a watch without events shows that it is still wanted. Members forget a silent watch after 45
    /// s.
    /// </summary>
    public TimeSpan WatchKeepAlive { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Most requests and watches at a time. The client refuses more as <see cref="KvErrorCode.Overloaded"/>.
    /// </summary>
    public int MaxPendingRequests { get; init; } = 1_000;

    /// <summary>
    /// Largest encoded request in bytes. The client refuses larger ones as <see cref="KvErrorCode.RequestTooLarge"/>.
    /// </summary>
    public int MaxRequestBytes { get; init; } = 3 << 19;

    /// <summary>
    /// Whether to act as the store's own nodes do, which may do everything. Needed once callers are checked.
    /// </summary>
    public bool AsNode { get; init; }

    internal void Check()
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(RequestTimeout, TimeSpan.Zero, nameof(RequestTimeout));
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(AttemptTimeout, TimeSpan.Zero, nameof(AttemptTimeout));
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(WatchKeepAlive, TimeSpan.Zero, nameof(WatchKeepAlive));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            WatchKeepAlive,
            TimeSpan.FromSeconds(30),
            nameof(WatchKeepAlive)
        );
        ArgumentOutOfRangeException.ThrowIfLessThan(MaxPendingRequests, 1, nameof(MaxPendingRequests));
        ArgumentOutOfRangeException.ThrowIfLessThan(MaxRequestBytes, 1, nameof(MaxRequestBytes));
    }
}
