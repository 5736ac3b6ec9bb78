using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Disk.History;
using PaxosStore.Node.Disk.Snapshots;
using PaxosStore.Node.Disk.Values;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Simulator.Files;

/// <summary>A step of one of a process's threads.</summary>
internal sealed record FileWork(Action Run) : Message;

/// <summary>Runs the threads of the process as events.</summary>
internal sealed partial class MemberFiles : ISnapshotHost, IHistoryHost
{
    private const long MaxFlushWait = 5 * FilePlans.Second;
    private const long RepairInterval = FilePlans.Second / 4;

    private bool _isWriterDue;
    private bool _isHistoryDue;
    private bool _isHistoryBusy;
    private bool _isRepairDue;
    private long _nextHistoryTickAt;
    private long _obsoleteValues;

    TimeSpan ISnapshotHost.Now => _clock.Elapsed;

    bool ISnapshotHost.HasQueuedHistory => _history.HasQueuedRuns;

    long IHistoryHost.MaxBytes => 64 * FilePlans.FileBytes;

    TimeSpan IHistoryHost.Retention => TimeSpan.FromHours(1);

    TimeSpan IHistoryHost.Elapsed => _clock.Elapsed;

    KvView IHistoryHost.View => Machine.View;

    bool IHistoryHost.HasCaughtUp => _keeper is not null;

    private IEnumerable<MemberId> Peers =>
        _node.Learner.ActiveConfigurations[^1].Configuration.MemberIds.Where(id => id != _node.Id);

    /// <summary>Handles the events of the threads beside the actors. Returns false for any other event.</summary>
    public bool TryHandle(in Event e)
    {
        var from = new MemberId((ulong)e.From + 1);
        if (e.Message is HistoryRequest or HistoryPiece or ValueRequest or ValueReply)
        {
            _sim.Trace.RecordDelivered(_sim.Now, e, e.Message);
        }

        switch (e.Message)
        {
            case FileWork work when e.Role != Role.Learner:
                work.Run();
                return true;
            case HistoryRequest or HistoryPiece:
                _history.Post(from, e.Message);
                return true;
            case ValueRequest request:
                _process.Run(DiskUser.Worker, () => _repair.Serve([(from, request)], Machine.View).ForEach(Send));
                return true;
            case ValueReply reply:
                _process.Run(DiskUser.Worker, () => _repair.OnReply(from, reply));
                WakeRepair();
                return true;
            default:
                return false;
        }
    }

    /// <summary>Reads all values past the page cache.</summary>
    public void Scrub() =>
        Schedule(() => _process.Run(DiskUser.Background, () => _ = ValueScrub.Run(Values, Machine).Count()));

    // Snapshots.

    void ISnapshotHost.RunInBackground(Action work, Action<Exception?> then) =>
        Schedule(() => RunInBackground(work, then));

    public void Send(Outgoing message)
    {
        if (!_process.HasEnded)
        {
            _sim.Send(_node, Role.Learner, message);
        }
    }

    void ISnapshotHost.Send(Outgoing message)
    {
        Send(message);
        Send(new Outgoing(_node.Id, Role.Acceptor, new PeerServed(message.To)));
    }

    void ISnapshotHost.TruncateLog(LogBase through) =>
        Send(new Outgoing(_node.Id, Role.Acceptor, new Truncate(through)));

    void ISnapshotHost.RenewJournal()
    {
        if (Defect != FileDefect.ErasureKeepsJournalFile)
        {
            _node.Journal.Renew();
        }
    }

    void ISnapshotHost.FlushHistory()
    {
        _logBytes = 0;
        if (Defect != FileDefect.SnapshotBeforeHistory)
        {
            var flush = _history.RequestFlush();
            _process.Wait(MaxFlushWait, () => flush.IsCompleted);
            _sim.Files!.MayLackHistory |= !flush.IsCompleted;
        }
    }

    IEnumerable<LargeValue> ISnapshotHost.GetQueuedHistory() => _history.GetQueuedValues();

    void ISnapshotHost.OnPieceStored(long stateBytes) =>
        _sim.Perform(_node, _node.Rules.Learner.OnPieceStored(_node.Elapsed(_sim.Now)));

    void ISnapshotHost.Install(CompletedSnapshot snapshot)
    {
        var covers = snapshot.Manifest.Base;
        if (covers.Through > _node.Learner.SnapshotAbove)
        {
            _sim.Counters.Installed++;
            State.Install(snapshot.State);
            _sim.Files!.CheckState(_node, covers);
            _sim.Workload.OnInstalled(_node, covers);
        }

        _sim.Perform(_node, _node.Rules.Learner.Install(covers, _node.Elapsed(_sim.Now)));
    }

    private void RunInBackground(Action work, Action<Exception?> then)
    {
        // A thread that waits lies below all later events on the stack, so a snapshot could not wait for it.
        if (_isHistoryBusy)
        {
            Schedule(() => RunInBackground(work, then));
            return;
        }

        Exception? error = null;
        _process.Run(DiskUser.Background, () =>
        {
            try
            {
                work();
            }
            catch (Exception e)
                when (e
                        is IOException
                            or UnauthorizedAccessException
                            or KvException
                            or FormatException
                            or SnapshotCorruptException
                )
            {
                _sim.Trace.Note(_sim.Now, _node.Index, $"fails in the background: {e.Message}");
                error = e;
            }
        });
        Schedule(() => End(then, error), Role.Learner);
    }

    private void End(Action<Exception?> then, Exception? error)
    {
        var (kept, failure) = (_keeper!.Kept, _keeper.Status.Error);
        FileChecks.CheckCollection(_node);
        RunMutants();
        then(error);
        _sim.Counters.Snapshots += ReferenceEquals(kept, _keeper.Kept) ? 0 : 1;
        _sim.Counters.SnapshotsFailed += failure is null && _keeper.Status.Error is not null ? 1 : 0;
    }

    // The history.

    IReadOnlyList<MemberId> IHistoryHost.GetPeers() => [.. Peers.Where(peer => _sim.Node(peer).Up)];

    ulong IHistoryHost.CreateId() => _disk.Random.Next();

    public void Wake()
    {
        if (!_isHistoryDue)
        {
            _isHistoryDue = true;
            Schedule(StepHistory);
        }
    }

    private void StepHistory()
    {
        _isHistoryBusy = true;
        var isAlive = _process.Run(DiskUser.Background, () => _history.Step(CancellationToken.None));
        _isHistoryBusy = false;
        _isHistoryDue = false;
        if (isAlive)
        {
            _sim.Files!.OnHistoryStep(_node);
        }

        if (_history.HasWork)
        {
            Wake();
        }
    }

    // The values.

    private void WakeWriter()
    {
        if (!_isWriterDue)
        {
            _isWriterDue = true;
            Schedule(StepWriter, delay: Math.Max(0, _disk.SlowUntil - _sim.Now));
        }
    }

    private void StepWriter()
    {
        _isWriterDue = false;
        if (!_process.Run(DiskUser.Worker, WriteValues))
        {
            return;
        }

        UpdateBackPressure();
        if (Values.Appender.FlushError is { } error)
        {
            Stop(error);
        }
    }

    private void WriteValues()
    {
        try
        {
            Values.Appender.Write();
        }
        catch (IOException e)
        {
            _sim.Trace.Note(_sim.Now, _node.Index, $"keeps its values in memory: {e.Message}");
        }
    }

    // The repair.

    private void WakeRepair()
    {
        if (!_isRepairDue)
        {
            _isRepairDue = true;
            Schedule(StepRepair);
        }
    }

    private void StepRepair()
    {
        _isRepairDue = false;
        _process.Run(DiskUser.Worker, () =>
        {
            var peers = Defect == FileDefect.RepairAsksNoPeer ? [] : Peers.ToList();
            _repair.Step(Machine, peers, _clock.Elapsed).ForEach(Send);
        });
    }

    /// <summary>Waits as <see cref="RepairWorker"/> does. All actors wait with their learner.</summary>
    private bool AwaitRepair(LargeValue value)
    {
        switch (_process.User)
        {
            case DiskUser.Checker:
                throw new ViolationException("value lost", $"n{_node.Index + 1}: {Values.Describe(value.Location)}");
            case DiskUser.Learner:
                return _sim.Block(_node, () => WaitForRepair(value, isApplying: true));
            case DiskUser.Background:
                var isForHistory = _isHistoryBusy;
                var isRepaired = WaitForRepair(value, isApplying: false);
                _sim.Files!.MayLackHistory |= isForHistory && !isRepaired;
                return isRepaired;
            default:
                return false;
        }
    }

    private bool WaitForRepair(LargeValue value, bool isApplying)
    {
        var (location, began) = (value.Location, _clock.Elapsed);
        while (true)
        {
            var attempt = Values.Damaged.WaitAsync(value);
            WakeRepair();
            _process.Wait(RepairInterval, () => attempt.IsCompletedSuccessfully && attempt.Result);
            if ((attempt.IsCompleted && attempt.Result) || value.Location != location)
            {
                return true;
            }

            if (_repair.ShouldGiveUp(location, _clock.Elapsed - began, attempt.IsCompleted, isApplying))
            {
                return false;
            }
        }
    }

    private void TickThreads()
    {
        if (_sim.Now >= _nextHistoryTickAt)
        {
            _nextHistoryTickAt = _sim.Now + FilePlans.Second;
            Wake();
            WakeWriter();
        }

        if (Values.Damaged.Count > 0 && Defect != FileDefect.RepairNotRepeated)
        {
            WakeRepair();
        }

        if (_repair.Obsolete > _obsoleteValues)
        {
            _obsoleteValues = _repair.Obsolete;
            _keeper!.RequestSnapshot();
        }
    }

    /// <param name="step">The step.</param>
    /// <param name="role">The learner for a step on its thread, which a pause holds up.</param>
    /// <param name="delay">The time beyond the usual latency of the disk.</param>
    private void Schedule(Action step, Role role = Role.Facade, long delay = 0)
    {
        if (!_process.HasEnded)
        {
            _sim.After(
                delay + (role == Role.Learner ? 20 : _sim.Storage.DrawStorageDelay(_node, 1)),
                new Event(
                    EventKind.FileWork,
                    _node.Index,
                    _node.Index,
                    role,
                    _node.Incarnation,
                    Message: new FileWork(step)
                )
            );
        }
    }
}
