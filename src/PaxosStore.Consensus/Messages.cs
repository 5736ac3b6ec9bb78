using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>The role of a node that a message is for.</summary>
public enum Role
{
    /// <summary>Leads, or tries to.</summary>
    Proposer,

    /// <summary>Votes and remembers.</summary>
    Acceptor,

    /// <summary>Finds out which values are chosen.</summary>
    Learner,

    /// <summary>The facade: proposes commands and asks for read barriers.</summary>
    Client,
}

/// <summary>
/// A message between roles, on one node or between nodes. It may be lost, repeated, delayed and reordered.
/// </summary>
public abstract record Message;

/// <summary>A vote for a value in a slot.</summary>
/// <param name="Slot">The slot voted in.</param>
/// <param name="Ballot">The ballot of the vote.</param>
/// <param name="Value">The value voted for.</param>
public readonly record struct AcceptedEntry(Slot Slot, Ballot Ballot, Value Value);

/// <summary>
/// Phase 1a for all slots after <paramref name="Held"/>: asks the acceptor to take part in no ballot older than
/// <paramref name="Ballot"/>.
/// </summary>
/// <param name="Ballot">The new ballot.</param>
/// <param name="Held">
/// All slots ≤ it are chosen and held by the asking node, so the promise need not report them.
/// </param>
public sealed record Prepare(Ballot Ballot, Slot Held) : Message;

/// <summary>
/// Phase 1b, or a part of it: the votes of one stretch of the log. Parts that together cover all slots from the asking
/// node's <see cref="Prepare.Held"/> to <see cref="Slot.End"/> make a promise. Each part names the slots that it
/// covers: the parts of a promise that was sent twice, cut at different slots, can't be mistaken for a whole one.
/// </summary>
/// <param name="Ballot">The ballot promised.</param>
/// <param name="Chosen">All slots ≤ it are chosen and held by this acceptor.</param>
/// <param name="LogTime">Highest log time that this acceptor has heard of, in votes and in confirmations.</param>
/// <param name="First">First slot this part covers.</param>
/// <param name="Last">Last slot it covers; the last part reaches to <see cref="Slot.End"/>.</param>
/// <param name="Entries">All votes this acceptor gave from <paramref name="First"/> to <paramref name="Last"/>.</param>
/// <param name="Governing">
/// The configurations that govern the slots after <paramref name="Chosen"/>, as far as the log up to it decides them.
/// </param>
public sealed record Promise(
    Ballot Ballot,
    Slot Chosen,
    TimeSpan LogTime,
    Slot First,
    Slot Last,
    ImmutableArray<AcceptedEntry> Entries,
    ImmutableArray<Governing> Governing
) : Message;

/// <summary>Phase 1 refused.</summary>
/// <param name="Ballot">The ballot asked for.</param>
/// <param name="Promised">The newer ballot that the acceptor has promised.</param>
public sealed record PrepareRejected(Ballot Ballot, Ballot Promised) : Message;

/// <summary>Phase 2a for consecutive slots.</summary>
/// <param name="Ballot">The leader's ballot.</param>
/// <param name="First">Slot of the first value.</param>
/// <param name="Values">One value per slot.</param>
/// <param name="Chosen">The leader's chosen watermark, for the learner.</param>
/// <param name="TellsLearners">
/// Asks the acceptors to tell the learners of their votes, so that a follower applies the value before the leader
/// announces it. Set only when nothing else is in flight and two votes are a quorum.
/// </param>
public sealed record Accept(
    Ballot Ballot,
    Slot First,
    ImmutableArray<Value> Values,
    Slot Chosen,
    bool TellsLearners = false
) : Message;

/// <summary>
/// Phase 2b: the votes for <paramref name="Count"/> slots from <paramref name="First"/> on are on disk.
/// </summary>
public sealed record Accepted(Ballot Ballot, Slot First, int Count) : Message;

/// <summary>Phase 2 refused.</summary>
public sealed record AcceptRejected(Ballot Ballot, Ballot Promised) : Message;

/// <summary>The leader's heartbeat and read confirmation: asks whether <paramref name="Ballot"/> still leads.</summary>
/// <param name="Ballot">The leader's ballot.</param>
/// <param name="Number">Counts the confirmations of this ballot. The answer repeats ballot and number.</param>
/// <param name="Chosen">The leader's chosen watermark, for the learner.</param>
/// <param name="LogTime">The leader's clock. The clock of the next leader continues from it.</param>
public sealed record Confirm(Ballot Ballot, long Number, Slot Chosen, TimeSpan LogTime) : Message;

/// <summary>The acceptor had promised no newer ballot when confirmation <paramref name="Number"/> arrived.</summary>
/// <param name="Ballot">The ballot confirmed.</param>
/// <param name="Number">The number of the confirmation.</param>
/// <param name="Chosen">All slots ≤ it are chosen and held by the acceptor: how far the member has caught up.</param>
public sealed record Confirmed(Ballot Ballot, long Number, Slot Chosen) : Message;

/// <summary>The acceptor has promised a newer ballot.</summary>
public sealed record ConfirmRejected(Ballot Ballot, Ballot Promised) : Message;

/// <summary>Leader to learners: all slots ≤ <paramref name="Chosen"/> are chosen.</summary>
public sealed record ChosenUpTo(Ballot Ballot, Slot Chosen) : Message;

/// <summary>
/// Asks a voter, before a ballot is raised, whether it would listen: whether it follows no live leader.
/// </summary>
public sealed record Probe(long Number) : Message;

/// <summary>Answer to <see cref="Probe"/>.</summary>
/// <param name="Number">The probe answered.</param>
/// <param name="Granted">True when the answering node follows no live leader.</param>
/// <param name="Round">Highest round the answering node has seen.</param>
public sealed record ProbeAnswer(long Number, bool Granted, long Round) : Message;

/// <summary>A learner that is behind asks another node's acceptor for chosen values.</summary>
/// <param name="From">First slot wanted.</param>
public sealed record Fetch(Slot From) : Message;

/// <summary>Chosen values of consecutive slots.</summary>
/// <param name="First">Slot of the first value.</param>
/// <param name="Values">One value per slot; empty when the sender has none there.</param>
/// <param name="Chosen">The sender's chosen watermark.</param>
public sealed record Entries(Slot First, ImmutableArray<Value> Values, Slot Chosen) : Message;

/// <summary>
/// Answer to <see cref="Fetch"/>: the wanted slots are cut from the sender's log. The asking node needs a snapshot.
/// </summary>
/// <param name="Base">Last slot that was cut.</param>
/// <param name="Chosen">The sender's chosen watermark.</param>
public sealed record Truncated(Slot Base, Slot Chosen) : Message;

/// <summary>Asks a learner for a piece of a snapshot.</summary>
/// <param name="Above">Only a snapshot that reaches beyond this slot is of use.</param>
/// <param name="Slot">Slot of the wanted snapshot; <see cref="Slot.Zero"/> = the newest.</param>
/// <param name="Index">Index of the wanted piece, from 0.</param>
public sealed record SnapshotRequest(Slot Above, Slot Slot, int Index) : Message;

/// <summary>A piece of a snapshot.</summary>
/// <param name="Base">The part of the log that the snapshot replaces.</param>
/// <param name="Count">Number of pieces of the snapshot.</param>
/// <param name="Index">Index of this piece, from 0.</param>
/// <param name="Digest">Checksum over the whole snapshot: pieces of equal base and digest belong together.</param>
/// <param name="Data">The bytes of this piece; their checksum travels with the message.</param>
public sealed record SnapshotPiece(
    LogBase Base,
    int Count,
    int Index,
    ReadOnlyMemory<byte> Digest,
    ReadOnlyMemory<byte> Data
) : Message;

/// <summary>The sender has no such snapshot.</summary>
public sealed record SnapshotGone(Slot Slot) : Message;

/// <summary>A node that may not vote yet introduces itself.</summary>
/// <param name="Incarnation">Drawn when the node's journal was made.</param>
/// <param name="Forgetful">
/// True when the node kept its identity but lost records of its journal. Only admitted nodes answer it.
/// </param>
/// <param name="Nonce">Drawn when the node started, and changed when it asks again. The answer repeats it.</param>
/// <param name="Void">
/// No ballot below this one may get a vote any more: the node may have led under one and forgotten its own votes.
/// </param>
public sealed record Hello(ulong Incarnation, bool Forgetful, ulong Nonce = 0, Ballot Void = default) : Message;

/// <summary>Answer to <see cref="Hello"/>. It leaves once the record behind it is on disk.</summary>
/// <param name="Incarnation">The incarnation under which the sender knows the asking node.</param>
/// <param name="Promised">The sender's promise.</param>
/// <param name="Last">Highest slot that the sender has voted in or proposed.</param>
/// <param name="Configuration">
/// Version of the configuration in which the sender vouches that the asking node has no earlier votes; or
/// <see cref="OfNone"/>.
/// </param>
/// <param name="Nonce">Repeated from the <see cref="Hello"/> that this answers.</param>
public sealed record Welcome(ulong Incarnation, Ballot Promised, Slot Last, long Configuration, ulong Nonce = 0)
    : Message
{
    /// <summary>The sender tells what it knows, but does not vouch.</summary>
    public const long OfNone = -1;
}

/// <summary>
/// Answer to <see cref="Fetch"/> of a node that is no member any more: the sender has recorded as chosen all slots that
/// the node could vote in, and does not need it.
/// </summary>
/// <param name="Version">Version of the newest configuration that the sender knows.</param>
public sealed record NotMember(long Version) : Message;

/// <summary>The leader of <paramref name="Ballot"/> asks a voter to lead in its place at once.</summary>
public sealed record TakeOver(Ballot Ballot) : Message;

// Between the roles of one node. These messages never leave it.

/// <summary>
/// Driver to acceptor: a snapshot on this node's disk covers the log up to <paramref name="Base"/>, so the acceptor may
/// cut it.
/// </summary>
public sealed record Truncate(LogBase Base) : Message;

/// <summary>
/// Learner to acceptor: a snapshot on this node's disk replaces the log up to <paramref name="Base"/>.
/// </summary>
public sealed record Installed(LogBase Base) : Message;

/// <summary>Acceptor to itself: the record that this node may vote is on disk.</summary>
public sealed record AdmissionDurable : Message;

/// <summary>Learner to proposer: the configurations that govern the slots after the delivered ones.</summary>
public sealed record Configured(ImmutableArray<Governing> Governing) : Message;

/// <summary>Driver to proposer: if this node leads, it asks another voter to lead.</summary>
/// <param name="To">The successor; null = the voter that has caught up furthest.</param>
public sealed record HandOver(NodeId? To) : Message;

/// <summary>
/// Acceptor to its learner: votes just given. They need not be durable here, for the disks of a quorum decide what is
/// chosen.
/// </summary>
public sealed record LocallyAccepted(Ballot Ballot, Slot First, ImmutableArray<Value> Values, Slot Chosen) : Message;

/// <summary>Learner to its acceptor: all slots ≤ <paramref name="Through"/> are chosen.</summary>
/// <param name="Through">New chosen watermark.</param>
/// <param name="Missing">Chosen values learned from peers, which the acceptor may lack.</param>
public sealed record Learned(Slot Through, ImmutableArray<(Slot Slot, Value Value)> Missing) : Message;

/// <summary>Acceptor to its proposer: a leader with this ballot is alive.</summary>
public sealed record LeaderSeen(Ballot Ballot) : Message;

// Between the facade of any node and the leader.

/// <summary>Commands to agree on. Success has no answer: the sender sees the commands in its own applied log.</summary>
/// <param name="Batch">The sender's number for this message, echoed in a rejection.</param>
/// <param name="Commands">Opaque commands, in order; none = only advance the log time.</param>
public sealed record Propose(long Batch, ImmutableArray<ReadOnlyMemory<byte>> Commands) : Message;

/// <summary>Why the leader refused a request.</summary>
public enum Rejection
{
    /// <summary>This node does not lead.</summary>
    NotLeader,

    /// <summary>The bounded queue is full. The leader took nothing of the message.</summary>
    Overloaded,

    /// <summary>
    /// The configuration does not succeed the newest one, the newest one does not govern yet, or no entry of the
    /// leader's own ballot is chosen.
    /// </summary>
    NotNext,

    /// <summary>A node that would get a vote has not caught up.</summary>
    NotCaughtUp,

    /// <summary>Too few voters of the new configuration are alive.</summary>
    TooFewAlive,
}

/// <summary>This attempt has put none of the message's commands into the log, and will not.</summary>
public sealed record ProposeRejected(long Batch, Rejection Reason) : Message;

/// <summary>Asks for a read barrier.</summary>
/// <param name="Number">The sender's number, repeated in the answer.</param>
public sealed record ReadBarrierRequest(long Number) : Message;

/// <summary>Every write acknowledged before the request is in the log at or before <paramref name="Slot"/>.</summary>
public sealed record ReadBarrier(long Number, Slot Slot) : Message;

/// <summary>The node gives no read barrier.</summary>
public sealed record ReadBarrierRejected(long Number, Rejection Reason) : Message;

/// <summary>
/// Asks for another configuration. Success has no answer: the sender finds it in its own applied log by its
/// <see cref="Configuration.Change"/>.
/// </summary>
/// <param name="Number">The sender's number, echoed in a rejection.</param>
/// <param name="Next">Successor of the newest configuration.</param>
public sealed record Reconfigure(long Number, Configuration Next) : Message;

/// <summary>This attempt did not propose the configuration.</summary>
public sealed record ReconfigureRejected(long Number, Rejection Reason) : Message;
