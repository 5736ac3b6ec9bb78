using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>How a second history of a cluster could arise; see <see cref="Stories.StoryRun"/>.</summary>
internal enum Story
{
    /// <summary>An ordinary run, with one cluster.</summary>
    None,

    /// <summary>The installed first member of a grown cluster loses its disk, and its peers reach it late.</summary>
    InitialMemberIsWiped,

    /// <summary>
    /// The disk of the sole initial member goes back to when it was alone, and its peers reach it late.
    /// </summary>
    InitialMemberGoesBack,
}

/// <summary>Generates runs in which the disk of the first member goes back in time, or is lost.</summary>
internal static class StoryPlans
{
    /// <summary>All seeds from here to <see cref="DiskPlans.First"/> give such runs.</summary>
    public const ulong First = 1UL << 43;

    // The lower seeds are those of the other mutants.
    private const ulong FirstMixed = 1_000_000;

    public static bool Includes(ulong seed) =>
        seed >= First || (seed is >= FirstMixed and < RarePlans.First && Plan.Mix(seed, 93) % 32 == 0);

    public static Plan From(Plan usual) =>
        usual with
        {
            Story = Plan.Mix(usual.Seed, 92) % 4 == 0 ? Story.InitialMemberIsWiped : Story.InitialMemberGoesBack,
            Faults = [],
            Options = new PaxosOptions
            {
                HeartbeatInterval = usual.Options.HeartbeatInterval,
                ElectionTimeout = usual.Options.ElectionTimeout,
            },
            Extras = RarePlans.CreateQuietExtras(Extras.MaxNodes),
        };
}
