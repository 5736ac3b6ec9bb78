namespace PaxosStore.Kv.Machine;

/// <summary>
/// The feature levels of the replicated state. A released level is frozen. A new command, a new stored format or a
/// changed effect of a command gets a new level, and a cluster uses it only after all voters understand it.
/// </summary>
public static class FeatureLevel
{
    /// <summary>The level of version 0.1.</summary>
    public const int Initial = 1;

    /// <summary>The level of version 0.2.</summary>
    public const int Second = 2;

    /// <summary>The level of version 0.3.</summary>
    public const int Third = 3;

    /// <summary>The highest level that this version understands.</summary>
    public const int Latest = Third;

    /// <summary>
    /// The lowest level at which this version serves clients, and beside whose members it runs: a rolling upgrade spans
    /// one level. Stored data of all lower levels opens too.
    /// </summary>
    public const int Oldest = Latest - 1;

    /// <summary>The highest level that can no longer change. Tests replay recordings of all levels up to it.</summary>
    public const int Frozen = Third;
}
