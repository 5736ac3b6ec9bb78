using System.Globalization;

namespace PaxosStore.Dashboard.Common;

/// <summary>The time since an event.</summary>
/// <param name="Elapsed">The elapsed time, or null if it is unknown.</param>
public readonly record struct Age(TimeSpan? Elapsed)
{
    // An event can lie in the future, because the leader's clock dates it, and this member's clock tells the present.
    private static readonly TimeSpan MaxSkew = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Gets the date and the time of a stored event, or null. It shows no fractions of a second, because the leader
    /// reads its clock once for a whole batch, before that is chosen.
    /// </summary>
    internal string? ClockTime => At?.ToString("yyyy-MM-dd HH:mm:ss 'UTC'", CultureInfo.InvariantCulture);

    private DateTimeOffset? At { get; init; }

    /// <summary>Returns the age of a stored timestamp. A restore from a backup leaves 0, which is unknown.</summary>
    internal static Age Of(long unixMs, TimeProvider time) =>
        unixMs == 0 ? default : new Age(time.GetUtcNow() - Units.Time(unixMs)) { At = Units.Time(unixMs) };

    /// <summary>Formats the clock time, if it is known, and the age.</summary>
    internal string WithClockTime() => ClockTime is { } clock ? $"{clock} ({this})" : ToString();

    /// <inheritdoc/>
    public override string ToString() =>
        Elapsed switch
        {
            null => "time unknown",
            { } elapsed when elapsed < -MaxSkew => $"{Format.Duration(-elapsed)} ahead of this member's clock",
            { TotalSeconds: < 1 } => "just now",
            { } elapsed => $"{Format.Duration(elapsed)} ago",
        };
}
