// The rules of our Multi-Paxos, as conditions on what members may say after all that was said before.
//
// The model has no network: any member may act on any earlier message, or on none. That covers lost, repeated, delayed
// and reordered messages. It has no crashes either, because the rules bind a member for all time. A member that
// restarts must still keep them, which is why it sends nothing before its journal has it.
//
// Everything here but the ghost field is compiled, and judges the runs of the real code. Slots count from 0.
module Model {
  type Member = nat
  type Ballot = nat
  type Slot = nat
  type Positive = n: nat | n > 0 witness 1

  // ---- Values and voters

  datatype Configuration = Configuration(version: nat, voters: set<Member>)

  datatype Value = Commands(id: nat) | Change(id: nat, next: Configuration)

  datatype Cluster = Cluster(first: Configuration, alpha: Positive)

  predicate IsQuorum(members: set<Member>, voters: set<Member>) {
    2 * |members * voters| > |voters|
  }

  // The newest configuration in the first `length` slots. A change with another version than the next one is void.
  function Latest(first: Configuration, log: seq<Value>, length: nat): Configuration
    requires length <= |log|
  {
    if length == 0 then first else Follow(Latest(first, log, length - 1), log[length - 1])
  } by method {
    var latest := first;
    for slot := 0 to length
      invariant latest == Latest(first, log, slot)
    {
      latest := Follow(latest, log[slot]);
    }
    return latest;
  }

  function Follow(current: Configuration, value: Value): Configuration {
    if value.Change? && value.next.version == current.version + 1 then value.next else current
  }

  // A change governs from α slots later, so a log names the voters of α slots beyond its end.
  opaque function VotersAt(cluster: Cluster, log: seq<Value>, slot: Slot): set<Member>
    requires slot < |log| + cluster.alpha
  {
    Latest(cluster.first, log, if slot < cluster.alpha then 0 else slot + 1 - cluster.alpha).voters
  }

  predicate IsSafeChange(current: set<Member>, next: set<Member>) {
    |current - next| + |next - current| <= 1
  }

  // ---- What has been said

  // An acceptor's report about one slot: its vote, or the value that it knows to be chosen.
  datatype Entry = Voted(ballot: Ballot, value: Value) | Decided(value: Value)

  // One part of a promise. It covers the slots from `first` to before `end`, or all later ones if it is the last part.
  datatype Part = Part(from: Member, first: Slot, end: Slot, isLast: bool, entries: map<Slot, Entry>)

  datatype Vote = Vote(from: Member, ballot: Ballot, slot: Slot)

  // The leader of one ballot. Its `log` has three sections: the slots before `start` it knew to be chosen, those before
  // `firstOwnSlot` it adopted in phase 1, and the rest are its own. It has counted the votes of the slots before
  // `chosen`.
  datatype Leadership = Leadership(log: seq<Value>, start: Slot, firstOwnSlot: Slot, chosen: Slot)

  // The length of the chosen log, and the leaders, when a read arrived.
  datatype Read = Read(chosen: Slot, leaders: map<Ballot, Leadership>)

  datatype Confirmation = Confirmation(from: Member, promised: Ballot)

  datatype Barrier = Barrier(read: nat, slot: Slot)

  datatype State = State(
    cluster: Cluster,
    // The highest ballot that each acceptor has promised or voted in.
    promised: map<Member, Ballot>,
    parts: map<Ballot, set<Part>>,
    votes: set<Vote>,
    // The votes that promises must report. An acceptor need not store a vote for a slot that is chosen already.
    stored: set<Vote>,
    leaders: map<Ballot, Leadership>,
    // In each slot, the first value whose votes anybody has counted. Agreement says that there is no second one.
    log: seq<Value>,
    // For each slot of that log, the ballot whose votes were counted. Only the proof reads it.
    ghost chosenUnder: seq<Ballot>,
    // The reads, numbered by arrival. A confirmation maps to the number of reads that had arrived before it.
    arrivals: map<nat, Read>,
    confirmations: map<Confirmation, nat>,
    barriers: set<Barrier>)

  function Initial(cluster: Cluster): State {
    State(cluster, map[], map[], {}, {}, map[], [], [], map[], map[], {})
  }

  datatype Step =
    | Promise(ballot: Ballot, part: Part)
    // Phase 1 ends, and the leader sends Accept for all that it has adopted.
    | Lead(ballot: Ballot, start: Slot, adopted: seq<Value>)
    | Accept(ballot: Ballot, slot: Slot, value: Value)
    | Accepted(vote: Vote)
    // The leader, or a learner, counts the votes for the leader's next slot.
    | Count(ballot: Ballot)
    // A member applies a value that was counted in this ballot.
    | Apply(ballot: Ballot, slot: Slot, value: Value)
    // A client calls, or a member asks for a barrier.
    | BeginRead
    // An acceptor says that it has promised nothing higher, in a confirmation round or in a request for a barrier.
    | Confirm(confirmation: Confirmation)
    // The read may be served once the slots before `slot` are applied.
    | ReadBarrier(ballot: Ballot, read: nat, slot: Slot)
    // The client gets its answer, from the state of the slots before `slot`.
    | Answer(read: nat, slot: Slot)

  // ---- The rules

  predicate Allows(s: State, step: Step) {
    match step
    case Promise(ballot, part) =>
      && Promised(s, part.from) <= ballot
      && ReportsAll(s.stored, ballot, part)
      && (forall slot <- part.entries :: IsTrue(s, slot, part.entries[slot]))
    case Lead(ballot, start, adopted) =>
      && ballot !in s.leaders
      && start <= |s.log|
      && var log := s.log[..start] + adopted;
      && (forall slot | start <= slot < |log| :: IsReportedOrGap(PartsOf(s, ballot), slot, log[slot]))
      && (forall slot | start <= slot < |log| + s.cluster.alpha ::
            IsQuorum(Supporters(PartsOf(s, ballot), log, slot), VotersAt(s.cluster, log, slot)))
    case Accept(ballot, slot, value) =>
      && ballot in s.leaders
      && var leader := s.leaders[ballot];
      if slot < |leader.log| then
        leader.log[slot] == value
      else
        && slot == |leader.log|
        && slot < leader.chosen + s.cluster.alpha
        && (value.Change? ==> MayReconfigure(s.cluster, leader, value.next))
    case Accepted(vote) =>
      && Promised(s, vote.from) <= vote.ballot
      && IsProposed(s, vote.ballot, vote.slot)
    case Count(ballot) =>
      && ballot in s.leaders
      && var leader := s.leaders[ballot];
      && leader.chosen < |leader.log|
      && var voters := VotersAt(s.cluster, leader.log, leader.chosen);
      && IsQuorum(VotedIn(s.votes, voters, ballot, leader.chosen), voters)
    case Apply(ballot, slot, value) =>
      && ballot in s.leaders
      && var leader := s.leaders[ballot];
      && slot < leader.chosen
      && slot < |leader.log|
      && leader.log[slot] == value
    case BeginRead =>
      true
    case Confirm(confirmation) =>
      Promised(s, confirmation.from) <= confirmation.promised
    case ReadBarrier(ballot, read, slot) =>
      && ballot in s.leaders
      && read in s.arrivals
      && var leader := s.leaders[ballot];
      && leader.firstOwnSlot < leader.chosen
      && leader.firstOwnSlot <= slot
      && (ballot in s.arrivals[read].leaders ==> s.arrivals[read].leaders[ballot].chosen <= slot)
      && var confirmers := Confirmers(s, ballot, read);
      && (forall open | leader.chosen <= open <= |leader.log| ::
            IsQuorum(confirmers, VotersAt(s.cluster, leader.log, open)))
    case Answer(read, slot) =>
      // Reads share a barrier, but only one that was asked for after their call.
      exists barrier <- s.barriers :: read <= barrier.read && barrier.slot <= slot
  }

  // A part must cover only slots about which the acceptor can still report, so none that it has truncated.
  predicate ReportsAll(stored: set<Vote>, ballot: Ballot, part: Part) {
    forall vote <- stored | vote.from == part.from && vote.ballot < ballot && Covers(part, vote.slot) ::
      vote.slot in part.entries && IsAtLeast(part.entries[vote.slot], vote.ballot)
  }

  predicate IsTrue(s: State, slot: Slot, entry: Entry) {
    match entry
    case Voted(ballot, value) => IsProposed(s, ballot, slot) && s.leaders[ballot].log[slot] == value
    case Decided(value) => slot < |s.log| && s.log[slot] == value
  }

  // A leader adopts reported values, and fills the gaps between them with values that change no voter.
  predicate IsReportedOrGap(parts: set<Part>, slot: Slot, value: Value) {
    exists part <- parts, reported <- part.entries ::
      if reported == slot then part.entries[slot].value == value else reported > slot && value.Commands?
  }

  // The acceptors whose promise covers the slot, and reports nothing that should have replaced the leader's value.
  function Supporters(parts: set<Part>, log: seq<Value>, slot: Slot): set<Member> {
    set part <- parts |
        && Covers(part, slot)
        && (slot in part.entries ==> slot < |log| && IsAdoptedOver(parts, slot, log[slot], part.entries[slot]))
      :: part.from
  }

  predicate IsAdoptedOver(parts: set<Part>, slot: Slot, value: Value, entry: Entry) {
    exists best <- parts ::
      && slot in best.entries
      && best.entries[slot].value == value
      && (best.entries[slot].Decided? || (entry.Voted? && entry.ballot <= best.entries[slot].ballot))
  }

  // The leader runs no phase 1 for the new voters.
  predicate MayReconfigure(cluster: Cluster, leader: Leadership, next: Configuration) {
    && leader.chosen == |leader.log|
    && IsSafeChange(Latest(cluster.first, leader.log, |leader.log|).voters, next.voters)
  }

  // ---- The effects

  function After(s: State, step: Step): State
    requires Allows(s, step)
  {
    match step
    case Promise(ballot, part) =>
      s.(promised := s.promised[part.from := ballot], parts := s.parts[ballot := PartsOf(s, ballot) + {part}])
    case Lead(ballot, start, adopted) =>
      s.(leaders := s.leaders[ballot := Leadership(s.log[..start] + adopted, start, start + |adopted|, start)])
    case Accept(ballot, slot, value) =>
      var leader := s.leaders[ballot];
      if slot < |leader.log| && leader.log[slot] == value then s
      else
        var log := if slot == |leader.log| then leader.log + [value] else leader.log[slot := value];
        s.(leaders := s.leaders[ballot := leader.(log := log)])
    case Accepted(vote) =>
      s.(promised := s.promised[vote.from := vote.ballot],
         votes := s.votes + {vote},
         stored := if vote.slot < |s.log| then s.stored else s.stored + {vote})
    case Count(ballot) =>
      var leader := s.leaders[ballot];
      var counted := s.(leaders := s.leaders[ballot := leader.(chosen := leader.chosen + 1)]);
      if leader.chosen < |s.log| then counted
      else counted.(log := s.log + [leader.log[leader.chosen]], chosenUnder := s.chosenUnder + [ballot])
    case BeginRead =>
      s.(arrivals := s.arrivals[|s.arrivals| := Read(|s.log|, s.leaders)])
    case Confirm(confirmation) =>
      s.(confirmations := s.confirmations[confirmation := |s.arrivals|])
    case ReadBarrier(_, read, slot) =>
      s.(barriers := s.barriers + {Barrier(read, slot)})
    case _ =>
      s
  }

  // ---- Look-ups

  function Promised(s: State, member: Member): Ballot {
    if member in s.promised then s.promised[member] else 0
  }

  function PartsOf(s: State, ballot: Ballot): set<Part> {
    if ballot in s.parts then s.parts[ballot] else {}
  }

  predicate Covers(part: Part, slot: Slot) {
    part.first <= slot && (part.isLast || slot < part.end)
  }

  predicate IsAtLeast(entry: Entry, ballot: Ballot) {
    entry.Decided? || ballot <= entry.ballot
  }

  predicate IsProposed(s: State, ballot: Ballot, slot: Slot) {
    ballot in s.leaders && s.leaders[ballot].start <= slot < |s.leaders[ballot].log|
  }

  function VotedIn(votes: set<Vote>, voters: set<Member>, ballot: Ballot, slot: Slot): set<Member> {
    set voter <- voters | Vote(voter, ballot, slot) in votes
  }

  // The acceptors that had promised nothing above the ballot at some time after the read arrived.
  function Confirmers(s: State, ballot: Ballot, read: nat): set<Member> {
    set confirmation <- s.confirmations | confirmation.promised <= ballot && read < s.confirmations[confirmation]
      :: confirmation.from
  }
}
