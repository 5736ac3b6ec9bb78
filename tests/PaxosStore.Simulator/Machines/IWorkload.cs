using PaxosStore.Consensus;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Simulator;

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
