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
            CreateRuleMutant(
                "lost-votes-count-on",
                27,
                "a node that lost its votes is admitted while others still count them",
                new VoidsNothing()
            ),
            CreateRuleMutant(
                "unreadable-tail-dropped",
                48,
                "an unreadable last record counts as never acknowledged",
                new DropsTail()
            ),
            CreateRuleMutant("doubtful-promise-counts", 48, "replies in doubt count like any other", new DoubtCounts()),
            CreateRuleMutant(
                "damaged-quorum-decides",
                48,
                "all voters decide although a quorum of them is damaged",
                new DamagedQuorumDecides()
            ),
            new(
                "doubt-never-counts",
                48,
                "nodes in doubt never decide, even all together",
                new Defects { Rules = new DoubtNeverCounts() }
            ),
            new(
                "damaged-nodes-wait",
                48,
                "two damaged nodes wait for each other",
                new Defects { Rules = new DamagedIsSilent() }
            ),
            CreateRuleMutant(
                "old-image-trusted",
                27,
                "a node ignores that peers remember a later journal",
                new TrustsOldImage()
            ),
            CreateRuleMutant(
                "admitted-before-chosen-recorded",
                27,
                "a repaired node records its admission before what it has learned",
                new AdmitsFirst()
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

    private sealed class VoidsNothing : SafetyRules
    {
        public override Ballot FencingBallot(Ballot newest) => Ballot.None;
    }

    private sealed class DropsTail : SafetyRules
    {
        public override bool DoubtsUnreadableTail => false;
    }

    private sealed class DoubtCounts : SafetyRules
    {
        public override bool IsDecisive(int voters, int inDoubt, int damaged, Configuration configuration) =>
            IsQuorum(voters, configuration);
    }

    private sealed class DamagedQuorumDecides : SafetyRules
    {
        public override bool IsDecisive(int voters, int inDoubt, int damaged, Configuration configuration) =>
            base.IsDecisive(voters, inDoubt, 0, configuration);
    }

    private sealed class DoubtNeverCounts : SafetyRules
    {
        public override bool IsDecisive(int voters, int inDoubt, int damaged, Configuration configuration) =>
            IsQuorum(voters - inDoubt, configuration);
    }

    private sealed class DamagedIsSilent : SafetyRules
    {
        public override bool AnswersWhileDamaged => false;
    }

    private sealed class TrustsOldImage : SafetyRules
    {
        public override bool HasGoneBack(bool peerRemembersMore) => false;
    }

    private sealed class AdmitsFirst : SafetyRules
    {
        public override bool RecordsChosenBeforeAdmission => false;
    }

    private sealed class CutsVotes : SafetyRules
    {
        public override bool MayDelete(Slot highest, Slot baseSlot) => true;
    }
}
