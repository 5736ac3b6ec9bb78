using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>What happens to a cluster as it grows; see <see cref="Stories.StoryRun"/>.</summary>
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

    /// <summary>The disks of two voters go back, and the third returns with the writes that they lost.</summary>
    MajorityGoesBack,

    /// <summary>A member joins whose settings would stop the writes or shorten the history if it voted.</summary>
    UnfitMemberJoins,

    /// <summary>One member or all of them get no work done for a while.</summary>
    MembersFallIll,
}

/// <summary>Generates the runs that play a <see cref="Story"/>.</summary>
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
            Story = (Plan.Mix(usual.Seed, 92) % 6) switch
            {
                0 => Story.InitialMemberIsWiped,
                1 => Story.UnfitMemberJoins,
                2 => Story.MajorityGoesBack,
                _ when Plan.Mix(usual.Seed, 94) % 3 == 0 => Story.MembersFallIll,
                _ => Story.InitialMemberGoesBack,
            },
            Faults = [],
            Options = new PaxosOptions
            {
                HeartbeatInterval = usual.Options.HeartbeatInterval,
                ElectionTimeout = usual.Options.ElectionTimeout,
            },
            Extras = RarePlans.CreateQuietExtras(Extras.MaxNodes),
        };
}
