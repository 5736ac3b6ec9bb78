using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>A message to send.</summary>
/// <param name="To">Receiving member; may be the sender itself.</param>
/// <param name="Role">Receiving role.</param>
/// <param name="Message">The message.</param>
public readonly record struct Outgoing(MemberId To, Role Role, Message Message)
{
    /// <summary>
    /// Gets the approximate memory, in bytes, that the message uses while it waits for the disk. The values in a
    /// promise are excluded because the log shares them.
    /// </summary>
    internal int WaitingSize =>
        JournalRecord.Overhead * (1 + (Message is Promise promise ? promise.Entries.Length : 0));
}

/// <summary>A chosen value. The learner delivers values in slot order, without gaps.</summary>
/// <param name="Slot">Its slot.</param>
/// <param name="Value">The value.</param>
/// <param name="Next">
/// The new configuration, or null if the value contains none or an earlier change has the same configuration version.
/// </param>
/// <param name="LogTime">The log time of the slot. It never decreases.</param>
/// <param name="Hash">The hash of the log through the slot.</param>
public readonly record struct ChosenValue(Slot Slot, Value Value, Configuration? Next, TimeSpan LogTime, LogHash Hash);

/// <summary>A change to the acceptor's state that must survive a restart.</summary>
public abstract record JournalRecord
{
    /// <summary>Approximate size in bytes.</summary>
    public virtual int Size => Overhead;

    /// <summary>Approximate size in bytes of a record or message without its values.</summary>
    internal const int Overhead = 128;
}

/// <summary>A promise to reject ballots lower than <paramref name="Ballot"/>.</summary>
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
/// Marks all slots through <paramref name="Chosen"/> as chosen and stored in this journal. Losing this record slows
/// recovery but is safe.
/// </summary>
public sealed record ChosenRecord(Slot Chosen) : JournalRecord;

/// <summary>
/// A checkpoint that replaces all earlier records except votes for slots after its base. The acceptor writes it when it
/// truncates the log or installs a snapshot. Once it is durable, the replaced records may be deleted.
/// </summary>
/// <param name="Base">The new log base.</param>
/// <param name="Promised">The highest promised ballot.</param>
/// <param name="Chosen">The chosen watermark.</param>
public sealed record BaseRecord(LogBase Base, Ballot Promised, Slot Chosen) : JournalRecord;

/// <summary>The highest position that a peer has reported for its journal.</summary>
/// <param name="Member">The peer.</param>
/// <param name="Run">The process of the peer that reported it.</param>
/// <param name="Position">The number of a durable write.</param>
public sealed record PeerPositionRecord(MemberId Member, ulong Run, long Position) : JournalRecord;

/// <summary>The reason why a member must stop permanently.</summary>
public enum StopReason
{
    /// <summary>The member keeps running.</summary>
    None,

    /// <summary>
    /// A peer remembers a later position of the journal, so the member may have lost promises and votes.
    /// </summary>
    Outdated,

    /// <summary>The member was removed from the cluster.</summary>
    Removed,
}

/// <summary>
/// The output of one step of a role. Its <see cref="RoleDriver"/> decides when to perform the effects. The role
/// reuses the instance in its next step.
/// </summary>
public sealed class Effects
{
    /// <summary>Records to make durable, in order. Several steps may share one write.</summary>
    public List<JournalRecord> Records { get; } = [];

    /// <summary>Messages to send immediately.</summary>
    public List<Outgoing> ImmediateMessages { get; } = [];

    /// <summary>Messages to send once the records of this step and all earlier steps are durable.</summary>
    public List<Outgoing> AfterDurable { get; } = [];

    /// <summary>Chosen values for the state machine, contiguous.</summary>
    public List<ChosenValue> Deliver { get; } = [];

    /// <summary>Gets the reason, if any, why the member must stop and never restart with this ID.</summary>
    public StopReason Stop { get; internal set; }

    /// <summary>Gets a peer's request for values that are only in the journal, or null.</summary>
    internal (MemberId Peer, Slot First, Slot Last, int MaxBytes)? FetchFromJournal { get; set; }

    /// <summary>Gets the next piece of a snapshot to store, or null.</summary>
    internal SnapshotPiece? PieceToStore { get; set; }

    internal void Clear()
    {
        PieceToStore = null;
        FetchFromJournal = null;
        Records.Clear();
        ImmediateMessages.Clear();
        AfterDurable.Clear();
        Deliver.Clear();
        Stop = StopReason.None;
    }

    internal void Send(MemberId to, Role role, Message message) =>
        ImmediateMessages.Add(new Outgoing(to, role, message));

    internal void SendTo(ImmutableArray<MemberId> members, Role role, Message message)
    {
        foreach (var member in members)
        {
            Send(member, role, message);
        }
    }
}

/// <summary>The exception thrown when a protocol invariant is violated. The member must stop.</summary>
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
