using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// The rules that agreement and linearizability depend on. Production code uses only <see cref="Paxos"/>. The simulator
/// replaces one rule at a time with a bug known from other systems and must detect it (see tests/PaxosStore.Simulator).
/// </summary>
internal class SafetyRules
{
    public static readonly SafetyRules Paxos = new();

    // Acceptor.

    /// <summary>Phase 1: the acceptor rejects ballots lower than its promise.</summary>
    public virtual bool MayPromise(Ballot asked, Ballot promised) => asked >= promised;

    /// <summary>Phase 2: the acceptor rejects ballots lower than its promise.</summary>
    public virtual bool MayAccept(Ballot asked, Ballot promised) => asked >= promised;

    /// <summary>A vote implies a promise. Otherwise a lower ballot could collect promises that omit the vote.</summary>
    public virtual Ballot PromiseAfterAccept(Ballot accepted, Ballot promised) =>
        accepted > promised ? accepted : promised;

    /// <summary>The acceptor confirms a leader only while it has promised nothing newer.</summary>
    public virtual bool MayConfirm(Ballot asked, Ballot promised) => asked >= promised;

    /// <summary>A promise is sent only after its record is durable.</summary>
    /// <remarks>
    /// Otherwise the acceptor could restart without it, and help an older leader choose a value that the new leader has
    /// never heard of (Paxos Made Simple §2.5).
    /// </remarks>
    public virtual bool PromiseWaitsForDisk => true;

    /// <summary>A vote is sent only after its record is durable.</summary>
    /// <remarks>
    /// Otherwise a power failure could erase a vote that a quorum included, and the next leader might not find the
    /// acknowledged write.
    /// </remarks>
    public virtual bool VoteWaitsForDisk => true;

    /// <summary>The journal records every promise.</summary>
    public virtual bool PromiseIsRecorded => true;

    /// <summary>The journal records every vote.</summary>
    public virtual bool VoteIsRecorded => true;

    /// <summary>A promise reports every vote after the proposer's chosen watermark.</summary>
    public virtual bool PromiseReports(Slot slot, Slot chosenThrough) => slot > chosenThrough;

    /// <summary>
    /// The acceptor marks slots as chosen only if its learner reported every one. A gap may hide a vote that lost.
    /// </summary>
    /// <remarks>
    /// Suppose that the acceptor voted for X in slot 5, but Y was chosen, and the learner's message with Y is lost. If
    /// the message about slot 6 moved the watermark, the acceptor would serve X as the chosen value.
    /// </remarks>
    public virtual bool FollowsChosen(Slot first, Slot chosen) => first <= chosen.Next;

    // Proposer.

    /// <summary>
    /// A ballot is never reused: its round exceeds every round seen and every round promised before the restart.
    /// </summary>
    /// <remarks>
    /// A reused ballot could propose a second value for a slot, and the votes for both would count together.
    /// </remarks>
    public virtual long NextRound(long seen, long promisedAtStart) => Math.Max(seen, promisedAtStart) + 1;

    /// <summary>
    /// The local journal records a ballot before peers receive it, so the member cannot reuse it after a restart.
    /// </summary>
    public virtual bool OwnPromiseFirst => true;

    /// <summary>Only a promise for the ballot being prepared counts, and only while it is being prepared.</summary>
    public virtual bool PromiseCounts(Ballot current, bool preparing, Ballot promised) =>
        preparing && promised == current;

    /// <summary>Only parts that together cover the whole suffix of the log make a promise.</summary>
    /// <remarks>
    /// A missing part may hold the quorum's only vote for a chosen value, which the new leader would then overwrite.
    /// </remarks>
    public virtual bool PromiseComplete(bool covered) => covered;

    /// <summary>For each slot, the proposer adopts the vote with the highest ballot (Paxos Made Simple, P2c).</summary>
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
    /// The leader serves reads only after an entry of its own ballot is chosen. Until then it may not know every
    /// acknowledged write.
    /// </summary>
    public virtual bool ReadsOpen(Slot chosen, Slot ownFirst) => chosen >= ownFirst;

    /// <summary>
    /// A read barrier includes slots whose votes were sent to the learners. A learner may acknowledge such a write to a
    /// client before the leader knows that it is chosen.
    /// </summary>
    public virtual Slot ReadBarrierSlot(Slot chosen, Slot sentToLearners) => Slot.Max(chosen, sentToLearners);

    /// <summary>
    /// A read barrier holds only once a quorum has confirmed the leader in a round that began after the read arrived.
    /// </summary>
    public virtual bool RoundConfirmed(long quorumNumber, long roundNumber) => quorumNumber >= roundNumber;

    /// <summary>A confirmation counts for its own ballot only.</summary>
    public virtual bool ConfirmationCounts(Ballot current, Ballot confirmed) => confirmed == current;

    // Reads in one round trip. The proof is Reads.dfy in tests/PaxosStore.Proof.

    /// <summary>
    /// A request for a read barrier collects the promises of both acceptors on its way. The leader's own acceptor
    /// counts too: it may have elected a new leader together with the third voter, before its proposer hears of that.
    /// </summary>
    public virtual Ballot PromiseOfPair(Ballot requesters, Ballot leaders) =>
        requesters > leaders ? requesters : leaders;

    /// <summary>The two acceptors confirm the leader only if neither of them had promised a higher ballot.</summary>
    public virtual bool PairConfirms(Ballot current, Ballot promised) => promised <= current;

    /// <summary>
    /// The leader and the requester replace a confirmation round only if they are a quorum, and no change of members is
    /// under way. Suppose that three voters promote a fourth, and the leader counted the newcomer toward the old quorum
    /// of two. The other two voters could then elect a leader and write, without either of the pair knowing.
    /// </summary>
    public virtual bool PairIsQuorum(
        ImmutableArray<EffectiveConfiguration> configurations,
        MemberId leader,
        MemberId requester
    ) =>
        configurations is [{ Configuration: var only }]
        && (only.SetOf(leader) | only.SetOf(requester)).Count >= only.QuorumSize;

    // Log time: the clock by which leases expire. It sums the readings of the leaders' stopwatches within each run, an
    // unbroken sequence of slots from one ballot. It may be slow, but never fast (see time.pml).

    /// <summary>
    /// A leader starts its stopwatch only when its first own slot is chosen. Until then another leader's value, which
    /// may renew a key lease, can still win an earlier slot.
    /// </summary>
    public virtual bool StopwatchRuns(Slot chosen, Slot ownFirst) => chosen >= ownFirst;

    /// <summary>
    /// A leader credits idle time only if its first own slot directly follows the idle one. A slot between them already
    /// holds that time, or a renewal that came after it.
    /// </summary>
    public virtual bool MayCredit(Slot idleAfter, Slot ownFirst) => idleAfter.Next == ownFirst;

    /// <summary>
    /// The credit follows the leader's first value only if that is empty. It would shorten a lease that the value
    /// renews.
    /// </summary>
    public virtual bool CreditFollows(Value first) => first.Commands.IsEmpty;

    /// <summary>Only the first value of a ballot higher than all before it starts a run.</summary>
    public virtual bool StartsRun(Ballot value, Ballot highest) => value > highest;

    /// <summary>
    /// Any other value ends a run. It may have been proposed after the intervals that the rest of the run measures.
    /// </summary>
    public virtual bool ForeignValueEndsRun => true;

    // Configurations.

    /// <summary>
    /// A configuration takes effect α slots after its own slot, so the voters of every slot in flight are known.
    /// </summary>
    public virtual Slot GovernsFrom(Slot slot, Configuration next) => slot + next.Alpha;

    /// <summary>Phase 1 needs a quorum of every configuration that governs any slot of the suffix.</summary>
    public virtual ImmutableArray<EffectiveConfiguration> ToPrepare(
        ImmutableArray<EffectiveConfiguration> configurations
    ) => configurations;

    /// <summary>
    /// A leader must be a voter in every configuration that governs the suffix.
    /// </summary>
    /// <remarks>
    /// A leader refuses to remove its own vote, but it could inherit such a change:
    /// <list type="number">
    /// <item>Leader A proposes to remove B, and crashes.</item>
    /// <item>B wins phase 1, finds that change among the votes, and must propose it again.</item>
    /// <item>Once the change governs, B sends its values only to the new members, and no longer to itself. It stops as
    /// a removed member while it leads, and all requests wait for another election.</item>
    /// </list>
    /// So B asks a remaining voter to take over instead. Agreement does not need this rule, because a quorum counts
    /// only voters.
    /// </remarks>
    public virtual bool MayLead(bool votesEverywhere) => votesEverywhere;

    /// <summary>
    /// One change at a time: a leader proposes a successor only when the last change is done and an entry of its own
    /// ballot is chosen.
    /// </summary>
    public virtual bool MayReconfigure(bool isNext, bool isLastDone, bool ownChosen) =>
        isNext && isLastDone && ownChosen;

    /// <summary>
    /// A change is done when a quorum of the new voters holds all earlier slots. A voter may vote without holding them,
    /// so until then only former voters may have some (see change.pml).
    /// </summary>
    /// <remarks>
    /// For example, five voters shrink to three, and two of those three lag. If that counted as done, the operator
    /// could delete the removed members, and the loss of one more disk would lose acknowledged writes.
    /// </remarks>
    public virtual bool StandsAlone(int holders, Configuration next) => holders >= next.QuorumSize;

    /// <summary>A slot counts toward a change only once the journal has recorded it as chosen.</summary>
    public virtual Slot ReportedAsDurable(Slot durableChosen, Slot chosen) => durableChosen;

    /// <summary>The journal records the chosen watermark as soon as a new configuration governs.</summary>
    public virtual bool BoundaryIsRecorded => true;

    /// <summary>
    /// A leader runs no phase 1 for a configuration that it proposes. The quorum that chooses the change must therefore
    /// overlap every quorum of the new voters, which holds if at most one voter differs (tests/PaxosStore.Proof).
    /// Every role also assumes that α is constant, and that a member keeps its directory.
    /// </summary>
    public virtual bool IsSafeChange(Configuration current, Configuration next)
    {
        var removed = current.Voters.Where(voter => !next.IsVoter(voter)).ToArray();
        var added = next.Voters.Count(voter => !current.IsVoter(voter));
        var demotes = removed.Any(voter => next.Find(voter) is not null);
        var movesVote = current.Members.Any(member =>
            member.Directory is not null && next.Find(member.Id) is { } after && after.Directory != member.Directory
        );
        return removed.Length + added <= 1 && !demotes && !movesVote && next.Alpha == current.Alpha;
    }

    /// <summary>
    /// A member is promoted only if its lag is small. <paramref name="behind"/> is the lag in slots at the last
    /// heartbeat, or null if the member has not replied recently.
    /// </summary>
    public virtual bool HasCaughtUp(long? behind) => behind <= Configuration.DefaultAlpha;

    /// <summary>
    /// No slot is proposed more than α after the last chosen slot, because the voters of such a slot are not known yet.
    /// </summary>
    public virtual bool KnowsVoters(Slot slot, Slot chosen, int alpha) => slot - chosen <= alpha;

    /// <summary>
    /// A removed member leaves only after a quorum of the remaining voters has recorded as chosen every slot that it
    /// could vote in.
    /// </summary>
    public virtual bool MayLeave(bool dismissedByQuorum) => dismissedByQuorum;

    // Snapshots and memory.

    /// <summary>The acceptor truncates only chosen slots.</summary>
    public virtual bool MayTruncate(Slot through, Slot chosen) => through <= chosen;

    /// <summary>
    /// The acceptor evicts a value from memory only after the journal holds it as chosen. Until then the journal may
    /// hold an older vote for the slot, or none.
    /// </summary>
    public virtual Slot MayEvictThrough(Slot durableChosen, Slot chosen) => durableChosen;

    /// <summary>
    /// A promise must report all requested slots. An acceptor that has truncated or evicted any of them rejects the
    /// request.
    /// </summary>
    public virtual bool ReportsAll(Slot chosenThrough, Slot truncatedThrough) => chosenThrough >= truncatedThrough;

    /// <summary>An acceptor that lags stops voting when the votes that it can't evict fill its memory.</summary>
    public virtual bool IsLogFull(long unchosenBytes, long maxBytes) => unchosenBytes >= maxBytes;

    /// <summary>The memory of the log depends on its entries, never on their slot numbers.</summary>
    public virtual SlotMap<T> CreateSlotMap<T>() => new();

    /// <summary>A member has lost records if a peer remembers a later position of its journal.</summary>
    public virtual bool HasGoneBack(bool peerRemembersMore) => peerRemembersMore;

    /// <summary>
    /// A process ignores each sender, even one outside its member list, until that sender has confirmed the position of
    /// its journal. A member that runs on an old copy of its journal therefore never votes for a peer that remembers a
    /// later position.
    /// </summary>
    public virtual bool MayHeed(bool isConfirmed) => isConfirmed;

    /// <summary>
    /// An old copy that is exposed after peers have relied on its promise or its vote keeps voting, and raises the
    /// alarm. The harm is done by then. The peer that holds the lost writes stops, and if the copy stopped too, one
    /// voter of three would be left, which can't admit a replacement for either.
    /// </summary>
    public virtual bool CopyKeepsVote(bool hasSupportedPeers) => hasSupportedPeers;

    /// <summary>
    /// An idle member records the chosen watermark with the positions of its peers. Otherwise it would hold the last
    /// acknowledged write only as a vote after a crash, and let a majority that has lost the write overwrite it.
    /// </summary>
    public virtual bool IdleWatermarkIsRecorded => true;

    /// <summary>A value begins a new entry of the <see cref="LogLineage"/> if its ballot is the highest so far.</summary>
    public virtual bool ExtendsLineage(Ballot ballot, Ballot highest) => ballot > highest;

    /// <summary>A snapshot replaces only a log that it continues.</summary>
    public virtual bool MayInstall(bool isForked) => !isForked;

    // Journal.

    /// <summary>
    /// A message that waits for the disk is sent only after the records of its step and all earlier steps are durable.
    /// A write in progress does not count.
    /// </summary>
    /// <param name="needed">Records that must be durable, counted since the start.</param>
    /// <param name="durable">Records that are durable.</param>
    /// <param name="inProgress">Records in the write in progress.</param>
    public virtual bool IsDurable(long needed, long durable, int inProgress) => needed <= durable;

    /// <summary>The journal may delete a write only if a base covers every vote in it.</summary>
    public virtual bool MayDelete(Slot highest, Slot baseSlot) => highest <= baseSlot;

    // Recovery.

    /// <summary>A vote in the journal is a promise, too.</summary>
    public virtual Ballot PromiseRecovered(Ballot vote, Ballot promised) => vote > promised ? vote : promised;

    /// <summary>At startup the learner applies only the votes that the journal marks as chosen.</summary>
    public virtual Slot ChosenAtStart(Slot chosen, Slot last) => chosen;

    /// <summary>
    /// If the member crashed after it saved a snapshot but before the journal recorded it, the log starts after the
    /// snapshot.
    /// </summary>
    public virtual bool IsNewToJournal(Slot snapshot, Slot chosen) => snapshot > chosen;

    // Learner.

    /// <summary>
    /// A leader's watermark covers a local vote only if the vote has that leader's ballot or a higher one.
    /// </summary>
    /// <remarks>
    /// Suppose that this member alone voted for X under ballot 1, and missed the Accept for Y under ballot 2. When that
    /// leader announces the slot as chosen, the local vote holds the wrong value.
    /// </remarks>
    public virtual bool LocalVoteIsChosen(Ballot vote, Ballot claim) => vote >= claim;

    /// <summary>
    /// If the quorum size is two, the local vote and the leader's vote form a quorum when ballot and slot match.
    /// </summary>
    public virtual bool AreQuorum((Ballot Ballot, Slot Slot) own, (Ballot Ballot, Slot Slot) leaders) => own == leaders;

    /// <summary>The learner delivers values once, in order.</summary>
    public virtual bool IsNext(Slot slot, Slot delivered) => slot == delivered.Next;
}
