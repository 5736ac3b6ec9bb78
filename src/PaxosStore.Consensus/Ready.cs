using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// The actions that the host must perform after a step of a <see cref="Replica"/>. A crash between any two actions is
/// safe. The role reuses the instance in its next step.
/// </summary>
public sealed class Ready
{
    /// <summary>
    /// The records to write to the journal. Call <see cref="Replica.Written"/> once they are durable. Empty while a
    /// write is in progress.
    /// </summary>
    public ImmutableArray<JournalRecord> Write { get; internal set; } = [];

    /// <summary>The number of the last journal write that may be deleted, or 0 for none.</summary>
    public long Delete { get; internal set; }

    /// <summary>
    /// The messages to send, in order. Deliver local messages first: they must arrive before a peer can reply.
    /// </summary>
    public IReadOnlyList<Outgoing> Send { get; internal set; } = [];

    /// <summary>Chosen values for the state machine, contiguous.</summary>
    public IReadOnlyList<ChosenValue> Apply { get; internal set; } = [];

    /// <summary>A peer's request for a snapshot piece.</summary>
    public (NodeId To, SnapshotRequest Request)? Serve { get; internal set; }

    /// <summary>A received snapshot piece. Store it, then call <see cref="Replica.Stored"/>.</summary>
    public SnapshotPiece? Store { get; internal set; }

    /// <summary>
    /// The reason, if any, why the node must stop and never restart with this ID. The replica ignores further input.
    /// </summary>
    public StopReason Stop { get; internal set; }

    internal void Clear()
    {
        Write = [];
        Delete = 0;
        Send = [];
        Apply = [];
        Serve = null;
        Store = null;
        Stop = StopReason.None;
    }
}
