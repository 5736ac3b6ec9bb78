using PaxosStore.Consensus;
using PaxosStore.Node.Runtime;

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

/// <summary>The clients of a run, and the checks on their results.</summary>
internal interface IWorkload
{
    /// <summary>Gets whether the write and the read that end the run are done.</summary>
    bool ProbeDone { get; }

    void Begin();

    /// <summary>Starts the final write and read on a node. Clients send no new requests afterwards.</summary>
    void BeginProbe(int home);

    /// <summary>Returns whether a client sent these bytes.</summary>
    bool Asked(ReadOnlyMemory<byte> command);

    /// <summary>Runs a client's turn.</summary>
    void Turn(int index, long turn);

    /// <summary>Called with each message for the facade of a node.</summary>
    void OnMessage(SimMember node, MemberId from, Message message);

    /// <summary>Called when a node has started with the state of its snapshot.</summary>
    void OnStarted(SimMember node);

    /// <summary>Called when a node's process has ended.</summary>
    void OnStopped(SimMember node);

    /// <summary>Called when a paused node resumes.</summary>
    void OnResumed(SimMember node);

    /// <summary>Called when a node's proposer has found or lost a leader.</summary>
    void OnLeaderChanged(SimMember node, LeaderChange change);

    /// <summary>Called at each tick of a node.</summary>
    void OnTick(SimMember node);

    /// <summary>Called when a node has applied a slot.</summary>
    void OnApplied(SimMember node, ChosenValue chosen);

    /// <summary>Called when a node has installed a snapshot.</summary>
    void OnInstalled(SimMember node, LogBase snapshot);

    /// <summary>Runs the final checks, once all core nodes have applied the same log.</summary>
    void Settle();
}
