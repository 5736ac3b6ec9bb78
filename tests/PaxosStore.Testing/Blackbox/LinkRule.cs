namespace PaxosStore.Testing.Blackbox;

/// <summary>A rule for the traffic from one member to another. The default rule forwards traffic unchanged.</summary>
/// <param name="Delay">Additional time until the bytes arrive.</param>
/// <param name="Stalled">Whether traffic is held back without closing the connection.</param>
/// <param name="Refused">Whether connections between the two members are cut and refused.</param>
/// <param name="BytesPerSecond">Bandwidth, or 0 for no limit.</param>
internal readonly record struct LinkRule(TimeSpan Delay, bool Stalled, bool Refused, int BytesPerSecond)
{
    /// <summary>Gets what changes the bytes, or null.</summary>
    public LinkDamage? Damage { get; init; }

    /// <summary>Combines the rules of two faults on one link.</summary>
    public static LinkRule operator +(LinkRule a, LinkRule b) =>
        new(
            a.Delay + b.Delay,
            a.Stalled || b.Stalled,
            a.Refused || b.Refused,
            a.BytesPerSecond == 0 || (b.BytesPerSecond > 0 && b.BytesPerSecond < a.BytesPerSecond)
                ? b.BytesPerSecond
                : a.BytesPerSecond
        )
        {
            Damage = a.Damage ?? b.Damage,
        };
}
