using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>The replicated state of one node: a function of the log.</summary>
internal interface INodeState
{
    /// <summary>Highest slot applied.</summary>
    long Applied { get; }

    /// <summary>A hash of the applied log, equal on all nodes that have applied the same log. Cheap to read.</summary>
    ulong Chain { get; }

    /// <summary>A hash of the whole state.</summary>
    ulong Digest { get; }

    /// <summary>Resets the state for a new process, which has applied nothing.</summary>
    void Reset();

    /// <summary>Applies the next slot, and reports every request that takes effect to the judge.</summary>
    void Apply(ChosenValue chosen, Judge judge);

    /// <summary>Whether a snapshot is due after so many slots since the last one.</summary>
    bool WantsSnapshot(int slots);

    /// <summary>A peer fetches a snapshot, which may put off the next one.</summary>
    void Serving(SnapshotRequest request) { }

    /// <summary>
    /// Begins a snapshot of the current state. The returned function gives its bytes, perhaps much later.
    /// </summary>
    Func<byte[]> Save();

    /// <summary>Loads a snapshot into a state that has applied nothing yet.</summary>
    void Load(byte[] saved);

    /// <summary>Replaces the state of a running node by a snapshot.</summary>
    void Install(byte[] saved);

    /// <summary>Reads a snapshot into a separate state, for checks.</summary>
    INodeState Read(byte[] saved);
}

/// <summary>The clients of a run, and their demands on the store.</summary>
internal interface IWorkload
{
    /// <summary>Whether the write and the read that end the run are done.</summary>
    bool ProbeDone { get; }

    void Begin();

    /// <summary>
    /// Begins the last write, and a read after it, at a node. Clients begin nothing else from then on.
    /// </summary>
    void BeginProbe(int home);

    /// <summary>Whether a client sent these bytes.</summary>
    bool Asked(ReadOnlyMemory<byte> command);

    /// <summary>Runs a client's turn.</summary>
    void Turn(int index, long turn);

    /// <summary>Called with each message for the client side of a node.</summary>
    void OnMessage(SimNode node, NodeId from, Message message);

    /// <summary>Called when a node has started with the state of its snapshot.</summary>
    void OnStarted(SimNode node);

    /// <summary>Called when a node's process has ended.</summary>
    void OnStopped(SimNode node);

    /// <summary>Called when a paused node resumes.</summary>
    void OnResumed(SimNode node);

    /// <summary>Called when a node's proposer may have changed its state.</summary>
    void OnProposer(SimNode node);

    /// <summary>Called at each tick of a node.</summary>
    void OnTick(SimNode node);

    /// <summary>Called when a node has applied a slot.</summary>
    void OnApplied(SimNode node, ChosenValue chosen);

    /// <summary>Called when a node has installed a snapshot.</summary>
    void OnInstalled(SimNode node);

    /// <summary>Checks the final demands, once the whole core has applied the same log.</summary>
    void Settle();
}
