using System.Collections.Immutable;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Mutants of the read in one round trip.</summary>
internal sealed partial record Mutant
{
    private static Mutant[] OfReads =>
        [
            new(
                "promise-read-early",
                10,
                "a read carries a promise from before it arrived",
                new Defects { ReadsPromiseEarly = true }
            ),
            CreateRuleMutant("pair-ignores-promises", 9, "a read's promises are not checked", new IgnoresPromises()),
            CreateRuleMutant("pair-without-leader", 9, "a read skips the leader's own promise", new WithoutLeader()),
            CreateRuleMutant("any-pair-is-a-quorum", 9, "any requester saves the leader its round", new AnyPair()),
            CreateRuleMutant("pair-during-change", 9, "a read skips its round during a change", new PairDuringChange()),
        ];

    private sealed class IgnoresPromises : SafetyRules
    {
        public override bool PairConfirms(Ballot current, Ballot promised) => true;
    }

    private sealed class WithoutLeader : SafetyRules
    {
        public override Ballot PromiseOfPair(Ballot requesters, Ballot leaders) => requesters;
    }

    private sealed class AnyPair : SafetyRules
    {
        public override bool PairIsQuorum(
            ImmutableArray<EffectiveConfiguration> configurations,
            MemberId leader,
            MemberId requester
        ) => leader != requester;
    }

    private sealed class PairDuringChange : SafetyRules
    {
        public override bool PairIsQuorum(
            ImmutableArray<EffectiveConfiguration> configurations,
            MemberId leader,
            MemberId requester
        ) => base.PairIsQuorum([configurations[0]], leader, requester);
    }
}
