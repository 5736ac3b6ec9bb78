using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>The replicated state of one node: a function of the log.</summary>
internal interface IMemberState
{
    /// <summary>Gets the highest slot applied.</summary>
    long Applied { get; }

    /// <summary>
    /// Gets a hash of the applied log, equal on all nodes that have applied the same log. Cheap to read.
    /// </summary>
    ulong Chain { get; }

    /// <summary>Gets a hash of the whole state.</summary>
    ulong Digest { get; }

    /// <summary>Resets the state for a new process, which has applied nothing.</summary>
    void Reset();

    /// <summary>Applies the next slot, and reports every request that takes effect to the checker.</summary>
    void Apply(ChosenValue chosen, ProtocolChecker checker);

    /// <summary>Returns whether a snapshot is due, given the number of slots since the last one.</summary>
    bool WantsSnapshot(int slots);

    /// <summary>Called when a peer fetches a snapshot, which may postpone the next snapshot.</summary>
    void Serving(SnapshotRequest request) { }

    /// <summary>
    /// Begins a snapshot of the current state. The returned function gives its bytes, possibly much later.
    /// </summary>
    Func<byte[]> Save();

    /// <summary>Returns the snapshot of an old cluster without data, whose counters stand at a number.</summary>
    byte[] CreateOld(long origin);

    /// <summary>Loads a snapshot into a state that has applied nothing yet.</summary>
    void Load(byte[] saved);

    /// <summary>Replaces the state of a running node by a snapshot.</summary>
    void Install(byte[] saved);

    /// <summary>Reads a snapshot into a separate state, for checks.</summary>
    IMemberState Read(byte[] saved);
}
