using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Snapshots;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Hosts the <see cref="SnapshotKeeper"/>. It lives on this actor's thread, because a snapshot must pin the state
/// between two slots.
/// </summary>
internal sealed partial class LearnerActor : ISnapshotHost
{
    private readonly List<Task> _backgroundWork = [];

    TimeSpan ISnapshotHost.Now => _context.Elapsed;

    bool ISnapshotHost.HasQueuedHistory => _history?.HasQueuedRuns == true;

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

    void ISnapshotHost.Send(Outgoing message) => _context.Routes.Send(message);

    void ISnapshotHost.TruncateLog(LogBase through) =>
        _context.Routes.Send(new Outgoing(_context.Self, Role.Acceptor, new Truncate(through)));

    void ISnapshotHost.RenewJournal() => _context.Routes.Forward(new RenewJournal(), Role.Acceptor);

    void ISnapshotHost.FlushHistory() => _history?.FlushAsync().Wait(_stopping);

    IEnumerable<LargeValue> ISnapshotHost.GetQueuedHistory() => _history?.GetQueuedValues() ?? [];

    void ISnapshotHost.OnPieceStored(long stateBytes)
    {
        RequireMemory(MemoryLimit.MayLoad(_state.Memory, stateBytes));
        Dispatch(_roles.OnPieceStored(_context.Elapsed));
    }

    void ISnapshotHost.Install(CompletedSnapshot snapshot)
    {
        var (covers, bytes) = (snapshot.Manifest.Base, snapshot.Manifest.FileBytes);
        if (covers.Through > Learner.SnapshotAbove)
        {
            RequireSupportedLevel(snapshot.State.View);
            RequireMemory(MemoryLimit.Holds(_state.Memory, snapshot.State.View));
            _state.Install(snapshot.State);
            _appliedConfiguration = covers.Configurations[^1].Configuration;
            _checksums.Record(covers.Through, covers.Hash, _state.View.Checksum);

            // A read that this state answers must find the members of this state.
            _context.SetConfigurations(covers.Configurations);
            _context.RecordApplied(_state.View, _context.Elapsed);
            _facade.Tell(new StateInstalled(_state.View), ActorRefs.NoSender);
            _log.SnapshotInstalled(covers.Through.Number, bytes);
        }

        Dispatch(_roles.Install(covers, _context.Elapsed));
    }

    private void PublishSnapshotStatus()
    {
        if (_snapshots.Status != _context.Facts.Value.Snapshots)
        {
            _context.Facts.Update(_snapshots.Status, static (facts, status) => facts with { Snapshots = status });
        }
    }

    private sealed record BackgroundWorkEnded(Action<Exception?> Then, Exception? Error)
        : INoSerializationVerificationNeeded;
}
