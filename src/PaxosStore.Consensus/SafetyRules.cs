using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// The decisions that agreement and linearizability depend on, one line each, in one place. The product uses only
/// <see cref="Paxos"/>. The simulator overrides one rule at a time with a mistake that other systems made, and must
/// notice it (see tests/PaxosStore.Simulator).
/// </summary>
internal class SafetyRules
{
    public static readonly SafetyRules Paxos = new();

    // Acceptor.

    /// <summary>Phase 1: the acceptor takes part in no ballot older than its promise.</summary>
    public virtual bool MayPromise(Ballot asked, Ballot promised) => asked >= promised;

    /// <summary>Phase 2: the acceptor votes in no ballot older than its promise.</summary>
    public virtual bool MayAccept(Ballot asked, Ballot promised) => asked >= promised;

    /// <summary>
    /// A vote is a promise too: without it an older ballot could still gather promises that miss this vote.
    /// </summary>
    public virtual Ballot PromiseAfterAccept(Ballot accepted, Ballot promised) =>
        accepted > promised ? accepted : promised;

    /// <summary>The acceptor confirms a leader only while it has promised nothing newer.</summary>
    public virtual bool MayConfirm(Ballot asked, Ballot promised) => asked >= promised;

    /// <summary>A promise leaves only once its record is durable.</summary>
    public virtual bool PromiseWaitsForDisk => true;

    /// <summary>A vote leaves only once its record is durable.</summary>
    public virtual bool VoteWaitsForDisk => true;

    /// <summary>The journal records every promise.</summary>
    public virtual bool PromiseIsRecorded => true;

    /// <summary>The journal records every vote.</summary>
    public virtual bool VoteIsRecorded => true;

    /// <summary>A promise reports every vote above what the asking node holds.</summary>
    public virtual bool PromiseReports(Slot slot, Slot held) => slot > held;

    // Proposer.

    /// <summary>
    /// A ballot is used once: its round is above every round seen and above all that this node had promised before it
    /// stopped.
    /// </summary>
    public virtual long NextRound(long seen, long promisedAtStart) => Math.Max(seen, promisedAtStart) + 1;

    /// <summary>
    /// This node's journal records a ballot before others hear of it, so the node can't use it again after a restart.
    /// </summary>
    public virtual bool OwnPromiseFirst => true;

    /// <summary>
    /// A node leads only after its own acceptor has promised. The others are asked later, and yet may answer first: to
    /// a request that the node sent before it lost records. It would then lead a second time under a ballot that it has
    /// forgotten.
    /// </summary>
    public virtual bool LeadsOnPromises(bool ownIsOneOfThem) => ownIsOneOfThem;

    /// <summary>Only a promise for the ballot being prepared counts, and only while it is being prepared.</summary>
    public virtual bool PromiseCounts(Ballot current, bool preparing, Ballot promised) =>
        preparing && promised == current;

    /// <summary>Only parts that together cover the whole suffix of the log make a promise.</summary>
    public virtual bool PromiseComplete(bool covered) => covered;

    /// <summary>
    /// Of several votes for one slot, the proposer adopts that of the highest ballot (Paxos Made Simple, P2c).
    /// </summary>
    public virtual bool Supersedes(Ballot candidate, Ballot best) => candidate > best;

    /// <summary>The proposer proposes all reported slots again. Only slots beyond them are free.</summary>
    public virtual bool AdoptsReportedValues => true;

    /// <summary>A vote counts only for the ballot in which it was given.</summary>
    public virtual bool VoteCounts(Ballot current, Ballot voted) => voted == current;

    /// <summary>A quorum is a strict majority, so any two quorums share a voter.</summary>
    public virtual bool IsQuorum(int voters, Configuration configuration) => voters >= configuration.QuorumSize;

    /// <summary>A voter counts once, however often its vote arrives.</summary>
    public virtual int CountVoters(VoterSet voters, int messages) => voters.Count;

    /// <summary>The watermark passes a slot only once that slot has its quorum.</summary>
    public virtual bool WatermarkPasses(bool quorumHere, bool quorumBeyond) => quorumHere;

    /// <summary>
    /// Reads open once an entry of the leader's own ballot is chosen. Before that, the leader may not know every
    /// acknowledged write.
    /// </summary>
    public virtual bool ReadsOpen(Slot chosen, Slot ownFirst) => chosen >= ownFirst;

    /// <summary>
    /// A read sees the slots whose votes went to the learners. They may have counted these votes, and a client may know
    /// its write as done, before the leader knows that the slot is chosen.
    /// </summary>
    public virtual Slot ReadsSee(Slot chosen, Slot told) => Slot.Max(chosen, told);

    /// <summary>
    /// A read barrier holds only once a quorum has confirmed the leader in a round that began after the read arrived.
    /// </summary>
    public virtual bool RoundConfirmed(long quorumNumber, long roundNumber) => quorumNumber >= roundNumber;

    /// <summary>A confirmation counts for its own ballot only.</summary>
    public virtual bool ConfirmationCounts(Ballot current, Ballot confirmed) => confirmed == current;

    /// <summary>Log time continues from the highest that the log or an earlier leader has reached.</summary>
    public virtual TimeSpan TakeoverLogTime(TimeSpan highest) => highest;

    /// <summary>
    /// The clock of a leader that no quorum has heard for long stands still. The leader may have been replaced without
    /// knowing, and what it proposes may yet be chosen: if its time ran ahead of its successor's, key leases renewed
    /// there would expire early.
    /// </summary>
    public virtual TimeSpan LogTime(TimeSpan clock, TimeSpan most) => clock < most ? clock : most;

    /// <summary>A leader stamps values only while its clock runs.</summary>
    public virtual bool MayStamp(bool standsStill) => !standsStill;

    // Configurations.

    /// <summary>
    /// A configuration in the log governs from α slots further on, so the voters of every slot in flight are known.
    /// </summary>
    public virtual Slot GovernsFrom(Slot slot, Configuration next) => slot + next.Alpha;

    /// <summary>
    /// Only a direct successor of the newest configuration counts. Two leaders that did not know of each other may both
    /// have left one: the first in the log counts, the other is void.
    /// </summary>
    public virtual bool Succeeds(long newest, long next) => next == newest + 1;

    /// <summary>Phase 1 needs a quorum of every configuration that governs any slot of the suffix.</summary>
    public virtual ImmutableArray<Governing> ToPrepare(ImmutableArray<Governing> governing) => governing;

    /// <summary>
    /// Only a node that votes in every configuration which governs a slot of the suffix may run phase 1 and lead. A
    /// node that forgot its promises asks the voters that govern where it goes on: any proposer that could still use
    /// such a promise there must be among them.
    /// </summary>
    public virtual bool MayLead(bool votesEverywhere) => votesEverywhere;

    /// <summary>
    /// One change at a time: a leader proposes a successor only when the newest configuration governs and an entry of
    /// its own ballot is chosen.
    /// </summary>
    public virtual bool MayReconfigure(bool isNext, bool newestGoverns, bool ownChosen) =>
        isNext && newestGoverns && ownChosen;

    /// <summary>
    /// A node gets a vote only once it lacks few of the slots that were chosen when the leader last asked it.
    /// <paramref name="behind"/> is their number, or null when the node has not answered lately.
    /// </summary>
    public virtual bool HasCaughtUp(long? behind) => behind <= Configuration.UsualAlpha;

    /// <summary>No slot is proposed more than α after the last chosen one: its voters would not be known.</summary>
    public virtual bool KnowsVoters(Slot slot, Slot chosen, int alpha) => slot - chosen <= alpha;

    /// <summary>
    /// A removed node leaves only once a quorum of the remaining voters can prove without it what was chosen with its
    /// vote.
    /// </summary>
    public virtual bool MayLeave(bool dismissedByQuorum) => dismissedByQuorum;

    // Snapshots and identity.

    /// <summary>The acceptor cuts only slots that it knows to be chosen.</summary>
    public virtual bool MayTruncate(Slot through, Slot chosen) => through <= chosen;

    /// <summary>A promise must report all slots asked about. An acceptor that has cut one of them refuses.</summary>
    public virtual bool ReportsAll(Slot held, Slot cut) => held >= cut;

    /// <summary>A node that may have forgotten votes takes no part until it is admitted.</summary>
    public virtual bool TakesPart(bool admitted) => admitted;

    /// <summary>
    /// How many of the <paramref name="others"/> must vouch. An added node needs a majority of the voters, which shares
    /// a voter with every quorum of theirs. Founders need more: any two groups of that size share enough nodes that one
    /// of them remembers, even if as many journals were lost as a quorum can do without. A node that lost records needs
    /// all: a proposer may hold a promise of it that no other node has heard of. A node without others may vote only if
    /// it founds a cluster: to become the only voter left, it must have voted before.
    /// </summary>
    public virtual bool EnoughVouch(int welcomes, int others, bool forgetful, bool founds) =>
        others == 0 ? !forgetful && founds
        : forgetful ? welcomes >= others
        : welcomes >= (founds ? (others + (others / 2) + 1) / 2 : (others / 2) + 1);

    /// <summary>
    /// A node vouches only where not having met the other one proves that it is new. That holds for a member without a
    /// vote. It holds for a voter only among founders, and not at a node that has forgotten whom it met: any other
    /// voter may have been admitted when this node was not there.
    /// </summary>
    public virtual bool MayVouch(bool isNewcomer, bool isFounder, bool forgetful) =>
        isNewcomer || (isFounder && !forgetful);

    /// <summary>A node that has accepted a change which may be chosen can't tell which members have no vote.</summary>
    public virtual bool MayHaveGotVote(bool changeAccepted) => changeAccepted;

    /// <summary>A voter vouches for one configuration only: a later one has other voters.</summary>
    public virtual bool StandsFor(long newest, long given) => given == newest;

    /// <summary>
    /// A node that is not admitted may have lost a newer vote for a chosen value. So it records the value as chosen,
    /// and does not report it under the older ballot of a vote that it kept.
    /// </summary>
    public virtual bool KeepsBallot(bool admitted) => admitted;

    /// <summary>
    /// Only answers to the current question count. A node that lost records again needs to hear what the others know
    /// since then.
    /// </summary>
    public virtual bool IsAnswer(ulong nonce, ulong answered) => answered == nonce;

    /// <summary>Another incarnation under this node's id means that this node has lost its journal.</summary>
    public virtual bool IsSame(ulong known, ulong own) => known == own;

    /// <summary>
    /// Learners may count votes that this node has lost. Before it votes again, the others promise to vote no more
    /// under the ballots of those votes.
    /// </summary>
    public virtual Ballot VoidsBefore(Ballot newest) => newest;

    /// <summary>
    /// A node votes again only once every slot in which it may have forgotten a vote is chosen and held here.
    /// </summary>
    public virtual bool NothingForgotten(Slot chosen, Slot lastElsewhere) => chosen >= lastElsewhere;

    // Driver.

    /// <summary>
    /// A message that waits for the disk leaves only when all records up to those of its step are durable, not when
    /// they are merely on their way.
    /// </summary>
    /// <param name="needed">Records that must be durable, counted since the start.</param>
    /// <param name="durable">Records that are durable.</param>
    /// <param name="underWay">Records in the write under way.</param>
    public virtual bool IsDurable(long needed, long durable, int underWay) => needed <= durable;

    /// <summary>The journal may delete a write only if a base covers every vote in it.</summary>
    public virtual bool MayDelete(Slot highest, Slot standsFor) => highest <= standsFor;

    // Recovery.

    /// <summary>A vote in the journal is a promise, too.</summary>
    public virtual Ballot PromiseRecovered(Ballot vote, Ballot promised) => vote > promised ? vote : promised;

    /// <summary>At a start the learner applies what the journal knows to be chosen, not all votes.</summary>
    public virtual Slot ChosenAtStart(Slot chosen, Slot last) => chosen;

    /// <summary>
    /// A snapshot may be durable although the node died before its journal recorded it. The log then begins after the
    /// snapshot.
    /// </summary>
    public virtual bool IsNewToJournal(Slot snapshot, Slot chosen) => snapshot > chosen;

    // Learner.

    /// <summary>
    /// A leader's watermark covers a vote given here only if the vote is of that leader's ballot or a newer one.
    /// </summary>
    public virtual bool LocalVoteIsChosen(Ballot vote, Ballot claim) => vote >= claim;

    /// <summary>
    /// Where two votes are a quorum, a learner counts that of its own node and that of the leader's node, if ballot and
    /// slot agree.
    /// </summary>
    public virtual bool AreQuorum((Ballot Ballot, Slot Slot) own, (Ballot Ballot, Slot Slot) leaders) => own == leaders;

    /// <summary>The learner delivers values once, in order.</summary>
    public virtual bool IsNext(Slot slot, Slot delivered) => slot == delivered.Next;
}
