using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Node.Disk.History;
using PaxosStore.Node.Disk.Snapshots;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Disk.Values;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Disk;

/// <summary>
/// Owns the workers that write the history and the large values, repair damage and search for it. They wait for the
/// disk, so they are threads and no actors. This type starts them, and receives their messages from the peers.
/// </summary>
internal sealed class DiskWorkers
{
    private readonly MemberContext _context;
    private readonly HistoryThread _history;
    private readonly Scrubber _scrubber;

    /// <summary>Creates the workers, and connects the state machine to them. No thread runs yet.</summary>
    public DiskWorkers(
        MemberContext context,
        DataDirectory directory,
        SnapshotFiles snapshots,
        KvStateMachine state,
        FactWriter<int> pendingRepairs,
        ILogger log,
        Action<string> fail
    )
    {
        _context = context;
        _history = new HistoryThread(context, directory, maxQueuedBytes: state.Memory.MaxStateBytes / 4, log);
        _scrubber = new Scrubber(context.Routes, snapshots, state, log);
        state.HistoryStore = History;
        state.Files = directory.Values.Appender;
        Values = new ValueWorker(context.Settings.DataDirectory, directory.Values, log, fail);
        Repair = new RepairWorker(context, directory.Values, state, log, fail)
        {
            PendingRepairs = pendingRepairs,
            SnapshotNeeded = () => context.Routes.Forward(new SnapshotNeeded(), Role.Learner),
        };
    }

    /// <summary>Gets the keeper of the compacted history.</summary>
    public HistoryWorker History => _history.Worker;

    /// <summary>Gets the writer of the large values.</summary>
    public ValueWorker Values { get; }

    /// <summary>Gets the repairer of damaged values.</summary>
    public RepairWorker Repair { get; }

    /// <inheritdoc cref="HistoryThread.Stopped"/>
    public Task HistoryStopped => _history.Stopped;

    /// <summary>Returns whether a message is for one of the workers.</summary>
    public static bool IsFor(Message message) =>
        message is HistoryRequest or HistoryPiece or ValueRequest or ValueReply;

    /// <summary>
    /// Starts the workers around the replay of the journal, and returns its result. A replayed command may compact the
    /// history, or read a damaged value, so these two threads start before it. The replay writes its values itself, so
    /// their writer starts afterwards.
    /// </summary>
    /// <param name="replay">Replays the journal.</param>
    /// <param name="state">The state that the replay continues, or null if there is no snapshot.</param>
    /// <param name="readJournal">See <see cref="ValueRepair.ReadJournal"/>.</param>
    /// <param name="stopping">Ends the threads.</param>
    public T StartAround<T>(
        Func<T> replay,
        KvStateMachine? state,
        Func<IEnumerable<JournalWrite>> readJournal,
        CancellationToken stopping
    )
    {
        _history.Start(stopping);
        Repair.Start(state, readJournal, stopping);
        Values.BeginReplay();
        var result = replay();
        Values.Start(stopping);
        Repair.EndReplay();
        return result;
    }

    /// <inheritdoc cref="Scrubber.RunAsync"/>
    public Task ScrubAsync(CancellationToken stopping) => _scrubber.RunAsync(stopping);

    /// <summary>Queues a member's message for its worker. It never blocks, and drops what does not fit.</summary>
    public void Receive(PeerMessage message)
    {
        if (!_context.Routes.Admits(message) || !_context.IsMember(message.From))
        {
            return;
        }

        if (message.Message is HistoryRequest or HistoryPiece)
        {
            History.Post(message.From, message.Message);
        }
        else
        {
            Repair.Post(message.From, message.Message);
        }
    }
}
