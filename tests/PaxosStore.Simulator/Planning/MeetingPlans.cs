using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>How a second cluster or a second history arises; see <see cref="Meetings.MeetingRun"/>.</summary>
internal enum Story
{
    /// <summary>An ordinary run, with one cluster.</summary>
    None,

    /// <summary>The lost members come back after a recovery or an offline restore.</summary>
    MajorityReturns,

    /// <summary>A restored or recovered copy runs at other addresses, and somebody adds the wrong member.</summary>
    CopyRunsElsewhere,

    /// <summary>A copy runs at the address of a removed member, and a voter has missed the removal.</summary>
    CopyGetsFormerAddress,

    /// <summary>The original takes over most hosts of an abandoned copy, whose last member then starts.</summary>
    OriginalGetsHostsOfCopy,

    /// <summary>The sole founder of a grown cluster loses its disk, and its peers reach it late.</summary>
    FounderIsWiped,

    /// <summary>The disk of the sole founder goes back to when it was alone, and its peers reach it late.</summary>
    FounderGoesBack,

    /// <summary>A recovered cluster is lost too, and comes back after a second recovery or a restore.</summary>
    FirstSuccessorReturns,
}

/// <summary>Generates runs in which two clusters, or two histories of one, meet.</summary>
internal static class MeetingPlans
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
            Story = (Story)(1 + new SplitMix(Plan.Mix(usual.Seed, 92)).Below(7)),
            Faults = [],
            Options = new PaxosOptions
            {
                HeartbeatInterval = usual.Options.HeartbeatInterval,
                ElectionTimeout = usual.Options.ElectionTimeout,
            },
            Extras = RarePlans.CreateQuietExtras(Extras.MaxNodes),
        };
}
