using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Disk.History;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Snapshots;
using PaxosStore.Node.Disk.Values;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>The writers of the files that follow from the applied state.</summary>
/// <param name="Self">This member.</param>
/// <param name="OpenSnapshots">Creates the keeper of the snapshots.</param>
/// <param name="History">Keeps the compacted history.</param>
/// <param name="Values">Writes the large values.</param>
/// <param name="Stopping">Ends the waits for them.</param>
internal sealed record LearnerDisk(
    MemberId Self,
    Func<ISnapshotHost, SnapshotKeeper> OpenSnapshots,
    HistoryWorker History,
    ValueWorker Values,
    CancellationToken Stopping
)
{
    /// <inheritdoc cref="ValueWorker.IsBehind"/>
    public bool IsBehind => Values.IsBehind;
}

/// <summary>
/// Hosts the <see cref="SnapshotKeeper"/>. It lives on this actor's thread, because a snapshot must pin the state
/// between two slots.
/// </summary>
internal sealed partial class LearnerActor : ISnapshotHost
{
    private readonly List<Task> _backgroundWork = [];
    private SnapshotKeeper _snapshots = null!;

    TimeSpan ISnapshotHost.Now => clock.Elapsed;

    bool ISnapshotHost.HasQueuedHistory => disk.History.HasQueuedRuns;

    void ISnapshotHost.RunInBackground(Action work, Action<Exception?> then)
    {
        var task = OwnThread.RunAsync(work, CancellationToken.None);
        _backgroundWork.RemoveAll(other => other.IsCompleted);
        _backgroundWork.Add(
            task.PipeTo(
                Self,
                success: () => new BackgroundWorkEnded(then, Error: null),
                failure: error => new BackgroundWorkEnded(then, error.GetBaseException())
            )
        );
    }

    void ISnapshotHost.Send(Outgoing message)
    {
        routes.Send(message, Role.Learner);
        routes.OnPeerServed(message.To);
    }

    void ISnapshotHost.TruncateLog(LogBase through) =>
        routes.Send(new Outgoing(disk.Self, Role.Acceptor, new Truncate(through)), Role.Learner);

    void ISnapshotHost.RenewJournal() => routes.Forward(new RenewJournal(), Role.Acceptor);

    void ISnapshotHost.FlushHistory() => disk.History.FlushAsync().Wait(disk.Stopping);

    IEnumerable<LargeValue> ISnapshotHost.GetQueuedHistory() => disk.History.GetQueuedValues();

    void ISnapshotHost.OnPieceStored(long stateBytes)
    {
        applier.OnLoading(stateBytes);
        Perform(driver.OnPieceStored(clock.Elapsed));
    }

    void ISnapshotHost.Install(CompletedSnapshot snapshot)
    {
        var covers = snapshot.Manifest.Base;
        if (covers.Through > driver.Learner.SnapshotAbove)
        {
            routes.Forward(applier.Install(snapshot), Role.Facade);
            checksums.Record(covers.Through, covers.Hash, applier.View.Checksum);
        }

        Perform(driver.Install(covers, clock.Elapsed));
    }

    protected override void PostStop()
    {
        facts.Publish(facts.Value with { SnapshotWork = Task.WhenAll(_backgroundWork) });
        _snapshots?.Dispose();
    }

    private void StepSnapshots(object message)
    {
        switch (message)
        {
            case Tick:
                _snapshots.Tick();
                if (_snapshots.IsStuck)
                {
                    _supervisor.Tell(MemberFailures.LostValue(applier.View.AppliedSlot + 1));
                }

                break;
            case BackgroundWorkEnded m:
                m.Then(m.Error);
                break;
            case SnapshotNeeded:
                _snapshots.RequestSnapshot();
                break;
            case DefragmentRequested:
                _snapshots.Defragment();
                break;
        }

        if (_snapshots.Status != facts.Value.Snapshots)
        {
            facts.Publish(facts.Value with { Snapshots = _snapshots.Status });
        }
    }

    private void TransferSnapshots(RoleOutput output)
    {
        if (output.PieceToServe is { } serve)
        {
            _snapshots.Serve(serve.To, serve.Request);
        }

        if (output.PieceToStore is { } piece)
        {
            _snapshots.Receive(piece);
        }
    }

    private sealed record BackgroundWorkEnded(Action<Exception?> Then, Exception? Error)
        : INoSerializationVerificationNeeded;
}
