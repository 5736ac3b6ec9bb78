using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// The actions that the host must perform after a step of a <see cref="RoleDriver"/>. A crash between any two
/// actions is safe. The role reuses the instance in its next step.
/// </summary>
public sealed class RoleOutput
{
    /// <summary>
    /// The records to write to the journal. Call <see cref="AcceptorDriver.OnWritten"/> once they are durable. Empty
    /// while a write is in progress.
    /// </summary>
    public ImmutableArray<JournalRecord> RecordsToWrite { get; internal set; } = [];

    /// <summary>The number of the last journal write that may be deleted, or 0 for none.</summary>
    public long DeleteThroughWrite { get; internal set; }

    /// <summary>
    /// The messages to send, in order. Deliver local messages first: they must arrive before a peer can reply.
    /// </summary>
    public IReadOnlyList<Outgoing> MessagesToSend { get; internal set; } = [];

    /// <summary>Chosen values for the state machine, contiguous.</summary>
    public IReadOnlyList<ChosenValue> ValuesToApply { get; internal set; } = [];

    /// <summary>A peer's request for values that are only in the journal. The host may drop it.</summary>
    public JournalRead? EntriesToServe { get; internal set; }

    /// <summary>A peer's request for a snapshot piece.</summary>
    public (MemberId To, SnapshotRequest Request)? PieceToServe { get; internal set; }

    /// <summary>A received snapshot piece. Store it, then call <see cref="LearnerDriver.OnPieceStored"/>.</summary>
    public SnapshotPiece? PieceToStore { get; internal set; }

    /// <summary>
    /// The reason, if any, why the member must stop and never restart with this ID. The role ignores further input.
    /// </summary>
    public StopReason Stop { get; internal set; }

    internal void Clear()
    {
        RecordsToWrite = [];
        DeleteThroughWrite = 0;
        MessagesToSend = [];
        ValuesToApply = [];
        EntriesToServe = null;
        PieceToServe = null;
        PieceToStore = null;
        Stop = StopReason.None;
    }
}
