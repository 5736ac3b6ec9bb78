using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Mutants of the driver, the journal and the recovery.</summary>
internal sealed partial record Mutant
{
    private static Mutant[] OfDriver =>
        [
            CreateRuleMutant(
                "leaves-with-write-under-way",
                15,
                "a message is sent when its write has begun, not when it is durable",
                new LeavesTooEarly()
            ),
            CreateRuleMutant(
                "votes-recovered-without-promise",
                1,
                "recovery does not count votes as promises",
                new RecoversNoPromise()
            ),
            CreateRuleMutant(
                "votes-recovered-as-chosen",
                25,
                "recovery applies all that was voted for",
                new RecoversTooMuch()
            ),
            CreateRuleMutant(
                "snapshot-unknown-to-journal",
                26,
                "recovery does not tell the acceptor of a snapshot that its journal does not know",
                new SnapshotUnknown()
            ),
            CreateJournalMutant(
                "journal-never-flushed",
                "a write counts as durable before it is flushed",
                JournalDefect.NeverFlushes
            ),
            CreateJournalMutant(
                "journal-trusts-memory",
                "recovery treats records as durable that are only in the system's memory",
                JournalDefect.TrustsMemory
            ),
            CreateJournalMutant(
                "journal-forgets-names",
                "the names of new files are not flushed",
                JournalDefect.ForgetsNames
            ),
            CreateJournalMutant(
                "journal-deletes-too-much",
                "the journal deletes files that it still needs",
                JournalDefect.DeletesTooMuch
            ),
            CreateJournalMutant(
                "journal-ends-at-damage",
                "recovery treats damage as the end of the journal",
                JournalDefect.EndsAtDamage
            ),
            CreateJournalMutant(
                "journal-leaves-out-last",
                "recovery omits the last write",
                JournalDefect.LeavesOutLast
            ),
            CreateJournalMutant(
                "journal-salt-guessable",
                "clients can forge the headers of journal records",
                JournalDefect.GuessableSalt
            ),
            CreateRuleMutant(
                "reads-miss-learners",
                8,
                "a read misses slots that learners may have counted as chosen",
                new ReadsMissLearners()
            ),
            CreateRuleMutant("one-vote-is-chosen", 2, "a learner counts one vote as a quorum", new OneVoteIsChosen()),
            CreateRuleMutant(
                "counts-votes-of-two-ballots",
                43,
                "a learner counts votes of two ballots",
                new CountsTwoBallots()
            ),
            new(
                "old-image-trusted",
                27,
                "a node ignores that peers remember a later journal",
                new Defects { Rules = new TrustsOldImage() }
            ),
        ];

    private static Mutant CreateJournalMutant(string name, string what, JournalDefect defect) =>
        new(name, 48, what, new Defects { Journal = defect, SafetyOnly = true });

    private sealed class LeavesTooEarly : SafetyRules
    {
        public override bool IsDurable(long needed, long durable, int inProgress) => needed <= durable + inProgress;
    }

    private sealed class RecoversNoPromise : SafetyRules
    {
        public override Ballot PromiseRecovered(Ballot vote, Ballot promised) => promised;
    }

    private sealed class RecoversTooMuch : SafetyRules
    {
        public override Slot ChosenAtStart(Slot chosen, Slot last) => last;
    }

    private sealed class SnapshotUnknown : SafetyRules
    {
        public override bool IsNewToJournal(Slot snapshot, Slot chosen) => false;
    }

    private sealed class ReadsMissLearners : SafetyRules
    {
        public override Slot ReadBarrierSlot(Slot chosen, Slot sentToLearners) => chosen;
    }

    private sealed class OneVoteIsChosen : SafetyRules
    {
        public override bool AreQuorum((Ballot Ballot, Slot Slot) own, (Ballot Ballot, Slot Slot) leaders) => true;
    }

    private sealed class CountsTwoBallots : SafetyRules
    {
        public override bool AreQuorum((Ballot Ballot, Slot Slot) own, (Ballot Ballot, Slot Slot) leaders) =>
            own.Slot == leaders.Slot;
    }

    private sealed class TrustsOldImage : SafetyRules
    {
        public override bool HasGoneBack(bool peerRemembersMore) => false;
    }

    private sealed class CutsVotes : SafetyRules
    {
        public override bool MayDelete(Slot highest, Slot baseSlot) => true;
    }
}
