using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>A named kind of run. A world and a seed determine a plan.</summary>
internal sealed class World
{
    private readonly Func<ulong, Plan> _draw;

    private World(string name, string description, Func<ulong, Plan> draw)
    {
        Name = name;
        Description = description;
        _draw = draw;
    }

    /// <summary>Gets the worlds of the protocol core, each with its share of the seeds.</summary>
    public static World ProtocolMix { get; } =
        Mix(
            "mix",
            "the default: each seed picks one of the worlds above",
            ("usual", 44),
            ("corners", 3),
            ("late-replies", 1),
            ("laggards", 1),
            ("stale-stamps", 1),
            ("load", 4),
            ("healing", 4),
            ("slow", 2),
            ("stories", 2),
            ("disks", 2)
        );

    /// <summary>Gets the worlds of the whole store that must pass, each with its share of the seeds.</summary>
    public static World WholeMix { get; } =
        Mix("whole", "each seed picks store, files or quotas", ("store", 8), ("files", 8), ("quotas", 1));

    public static IReadOnlyList<World> All { get; } =
    [
        Create("usual", "random faults of networks, processes, disks and clocks; members change", UsualPlans.Draw),
        Create("corners", "each leader of five voters is cut off with a neighbour", RarePlans.DrawCorners),
        Create("late-replies", "replies reach a leader after it was elected again", RarePlans.DrawLateReplies),
        Create("laggards", "the members change while a minority of the voters is down", RarePlans.DrawLaggards),
        Create("stale-stamps", "a new leader adopts the values of a deposed one", RarePlans.DrawStaleStamps),
        Create("load", "large values keep the links full", LoadPlans.Draw),
        Create("healing", "hosts bootstrap a cluster, lose their disks and replace themselves", HealingPlans.Draw),
        Create("slow", "fsyncs or round trips take several election timeouts", SlowPlans.Draw),
        Create("stories", "wiped and outdated disks, unfit and ill members, with all rules", StoryPlans.Draw),
        Create("disks", "disks fill up, and snapshots fail", DiskPlans.Draw),
        ProtocolMix,
        Create("store", "the usual faults, with the real store and clients of all three APIs", StorePlans.Draw),
        Create("files", "the store's value files and history files fail", FilePlans.Draw),
        Create("quotas", "writes through all three APIs meet the quotas of prefixes", _ => new() { IsQuotaRun = true }),
        WholeMix,
        Create("small-disks", "files on disks far below the stated bound; some runs fail", FilePlans.DrawSmall),
    ];

    public string Name { get; }

    public string Description { get; }

    /// <exception cref="FormatException">No world has this name.</exception>
    public static World Find(string name) =>
        All.FirstOrDefault(world => world.Name == name)
        ?? throw new FormatException($"no world '{name}'; there are: {string.Join(", ", All.Select(w => w.Name))}");

    /// <summary>Returns the plan of a seed. A mix returns the plan that the picked world has for that seed.</summary>
    public Plan Draw(ulong seed) => _draw(seed);

    private static World Create(string name, string description, Func<SplitMix, Plan> draw) =>
        new(name, description, seed =>
            draw(new SplitMix(Plan.Mix(seed, 1))) with
            {
                World = name,
                Seed = seed,
                FactDelay = DrawFactDelay(seed),
            }
        );

    private static long DrawFactDelay(ulong seed) =>
        Plan.Pick(new SplitMix(Plan.Mix(seed, 11)), 0, 0, 1_000, Plan.Heartbeat, 3 * Plan.Heartbeat);

    private static World Mix(string name, string description, params (string World, int Share)[] parts)
    {
        var lots = parts.SelectMany(part => Enumerable.Repeat(part.World, part.Share)).ToArray();
        return new(name, description, seed => Find(Plan.Pick(new SplitMix(Plan.Mix(seed, 7)), lots)).Draw(seed));
    }
}
