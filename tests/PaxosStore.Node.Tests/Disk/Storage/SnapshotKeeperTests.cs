using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Node.Disk.Snapshots;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Disk.Values;
using PaxosStore.Node.Runtime;
using PaxosStore.Testing;

namespace PaxosStore.Node.Tests.Disk.Storage;

/// <summary>Drives the keeper of one member on real files, and runs its background work on the test's thread.</summary>
public sealed class SnapshotKeeperTests : ISnapshotHost, IDisposable
{
    private const int MB = 1 << 20;

    private static readonly MemberId Self = new(1);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("paxosstore-keeper-");
    private readonly Queue<(Action Work, Action<Exception?> Then)> _background = [];
    private readonly LearnerDriver _learner = new RecoveredRoles(
        new RolesStart(Self, LogBase.Initial(new([Self]))),
        TestMember.Settings().Paxos,
        new NoNews()
    ).LearnerDriver;
    private readonly ValueFiles _values;
    private readonly KvStateMachine _state;
    private readonly SnapshotKeeper _keeper;
    private readonly FakeTimeProvider _time = new();
    private long _truncatedSlot;
    private long _freeBytes = 1L << 40;
    private bool _canWrite = true;

    public SnapshotKeeperTests()
    {
        _values = new ValueFiles(new ValueDirectory(PathOf("values"), hasFreeSpace: _ => _canWrite));
        _state = new KvStateMachine { Files = _values.Appender };
        _keeper = new SnapshotKeeper(
            this,
            new SnapshotSchedule(maxSlots: 1_000_000),
            _learner.Learner,
            _state,
            new SnapshotFiles(PathOf("snapshots"), _values, NullLogger.Instance),
            kept: null,
            new DiskSpace(_time, () => (0, _freeBytes)),
            NullLogger.Instance,
            CancellationToken.None
        );
        Apply(new OpenClientSessionCommand());
    }

    public TimeSpan Now { get; private set; }

    bool ISnapshotHost.HasQueuedHistory => false;

    private long Slot => _state.View.AppliedSlot;

    [Fact]
    public void It_keeps_one_snapshot_and_the_log_since_the_one_before()
    {
        Put(1);
        Snapshot();
        var first = Slot;
        Put(1);
        Snapshot();

        Assert.Equal([$"{Slot}.state"], Directory.GetFiles(PathOf("snapshots")).Select(Path.GetFileName));
        Assert.Equal(first, _truncatedSlot);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void Deleted_data_frees_its_space_without_any_later_write()
    {
        Put(40);
        Snapshot();

        DeleteAll();
        Run();

        Assert.InRange(_values.Bytes, 0, 8 * MB);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void A_defragmentation_frees_the_garbage_that_a_regular_snapshot_tolerates_and_the_whole_log()
    {
        Put(64);
        for (var key = 0; key < 64; key += 4)
        {
            Apply(new WriteCommand(new DeleteRangeOp(KeyRange.SingleKey(Commands.Bytes($"k{key}")))));
        }

        Apply(new CompactCommand(_state.View.Revision));
        Snapshot();
        Assert.InRange(_values.Bytes, 64 * MB, 65 * MB);

        _keeper.Defragment();
        Run();

        Assert.InRange(_values.Bytes, 48 * MB, 58 * MB);
        Assert.Equal((Slot, Now), (_truncatedSlot, _keeper.Status.DefragmentedAt));
    }

    [Fact]
    public void A_backup_keeps_its_values_and_their_space_is_free_when_it_ends()
    {
        Put(40);
        var backup = _state.PinView();
        DeleteAll();
        _keeper.Defragment();
        Run();
        Assert.All(StoredValues.Of(backup.View), value => value.CopyTo(new byte[value.Length]));

        backup.Dispose();
        Run();

        Assert.InRange(_values.Bytes, 0, 8 * MB);
    }

    [Fact]
    public void A_reply_keeps_its_values_and_an_erasure_ends_with_it_although_a_newer_reply_runs()
    {
        Put(40);
        var values = StoredValues.Of(_state.View).ToList();
        var reply = new Reply(_state.Memory, values);
        DeleteAll();
        Apply(new EraseHistoryCommand());
        Run();
        Run();
        Assert.All(values, value => value.CopyTo(new byte[value.Length]));

        using var newer = new Reply(_state.Memory, []);
        reply.Dispose();
        Run();

        Assert.Equal(0, _values.Bytes);
    }

    [Fact]
    public void An_erasure_waits_for_a_backup_without_repeating_its_snapshot()
    {
        Put(1);
        var backup = _state.PinView();
        DeleteAll();
        Apply(new EraseHistoryCommand());
        Run();
        Run();
        var kept = _keeper.Kept;
        Run();
        Assert.Same(kept, _keeper.Kept);
        Assert.NotEqual(0, _values.Bytes);

        backup.Dispose();
        Run();

        Assert.Equal(0, _values.Bytes);
    }

    [Fact]
    public void An_erasure_moves_more_values_than_the_memory_allows_in_several_rounds()
    {
        Put(40);
        Apply(new EraseHistoryCommand());
        _state.Memory.LimitBytes = 4 << 10;
        var erased = _values.All.ToList();

        Snapshot();
        Assert.Contains(erased, file => !file.IsRetired);

        erased.ForEach(_ => Run());
        Assert.All(_values.All, file => Assert.Equal(Slot, file.ErasedAtSlot));
    }

    [Fact]
    public void An_erasure_that_has_no_space_for_its_copies_is_reported_and_waits_for_the_space()
    {
        Put(8);
        Apply(new EraseHistoryCommand());
        _freeBytes = 23 * MB;
        Run();
        Run();
        var kept = _keeper.Kept;
        Run();
        Assert.Same(kept, _keeper.Kept);
        Assert.NotNull(_keeper.Status.CopyError);

        _freeBytes = 1L << 40;
        Run();

        Assert.Null(_keeper.Status.CopyError);
        Assert.All(_values.All, file => Assert.Equal(Slot, file.ErasedAtSlot));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void A_failed_copy_of_garbage_is_reported_until_an_idle_member_has_repeated_it_after_a_pause()
    {
        Put(64);
        for (var key = 0; key < 64; key++)
        {
            if (key % 4 != 0)
            {
                Apply(new WriteCommand(new DeleteRangeOp(KeyRange.SingleKey(Commands.Bytes($"k{key}")))));
            }
        }

        _canWrite = false;
        Apply(new CompactCommand(_state.View.Revision));
        Run();
        _canWrite = true;
        Run();
        Assert.NotNull(_keeper.Status.CopyError);

        // The failed run has taken a minute, so the pause takes four.
        Now += TimeSpan.FromMinutes(3);
        Run();

        Assert.Null(_keeper.Status.CopyError);
        Assert.InRange(_values.Bytes, 16 * MB, 40 * MB);
    }

    [Fact]
    public void A_lost_value_in_a_result_for_a_retry_fails_no_snapshot()
    {
        Apply(new RegisterClientCommand(1));
        Apply(new WriteCommand(new PutOp(Commands.Bytes("k"), new byte[1_000])));
        Apply(new NumberedWriteCommand(1, 1, 1, new DeleteRangeOp(Commands.Prefix("k")) { PreviousKvs = true }));
        var digest = _state.View.ComputeDigest();
        _values.Appender.Flush();
        _values.All[0].Handle!.Write(0, [1]);

        Snapshot();

        Assert.Null(_keeper.Status.Error);
        _values.All[0].Handle!.Write(0, [0]);
        var loaded = new SnapshotFiles(PathOf("snapshots"), _values, NullLogger.Instance).Load(_keeper.Kept!);
        Assert.Equal(digest, loaded.View.ComputeDigest());
    }

    [Fact]
    public void Unfinished_snapshots_that_can_not_be_deleted_do_not_pile_up()
    {
        var files = new SnapshotFiles(PathOf("snapshots"), _values, NullLogger.Instance)
        {
            Disk = new AppendOnlyDisk(),
        };

        files.Create(slot: 1, MB).Dispose();
        files.Create(slot: 2, MB).Dispose();

        Assert.Equal(MB, files.MeasureAllExcept(kept: null));
    }

    [Fact]
    public void The_failed_copy_of_a_damaged_file_is_repeated()
    {
        Put(2);
        var damaged = _values.All[0];
        _values.MarkDamaged(damaged.LocationOf(0), "a repaired value");
        _values.Appender.Flush();
        _canWrite = false;
        Snapshot();
        Assert.False(damaged.IsRetired);

        _canWrite = true;
        Run();

        Assert.True(damaged.IsRetired);
    }

    [Fact]
    public void A_file_that_can_not_be_deleted_stops_no_other_and_is_reported_until_it_is_gone()
    {
        Put(40);
        Snapshot();
        var oldest = Path.Combine(PathOf("values"), _values.All[0].Name);
        File.Delete(oldest);
        Directory.CreateDirectory(oldest);

        DeleteAll();
        Run();
        Assert.InRange(_values.Bytes, 0, 16 * MB);
        Assert.Contains(oldest, _keeper.Status.DeleteError, StringComparison.Ordinal);

        Directory.Delete(oldest);
        Run();
        Assert.Null(_keeper.Status.DeleteError);
    }

    [Fact]
    public void A_transfer_that_the_log_has_overtaken_is_dropped()
    {
        Run();
        _keeper.Receive(new SnapshotPiece(new LogBase(new Slot(2), default, []), 3, 0, default, new byte[1]));
        Run();
        Assert.Single(Directory.GetFiles(PathOf("snapshots")));

        Put(2);

        Assert.Empty(Directory.GetFiles(PathOf("snapshots")));
    }

    public void Dispose()
    {
        _keeper.Dispose();
        _values.Dispose();
        _folder.Delete(recursive: true);
    }

    void ISnapshotHost.RunInBackground(Action work, Action<Exception?> then) => _background.Enqueue((work, then));

    void ISnapshotHost.TruncateLog(LogBase through) => _truncatedSlot = through.Through.Number;

    void ISnapshotHost.Send(Outgoing message) { }

    void ISnapshotHost.RenewJournal() { }

    void ISnapshotHost.FlushHistory() { }

    IEnumerable<LargeValue> ISnapshotHost.GetQueuedHistory() => [];

    void ISnapshotHost.OnPieceStored(long stateBytes) { }

    void ISnapshotHost.Install(CompletedSnapshot snapshot) { }

    private string PathOf(string name) => Path.Combine(_folder.FullName, name);

    private void Put(int megabytes)
    {
        for (var key = 0; key < megabytes; key++)
        {
            Apply(new WriteCommand(new PutOp(Commands.Bytes($"k{key}"), new byte[MB])));
        }

        Assert.InRange(_values.Bytes, megabytes * MB, long.MaxValue);
    }

    private void DeleteAll()
    {
        Apply(new WriteCommand(new DeleteRangeOp(Commands.Prefix("k"))));
        Apply(new CompactCommand(_state.View.Revision));
    }

    /// <summary>
    /// The keeper does not learn the size of the log, so only a request or garbage starts a snapshot.
    /// </summary>
    private void Apply(KvCommand command)
    {
        var slot = new Slot(Slot + 1);
        var entries = new Entries(
            slot,
            [TestMember.Value(CommandCodec.Encode(7, slot.Number, slot.Number, command))],
            slot
        );
        foreach (var chosen in _learner.Step(Self, entries, new Instant(Now, 0)).ValuesToApply)
        {
            _state.Apply(chosen.ToBatch());
        }

        _values.Appender.Write();
        _keeper.TakeSnapshotIfDue();
    }

    private void Snapshot()
    {
        _keeper.RequestSnapshot();
        Run();
    }

    /// <summary>Lets a minute pass, and runs all work that is due.</summary>
    private void Run()
    {
        Now += TimeSpan.FromMinutes(1);
        _time.Advance(TimeSpan.FromMinutes(1));
        var steps = 0;
        for (_keeper.Tick(); _background.TryDequeue(out var next); _keeper.Tick())
        {
            Assert.True(++steps < 100, "the work does not end");
            next.Then(Record.Exception(next.Work));
        }
    }

    private sealed class AppendOnlyDisk : ISnapshotDisk
    {
        private readonly SnapshotDisk _disk = new();

        public string[] List(string directory, string suffix) => _disk.List(directory, suffix);

        public Stream Open(string path) => _disk.Open(path);

        public Stream Create(string path, long bytes) => _disk.Create(path, bytes);

        public void Flush(Stream file) => _disk.Flush(file);

        public void Rename(string from, string to) => throw new UnauthorizedAccessException();

        public void Delete(string path) => throw new UnauthorizedAccessException();
    }

    private sealed class Reply : ValuePin
    {
        private readonly List<LargeValue> _values;

        public Reply(MemoryAccount account, List<LargeValue> values)
            : base(account)
        {
            _values = values;
            Open();
        }

        public override IEnumerable<LargeValue>? PinnedValues => IsClosed ? null : _values;

        protected internal override void OnCancelled() => Assert.Fail("The account has no limit.");
    }

    private sealed class NoNews : IRoleFacts
    {
        public JournalStatus Journal => JournalStatus.Initial;

        public bool IsRemoved => false;
    }
}
