namespace PaxosStore.Kv.Machine;

/// <summary>
/// The rules that differ between feature levels, and that no single command owns: those of expiry, and of the edits
/// that many commands share. A command that changes on its own gets a new tag instead.
/// </summary>
/// <remarks>
/// A new version replays the journal of an old one, and runs beside it during an upgrade. If it applied today's rule to
/// an entry of an older level, it would reach another state than the members that applied the entry at the time. So
/// each property has today's rule as its default, and each older level lists what it does otherwise. The code that
/// applies asks for a rule by its name, and never for a level.
/// </remarks>
internal sealed record LevelRules
{
    /// <summary>The rules of <see cref="FeatureLevel.Latest"/>.</summary>
    public static readonly LevelRules Today = new();

    private static readonly LevelRules Second = Today with { };

    private static readonly LevelRules Initial = Second with { RecordsOpenedApis = false };

    /// <summary>The rules of a data directory of format 1, which is older than the first level.</summary>
    public static readonly LevelRules Format1 = Initial with
    {
        KeepsIndexKeys = false,
        LimitsCriticalNodeChecks = false,
        HasAgentLeases = false,
        ReservesZnodeTimers = false,
        CallerOwnsAllLeases = true,
        CompactsUnderPressure = false,
    };

    /// <summary>Whether the state records that an administrator has opened an API by name.</summary>
    public bool RecordsOpenedApis { get; private init; } = true;

    /// <summary>Whether a key that stays in an index of the catalog is left alone, and not created again.</summary>
    public bool KeepsIndexKeys { get; private init; } = true;

    /// <summary>Whether a critical check of a node can have a time limit, as that of a service can.</summary>
    public bool LimitsCriticalNodeChecks { get; private init; } = true;

    /// <summary>Whether the check that an agent renews is its lease, and not a check like any other.</summary>
    public bool HasAgentLeases { get; private init; } = true;

    /// <summary>Whether a container or a znode with a TTL keeps its timer while it has children.</summary>
    public bool ReservesZnodeTimers { get; private init; } = true;

    /// <summary>
    /// Whether timers and Consul's sessions count as leases of their caller, and no lease as one of an application.
    /// </summary>
    public bool CallerOwnsAllLeases { get; private init; }

    /// <summary>Whether a batch begins with a compaction if the history takes space that the data needs.</summary>
    public bool CompactsUnderPressure { get; private init; } = true;

    /// <summary>Returns the rules of a feature level.</summary>
    public static LevelRules Of(int level) =>
        level switch
        {
            <= FeatureLevel.Initial => Initial,
            FeatureLevel.Second => Second,
            _ => Today,
        };
}
