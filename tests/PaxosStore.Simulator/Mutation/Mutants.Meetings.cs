using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Bugs that let two clusters or two histories serve, or that stop a cluster without need.</summary>
internal enum MeetingDefect
{
    None,
    ForgetsPredecessors,
    ForgetsOldAddresses,
    TellsNoPeer,
    StartsAgain,
    ClaimsEmptyPlaces,
    StaleMemberStops,
    LeftoverStopsOthers,
    FounderStays,
    FoundsAgain,
    TrustsOwnList,
    CountsOwnVoters,
}

/// <summary>Mutants of the rules for second clusters and old images.</summary>
internal sealed partial record Mutant
{
    private static Mutant[] OfMeetings =>
        [
            CreateMeetingMutant(
                "forgets-predecessors",
                "a recovered or restored cluster does not know where it comes from",
                MeetingDefect.ForgetsPredecessors
            ),
            CreateMeetingMutant(
                "forgets-old-addresses",
                "two successors of one cluster never call each other",
                MeetingDefect.ForgetsOldAddresses
            ),
            CreateMeetingMutant("tells-no-peer", "a superseded member stops silently", MeetingDefect.TellsNoPeer),
            CreateMeetingMutant(
                "displaced-starts-again",
                "a member that has met its successor serves again after a restart",
                MeetingDefect.StartsAgain
            ),
            CreateMeetingMutant(
                "claims-empty-places",
                "a mistyped 'member add' stops a cluster",
                MeetingDefect.ClaimsEmptyPlaces
            ),
            CreateMeetingMutant(
                "stale-member-stops",
                "a member that has missed a removal stops for a copy at that address",
                MeetingDefect.StaleMemberStops
            ),
            CreateMeetingMutant(
                "leftover-stops-others",
                "the last member of an abandoned copy stops the original",
                MeetingDefect.LeftoverStopsOthers
            ),
            CreateMeetingMutant(
                "second-founder-stays",
                "a wiped founder keeps its new cluster after the old one has called",
                MeetingDefect.FounderStays
            ),
            CreateMeetingMutant(
                "installed-founds-again",
                "an installed member founds a cluster from any empty directory",
                MeetingDefect.FoundsAgain
            ),
            CreateMeetingMutant(
                "trusts-own-list",
                "a member takes positions and checksums only from the members that it lists",
                MeetingDefect.TrustsOwnList
            ),
            CreateMeetingMutant(
                "counts-own-voters",
                "a member that differs stops only if the voters in its own list differ from it",
                MeetingDefect.CountsOwnVoters
            ),
            CreateRuleMutant(
                "votes-before-confirmed",
                5,
                "a process votes for a member that has not compared its position",
                new HeedsAnybody()
            ),
        ];

    private static Mutant CreateMeetingMutant(string name, string what, MeetingDefect defect) =>
        new(name, 5, what, new Defects { Meeting = defect });

    private sealed class HeedsAnybody : SafetyRules
    {
        public override bool MayHeed(bool isConfirmed) => true;
    }
}
