using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// The work that one step of a role of a <see cref="Replica"/> leaves to its node. The node may die between any two
/// parts. The role reuses the instance in its next step.
/// </summary>
public sealed class Ready
{
    /// <summary>
    /// Records for one write to the journal. Call <see cref="Replica.Written"/> once they are durable. Empty while a
    /// write is under way.
    /// </summary>
    public ImmutableArray<JournalRecord> Write { get; internal set; } = [];

    /// <summary>The journal may delete all writes up to this number; 0 = none.</summary>
    public long Delete { get; internal set; }

    /// <summary>
    /// Messages that may leave now, in order. Deliver those to this node's own roles first: they must arrive before
    /// another node can answer.
    /// </summary>
    public IReadOnlyList<Outgoing> Send { get; internal set; } = [];

    /// <summary>Chosen values for the state machine, contiguous.</summary>
    public IReadOnlyList<ChosenValue> Apply { get; internal set; } = [];

    /// <summary>The piece of a snapshot that a peer asks for.</summary>
    public (NodeId To, SnapshotRequest Request)? Serve { get; internal set; }

    /// <summary>The awaited piece of a snapshot. Store it, then call <see cref="Replica.Stored"/>.</summary>
    public SnapshotPiece? Store { get; internal set; }

    /// <summary>
    /// The reason for which the node must stop and not come back under this identity. The replica does nothing more.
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
