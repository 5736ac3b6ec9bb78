using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Bugs that let two histories of one cluster serve.</summary>
internal enum OldImageDefect
{
    None,
    BootstrapsAgain,
    TrustsOwnList,
    CountsOwnVoters,
    ComparesWithStrangers,
}

/// <summary>Mutants of the rules for old images and lost disks.</summary>
internal sealed partial record Mutant
{
    private static Mutant[] OfOldImages =>
        [
            CreateOldImageMutant(
                "installed-bootstraps-again",
                "an installed member bootstraps a cluster from any empty directory",
                OldImageDefect.BootstrapsAgain
            ),
            CreateOldImageMutant(
                "trusts-own-list",
                "a member takes positions and checksums only from the members that it lists",
                OldImageDefect.TrustsOwnList
            ),
            CreateOldImageMutant(
                "counts-own-voters",
                "a member that differs stops only if the voters in its own list differ from it",
                OldImageDefect.CountsOwnVoters
            ),
            CreateOldImageMutant(
                "compares-with-strangers",
                "a member compares a stranger's checksum before it has reported its journal",
                OldImageDefect.ComparesWithStrangers
            ),
            CreateRuleMutant(
                "votes-before-confirmed",
                5,
                "a process votes for a member that has not compared its position",
                new HeedsAnybody()
            ),
        ];

    private static Mutant CreateOldImageMutant(string name, string what, OldImageDefect defect) =>
        new(name, 5, what, new Defects { OldImage = defect });

    private sealed class HeedsAnybody : SafetyRules
    {
        public override bool MayHeed(bool isConfirmed) => true;
    }
}
