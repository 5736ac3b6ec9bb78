namespace PaxosStore.Dashboard.Common;

/// <summary>The time since an event.</summary>
/// <param name="Elapsed">The elapsed time, or null if it is unknown.</param>
public readonly record struct Age(TimeSpan? Elapsed)
{
    /// <summary>Returns the age of a stored timestamp. A restore from a backup leaves 0, which is unknown.</summary>
    internal static Age Of(long unixMs, TimeProvider time) =>
        new(unixMs == 0 ? null : time.GetUtcNow() - Units.Time(unixMs));

    /// <inheritdoc/>
    public override string ToString() =>
        Elapsed switch
        {
            null => "time unknown",
            { TotalSeconds: < 1 } => "just now",
            { } elapsed => $"{Format.Duration(elapsed)} ago",
        };
}
