using PaxosStore.Consensus;

namespace PaxosStore.Node.Facts;

/// <summary>The time of one member's process.</summary>
internal sealed class MemberClock(TimeProvider time)
{
    private readonly long _start = time.GetTimestamp();

    /// <summary>Gets the source of the member's timers.</summary>
    public TimeProvider Time { get; } = time;

    /// <summary>
    /// Gets the monotonic time since startup, including any time for which the process was suspended.
    /// </summary>
    public TimeSpan Elapsed => Time.GetElapsedTime(_start);

    /// <summary>Gets <see cref="Elapsed"/> together with the wall clock.</summary>
    public Instant Now => new(Elapsed, Time.GetUtcNow().ToUnixTimeMilliseconds());
}
