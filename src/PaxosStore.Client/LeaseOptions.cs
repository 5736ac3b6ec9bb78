namespace PaxosStore.Client;

/// <summary>Options for a self-renewing lease, and for a lock or election that rests on one.</summary>
public sealed record LeaseOptions
{
    /// <summary>
    /// How long the store keeps the lease without a renewal, up to 30 days. The default is 15 seconds. Others wait this
    /// long after a holder has crashed.
    /// </summary>
    public TimeSpan TimeToLive { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>The clock that schedules renewals and detects the loss.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;
}
