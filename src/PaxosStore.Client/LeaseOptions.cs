namespace PaxosStore.Client;

/// <summary>Options for a self-renewing lease, including the lease of a lock or election.</summary>
public sealed record LeaseOptions
{
    /// <summary>
    /// How long the store keeps the lease without a renewal, up to 30 days. The default is 15 seconds. If the holder of
    /// a lock crashes, the lock stays taken for up to this time.
    /// </summary>
    public TimeSpan TimeToLive { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>The clock used to schedule renewals and to detect that the lease is lost.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;
}
