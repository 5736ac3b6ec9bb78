namespace PaxosStore.Kv.Machine;

/// <summary>
/// The feature levels of the replicated state. Level 1 is frozen. A new command, a new stored format or a changed
/// effect of a command gets a new level, and a cluster uses it only after all voters understand it.
/// </summary>
public static class FeatureLevel
{
    /// <summary>The level of a new cluster. Every version understands it.</summary>
    public const int Initial = 1;

    /// <summary>The highest level that this version understands.</summary>
    public const int Latest = Initial;
}
