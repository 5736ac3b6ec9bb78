using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>A message to send.</summary>
/// <param name="To">Receiving node; may be the sender itself.</param>
/// <param name="Role">Receiving role.</param>
/// <param name="Message">The message.</param>
public readonly record struct Outgoing(NodeId To, Role Role, Message Message)
{
    /// <summary>
    /// Rough size in bytes while the message waits for the disk. The values that a promise reports are in the log
    /// anyway.
    /// </summary>
    internal int WaitingSize =>
        JournalRecord.Overhead * (1 + (Message is Promise promise ? promise.Entries.Length : 0));
}

/// <summary>A chosen value. The learner delivers them in slot order, without gaps.</summary>
/// <param name="Slot">Its slot.</param>
/// <param name="Value">The value.</param>
/// <param name="Next">
/// The configuration that the value brings; null when it brings none, or a void one because another successor came
/// first.
/// </param>
public readonly record struct ChosenValue(Slot Slot, Value Value, Configuration? Next);

/// <summary>A fact that an acceptor must not forget.</summary>
public abstract record JournalRecord
{
    /// <summary>Rough size in bytes.</summary>
    public virtual int Size => Overhead;

    /// <summary>Rough size in bytes of a record or message without its values.</summary>
    internal const int Overhead = 128;
}

/// <summary>The acceptor takes part in nothing below <paramref name="Ballot"/> any more.</summary>
public sealed record PromiseRecord(Ballot Ballot) : JournalRecord;

/// <summary>A vote; it also raises the promise to <paramref name="Ballot"/>.</summary>
public sealed record AcceptRecord(Slot Slot, Ballot Ballot, Value Value) : JournalRecord
{
    /// <inheritdoc/>
    public override int Size => Overhead + Value.Size;
}

/// <summary>A chosen value learned from a peer.</summary>
public sealed record LearnRecord(Slot Slot, Value Value) : JournalRecord
{
    /// <inheritdoc/>
    public override int Size => Overhead + Value.Size;
}

/// <summary>
/// All slots ≤ <paramref name="Chosen"/> are chosen, and this journal holds them. Losing the record costs time, never
/// safety.
/// </summary>
public sealed record ChosenRecord(Slot Chosen) : JournalRecord;

/// <summary>
/// Replaces all records before it, except votes for slots after its base. The acceptor writes it when it cuts the log
/// or starts from a snapshot. Once it is durable, the journal may delete what it replaces.
/// </summary>
/// <param name="Base">Replaces the part of the log that was cut.</param>
/// <param name="Promised">As <see cref="PromiseRecord"/>.</param>
/// <param name="Chosen">As <see cref="ChosenRecord"/>.</param>
/// <param name="Met">As <see cref="MetRecord"/>, for all nodes met.</param>
/// <param name="JoinedAt">
/// Version of the configuration that a member told this node when it joined; null for a founder. A snapshot may know
/// only older ones.
/// </param>
public sealed record BaseRecord(
    LogBase Base,
    Ballot Promised,
    Slot Chosen,
    ImmutableArray<MetRecord> Met,
    long? JoinedAt = null
) : JournalRecord
{
    /// <inheritdoc/>
    public bool Equals(BaseRecord? other) =>
        other is not null
        && Base.Equals(other.Base)
        && Promised == other.Promised
        && Chosen == other.Chosen
        && JoinedAt == other.JoinedAt
        && Met.AsSpan().SequenceEqual(other.Met.AsSpan());

    /// <inheritdoc/>
    public override int GetHashCode() => Base.GetHashCode();
}

/// <summary>
/// The first incarnation under which a node introduced itself here. Another one under the same id has lost its journal.
/// </summary>
/// <param name="Node">The node that introduced itself.</param>
/// <param name="Incarnation">Drawn when the journal of that node was made.</param>
/// <param name="Configuration">
/// Version of the configuration in which this node vouched for it, as in <see cref="Welcome"/>.
/// </param>
public sealed record MetRecord(NodeId Node, ulong Incarnation, long Configuration = 0) : JournalRecord;

/// <summary>
/// This node may vote: enough others know its incarnation, and all slots in which it may have forgotten a vote are
/// decided.
/// </summary>
public sealed record AdmittedRecord : JournalRecord;

/// <summary>Why a node must stop for good.</summary>
public enum StopReason
{
    /// <summary>The node need not stop.</summary>
    None,

    /// <summary>
    /// The node has voted before and forgotten it: another node knows it under an earlier incarnation, or a changed
    /// cluster knows it as a voter.
    /// </summary>
    JournalLost,

    /// <summary>The node is no member any more.</summary>
    Removed,
}

/// <summary>
/// The results of one step of a role. <see cref="Replica"/> decides when the node carries them out. The role reuses the
/// instance in its next step.
/// </summary>
public sealed class Effects
{
    /// <summary>Records to make durable, in order. Several steps may share one write.</summary>
    public List<JournalRecord> Records { get; } = [];

    /// <summary>Messages that may leave at once.</summary>
    public List<Outgoing> Now { get; } = [];

    /// <summary>
    /// Messages that wait for the disk: they leave only when all records up to and including this step's are durable.
    /// </summary>
    public List<Outgoing> AfterDurable { get; } = [];

    /// <summary>Chosen values for the state machine, contiguous.</summary>
    public List<ChosenValue> Deliver { get; } = [];

    /// <summary>The reason for which the node must stop and not come back under this identity.</summary>
    public StopReason Stop { get; internal set; }

    internal void Clear()
    {
        Records.Clear();
        Now.Clear();
        AfterDurable.Clear();
        Deliver.Clear();
        Stop = StopReason.None;
    }

    internal void Send(NodeId to, Role role, Message message) => Now.Add(new Outgoing(to, role, message));

    internal void SendTo(ImmutableArray<NodeId> nodes, Role role, Message message)
    {
        foreach (var node in nodes)
        {
            Send(node, role, message);
        }
    }
}

/// <summary>An invariant of the protocol is broken. The node must stop before it does harm.</summary>
public sealed class InvariantViolationException(string message) : Exception(message)
{
    internal static void ThrowUnless(bool condition, string invariant)
    {
        if (!condition)
        {
            throw new InvariantViolationException(invariant);
        }
    }
}
