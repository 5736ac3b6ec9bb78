using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Watch;
using PaxosStore.Node.Snapshots;
using PaxosStore.Node.Startup;
using PaxosStore.Node.Storage;
using PaxosStore.Node.Values;

namespace PaxosStore.Simulator.Values;

/// <summary>
/// One process of a member. It drives the server's value files, snapshot files, collection and receiver as the actors
/// do, but one stage at a time, so that other work and crashes can fall between any two.
/// </summary>
internal sealed class ValueMember : IDisposable
{
    public const int FileBytes = 4_096;

    private static readonly DiskSpace Space = new(TimeProvider.System, () => (0, 1L << 40));

    private readonly SimulatedValueDisk _disk;
    private readonly ValueLog _log;
    private readonly ValueDefect _defect;
    private readonly SnapshotFiles _files;
    private readonly List<SnapshotManifest> _kept = [];
    private (KvPin Pin, ValueCollection Collection, bool HasRun)? _snapshot;
    private CompletedSnapshot? _received;
    private KvPin? _backup;

    public ValueMember(SimulatedValueDisk disk, string path, ValueLog log, ValueDefect defect)
    {
        _disk = disk;
        _log = log;
        _defect = defect;
        Values = new ValueFiles(disk)
        {
            FileBytes = FileBytes,
            BufferBytes = FileBytes / 4,
            BlockBytes = defect == ValueDefect.SharesBlock ? 1 : SimulatedValueDisk.BlockBytes,
        };
        _files = new SnapshotFiles(path, Values, NullLogger.Instance);
        State = new KvStateMachine { Files = Values.Appender };
        disk.SkipsNames = defect == ValueDefect.SnapshotBeforeNames;
    }

    public ValueFiles Values { get; }

    public KvStateMachine State { get; }

    public long Slot => State.View.AppliedSlot;

    public long SnapshotSlot => _kept is [var newest, ..] ? newest.Slot : 0;

    public bool IsBusy => _snapshot is not null || _received is not null;

    private HashSet<int> KeptFiles =>
        _defect == ValueDefect.DeletesUnderSnapshot ? [] : [.. _kept.SelectMany(manifest => manifest.Locations.Files)];

    /// <summary>Loads a snapshot. Each kept one must be usable, since the log may begin there.</summary>
    public void Start()
    {
        Values.Open();
        var manifests = _files.List().Take(1).ToList();
        var survey = SnapshotSurvey.Read(_files, manifests, owner: 0, NullLogger.Instance);
        if (Values.Damaged.Count > 0)
        {
            // The survey has read the pieces of a restore. The run checks that a flipped bit is the cause.
            throw new KvException(KvErrorCode.ValueDamaged);
        }

        if (survey.Usable.Count < manifests.Count)
        {
            throw new ViolationException("snapshot can't be read", $"slot {manifests[0].Slot} lacks a value file");
        }

        _kept.AddRange(survey.Usable);
        if (survey.State is { } loaded)
        {
            Values.Appender.SetErasure(loaded.View.Cluster.ErasedAtSlot);
            loaded.Files = Values.Appender;
            loaded.ResumeRestore();
            State.Install(loaded);
        }

        _files.BeginReplay(_kept.FirstOrDefault());
    }

    public void ApplyNext()
    {
        var slot = Slot + 1;
        var result = State.Apply(_log[slot])[0].Result;
        if (!ValueLog.Encode(result).AsSpan().SequenceEqual(_log.ResultAt(slot)))
        {
            throw new ViolationException("results differ", $"slot {slot}");
        }
    }

    /// <summary>Reads every value of the state.</summary>
    public void Check() => Check(State.View);

    /// <summary>Pins the state for a backup, or reads and ends the running one.</summary>
    public void StepBackup()
    {
        if (_backup is { } pin)
        {
            Check(pin.View);
            EndBackup();
        }
        else
        {
            _backup = State.PinView();
        }
    }

    /// <summary>
    /// Runs the next stage of a snapshot. Returns the collection once the snapshot has ended, or null.
    /// </summary>
    public ValueCollection? StepSnapshot(bool isUrgent, long roomBytes)
    {
        if (_snapshot is not var (pin, collection, hasRun))
        {
            pin = State.PinView(isOptional: false);
            if (_defect == ValueDefect.DeletesUnderPin)
            {
                _backup?.Dispose();
            }

            _snapshot = (pin, new ValueCollection(Values, State, pin, []) { IsThorough = isUrgent }, false);
            return null;
        }

        if (!hasRun)
        {
            _snapshot = (pin, collection, true);
            _disk.SkipsFlushes = _defect == ValueDefect.MoveBeforeCopy;
            collection.Mark();
            Values.DeleteUnused(KeptFiles);
            collection.Copy(roomBytes, CancellationToken.None);
            return null;
        }

        using (pin)
        {
            _snapshot = null;
            _disk.SkipsFlushes = _defect == ValueDefect.SnapshotBeforeValues;
            Add(_files.Write(pin.View, BaseAt(pin.View.AppliedSlot), Space, CancellationToken.None));
            KeepNewest();
            return collection;
        }
    }

    /// <summary>
    /// Receives the newest snapshot of a peer. <see cref="Install"/> follows later, as a message does.
    /// </summary>
    public void Receive(ValueMember peer)
    {
        var manifest = peer._kept[0];
        var first = new SnapshotPiece(manifest.Base, manifest.TransferPieces, 0, manifest.Sha256, default);
        using var receiver = new SnapshotReceiver(first, Values, () => _files.Create(manifest.Slot));
        _disk.SkipsFlushes = _defect == ValueDefect.InstallBeforeValues;
        for (var index = 0; index < manifest.TransferPieces; index++)
        {
            var piece = first with { Index = index, Data = peer._files.ReadPiece(manifest, index) };
            receiver.Add(piece);
        }

        _received = receiver.Complete();
        if (_defect == ValueDefect.DeletesIncoming)
        {
            _received.Values.Close();
        }

        Add(_received.Manifest);
        KeepNewest();
    }

    /// <summary>Returns whether a received snapshot was waiting.</summary>
    public bool Install()
    {
        if (_received is not { } received)
        {
            return false;
        }

        _received = null;
        if (received.Manifest.Slot > Slot)
        {
            State.Install(received.State);
        }

        received.Values.Close();
        return true;
    }

    public void Dispose() => Values.Dispose();

    private static LogBase BaseAt(long slot) =>
        LogBase.Initial(new Configuration([new MemberId(1)])) with
        {
            Through = new Slot(slot),
        };

    private void Check(Kv.Machine.KvView view)
    {
        if (view.AppliedSlot > 0 && !view.ComputeDigest().AsSpan().SequenceEqual(_log.DigestAt(view.AppliedSlot)))
        {
            throw new ViolationException("states differ", $"slot {view.AppliedSlot}");
        }
    }

    public void EndBackup()
    {
        _backup?.Dispose();
        _backup = null;
    }

    private void Add(SnapshotManifest manifest)
    {
        _kept.RemoveAll(other => other.Slot == manifest.Slot);
        _kept.Add(manifest);
        _kept.Sort((x, y) => y.Slot.CompareTo(x.Slot));
    }

    private void KeepNewest()
    {
        _kept.RemoveRange(1, _kept.Count - 1);
        _files.DeleteAllExcept(_kept[0]);
        Values.DeleteUnused(KeptFiles);
    }
}
