using PaxosStore.Consensus;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Disk.Snapshots;

/// <summary>
/// Connects a <see cref="SnapshotKeeper"/> to its member. The learner's actor and the simulator implement it. Calls
/// come from the thread that applies the log, unless a method says otherwise.
/// </summary>
internal interface ISnapshotHost
{
    /// <summary>Gets the time since the start of the process.</summary>
    TimeSpan Now { get; }

    /// <summary>Gets whether compacted changes still wait for the history files.</summary>
    bool HasQueuedHistory { get; }

    /// <summary>Runs work that waits for the disk on another thread.</summary>
    /// <param name="work">The work.</param>
    /// <param name="then">Runs afterwards on the thread that applies the log. It gets the error, or null.</param>
    void RunInBackground(Action work, Action<Exception?> then);

    /// <summary>Sends the one reply to a peer's request for a piece. Any thread may call it.</summary>
    void Send(Outgoing message);

    /// <summary>Makes the acceptor drop the log that a durable snapshot covers.</summary>
    void TruncateLog(LogBase through);

    /// <summary>Makes the journal begin a new file.</summary>
    void RenewJournal();

    /// <summary>Waits a limited time until the queued history is durable. Background work calls it.</summary>
    void FlushHistory();

    /// <summary>Returns the large values of the queued history. Background work calls it.</summary>
    IEnumerable<LargeValue> GetQueuedHistory();

    /// <summary>Calls <see cref="LearnerDriver.OnPieceStored"/>.</summary>
    /// <param name="stateBytes">The memory of the state that the pieces so far have built.</param>
    void OnPieceStored(long stateBytes);

    /// <summary>
    /// Installs a peer's snapshot, which is durable: first its state, then <see cref="LearnerDriver.Install"/>.
    /// </summary>
    void Install(CompletedSnapshot snapshot);
}
