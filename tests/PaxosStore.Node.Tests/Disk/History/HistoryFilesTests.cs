using System.Text;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Disk.History;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Tests.Disk.History;

/// <summary>
/// Writes one history to files under faults. A read then returns the true state or reports a gap, a flushed block
/// survives a power failure, and a peer fills every gap.
/// </summary>
public sealed class HistoryFilesTests
{
    private const int Revisions = 60;

    private static readonly EntryFilter Keys = new(KeySpace.User, default);
    private static readonly MemberId Peer = new(2);
    private static readonly Lazy<Recording> Recorded = new(() => new Recording());

    private static Recording Truth => Recorded.Value;

    private static ulong Id => Truth.Runs[0].HistoryId;

    private static RevisionRange All => new(0, Truth.Runs[^1].Revisions.Through);

    [Fact]
    [Trait("Suite", "Long")]
    public void A_failure_at_any_write_costs_only_its_own_compaction()
    {
        for (var failsAfter = 0; ; failsAfter++)
        {
            var disk = new FaultyHistoryDisk { FailsAfter = failsAfter };
            using var files = Open(disk);
            var failed = Truth.Runs.FindAll(run => !TryWrite(files, run));

            Assert.All(Truth.Runs.Except(failed), run => Assert.True(Holds(files, run.Revisions)));
            AssertTrueOrReported(files);
            if (disk.FailsAfter >= 0)
            {
                Assert.InRange(failsAfter, 20, int.MaxValue);
                return;
            }

            Assert.Single(failed);
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void A_power_failure_keeps_what_was_flushed_and_a_replay_writes_the_rest() =>
        Assert.All(Enumerable.Range(0, 40), seed => Assert.True(SurvivesPowerFailure(seed, new FaultyHistoryDisk())));

    [Fact]
    public void A_flush_covers_the_blocks_that_a_killed_process_has_left_in_the_page_cache()
    {
        var disk = new FaultyHistoryDisk();
        WriteAll(disk).Dispose();
        using (var afterKill = Open(disk))
        {
            afterKill.Flush();
        }

        disk.LosePower(new Random(1));

        using var files = Open(disk);
        Assert.True(Holds(files, Truth.Runs[^1].Revisions));
    }

    [Fact]
    public void The_check_of_power_failures_catches_a_missing_flush() =>
        Assert.Contains(Enumerable.Range(0, 40), seed => !SurvivesPowerFailure(seed, new() { IgnoresFlushes = true }));

    [Fact]
    [Trait("Suite", "Long")]
    public void Damage_is_never_served_and_a_peer_replaces_it()
    {
        using var peer = WriteAll(new FaultyHistoryDisk());
        var gaps = 0;
        foreach (var seed in Enumerable.Range(0, 40))
        {
            var disk = new FaultyHistoryDisk();
            WriteAll(disk).Dispose();
            disk.FlipBit(new Random(seed));
            using var files = Open(disk);

            AssertTrueOrReported(files);
            files.Check(_ => { });
            gaps += Holds(files, All) ? 0 : 1;
            Copy(files, peer);

            Assert.True(Holds(files, All));
            Assert.Equal(0, AssertTrueOrReported(files));
        }

        Assert.InRange(gaps, 20, 40);
    }

    [Fact]
    public void A_peer_with_a_damaged_run_is_not_asked_forever()
    {
        var disk = new FaultyHistoryDisk();
        using var peer = WriteAll(disk);
        disk.FlipBit(new Random(1));
        using var files = Open(new FaultyHistoryDisk());

        Copy(files, peer);

        Assert.False(Holds(files, All));
        AssertTrueOrReported(files);
    }

    [Fact]
    public void A_peer_serves_no_other_file_than_its_runs()
    {
        using var peer = WriteAll(new FaultyHistoryDisk());
        var run = peer.GetRuns(Id)[0];
        var copier = new HistoryCopier(peer);

        Assert.False(copier.Serve(new HistoryRequest(Id, All, run.Name, 0, run.End)).Data.IsEmpty);
        Assert.True(copier.Serve(new HistoryRequest(Id, All, "../identity", 0, 1)).Data.IsEmpty);
        Assert.True(copier.Serve(new HistoryRequest(Id, All, run.Name, -1, run.End)).Data.IsEmpty);
        Assert.True(copier.Serve(new HistoryRequest(Id, All, run.Name, 0, run.End + 1)).Data.IsEmpty);
    }

    [Fact]
    public void The_oldest_files_go_first()
    {
        var disk = new FaultyHistoryDisk();
        using var files = WriteAll(disk);
        var maxBytes = files.Bytes / 2;

        var erased = 0L;
        files.Erase(_ => true, TimeSpan.MinValue, maxBytes, run => erased = run.Revisions.Through);

        Assert.InRange(disk.List().Sum(file => file.Bytes), 1, maxBytes);
        Assert.True(Holds(files, All with { After = erased }));
        Assert.Empty(Truth.Read(files).Reach.Gaps);
        Assert.Equal(erased - 1, AssertTrueOrReported(files));
    }

    [Fact]
    public void A_file_that_cannot_be_read_for_a_while_is_kept_unless_it_is_erased()
    {
        var disk = new FaultyHistoryDisk();
        WriteAll(disk).Dispose();
        disk.IsUnreadable = true;
        using var files = new HistoryFiles(disk, () => 0);

        Assert.Throws<IOException>(() => files.Check(_ => { }));
        files.Erase(_ => true, TimeSpan.MinValue, long.MaxValue, _ => { });
        disk.IsUnreadable = false;
        files.Check(Assert.Fail);
        Assert.Equal(0, AssertTrueOrReported(files));

        disk.IsUnreadable = true;
        files.GetRuns(Id).ForEach(run => files.Suspect(run.Name));
        Assert.Throws<IOException>(() => files.Check(_ => { }));
        files.Erase(_ => false, TimeSpan.MinValue, long.MaxValue, _ => { });
        Assert.Empty(disk.List());
    }

    [Fact]
    public void A_file_that_cannot_be_deleted_keeps_no_other()
    {
        var disk = new FaultyHistoryDisk();
        using var files = WriteAll(disk);
        disk.Undeletable = files.GetRuns(Id)[0].Name;

        Assert.Throws<IOException>(() => files.Erase(_ => false, TimeSpan.MinValue, long.MaxValue, _ => { }));

        Assert.Equal([disk.Undeletable], disk.List().Select(file => file.Name));
    }

    [Fact]
    public void A_snapshot_ends_a_sector_and_not_the_file()
    {
        var disk = new FaultyHistoryDisk();
        using var files = Open(disk);
        files.FileBytes = long.MaxValue;
        foreach (var run in Truth.Runs)
        {
            TryWrite(files, run);
            files.Flush();
            Assert.Equal(0, Assert.Single(disk.List()).Bytes % disk.SectorBytes);
        }

        using var restarted = new HistoryFiles(disk, () => 0);
        restarted.Check(Assert.Fail);
        using var copy = Open(new FaultyHistoryDisk());
        Copy(copy, files);
        Assert.All([files, restarted, copy], each => Assert.Equal(0, AssertTrueOrReported(each)));
    }

    [Fact]
    public void A_file_whose_padding_fails_is_flushed_and_ends()
    {
        var disk = new FaultyHistoryDisk();
        using var files = Open(disk);
        files.FileBytes = long.MaxValue;
        TryWrite(files, Truth.Runs[0]);
        disk.FailsAfter = 0;
        files.Flush();
        var durable = disk.List().Single();

        TryWrite(files, Truth.Runs[1]);
        disk.LosePower(new Random(1));

        Assert.Contains(durable, disk.List());
        using var restarted = Open(disk);
        Assert.True(Holds(restarted, Truth.Runs[0].Revisions));
    }

    private static bool Holds(HistoryFiles files, RevisionRange revisions) => !files.FindGaps(Id, revisions).Any();

    private static bool SurvivesPowerFailure(int seed, FaultyHistoryDisk disk)
    {
        var random = new Random(seed);
        var snapshotAt = random.Next(Truth.Runs.Count);
        using (var before = Open(disk))
        {
            Truth.Runs[..snapshotAt].ForEach(run => TryWrite(before, run));
            before.Flush();
            Truth.Runs[snapshotAt..random.Next(snapshotAt, Truth.Runs.Count + 1)].ForEach(run => TryWrite(before, run));
        }

        disk.LosePower(random);
        using var files = Open(disk);
        Truth.Runs[snapshotAt..].FindAll(run => !Holds(files, run.Revisions)).ForEach(run => TryWrite(files, run));
        return AssertTrueOrReported(files) == 0;
    }

    private static HistoryFiles Open(FaultyHistoryDisk disk)
    {
        var id = (ulong)disk.List().Count << 16;
        var files = new HistoryFiles(disk, () => ++id) { FileBytes = 200_000 };
        files.Check(_ => { });
        return files;
    }

    private static HistoryFiles WriteAll(FaultyHistoryDisk disk)
    {
        var files = Open(disk);
        Assert.All(Truth.Runs, run => Assert.True(TryWrite(files, run)));
        return files;
    }

    private static bool TryWrite(HistoryFiles files, CompactedRun run)
    {
        try
        {
            foreach (var (index, block) in run.ReadBlocks().Index())
            {
                files.Append(Id, block, isFirst: index == 0);
            }

            return true;
        }
        catch (IOException)
        {
            return false;
        }
    }

    private static void Copy(HistoryFiles files, HistoryFiles peer)
    {
        var (copier, server) = (new HistoryCopier(files), new HistoryCopier(peer));
        var request = default(Outgoing?);
        for (
            var pieces = 0;
            (request ??= copier.Tick(Id, [.. files.FindGaps(Id, All)], [Peer], TimeSpan.Zero)) is { } next;
            pieces++
        )
        {
            Assert.InRange(pieces, 0, 100);
            request = copier.OnPiece(Peer, server.Serve((HistoryRequest)next.Message), TimeSpan.Zero);
        }
    }

    /// <summary>
    /// Reads the state at every revision, and returns the number of those that are reported as missing.
    /// </summary>
    private static int AssertTrueOrReported(HistoryFiles files)
    {
        var missing = 0;
        foreach (var (revision, state) in Truth.States)
        {
            try
            {
                Assert.Equal(state, Describe(Truth.Read(files).List(Keys, revision)));
            }
            catch (KvException e) when (e.Code is KvErrorCode.HistoryGap or KvErrorCode.Compacted)
            {
                missing++;
            }
        }

        return missing;
    }

    private static string Describe(List<EntryState> entries) =>
        string.Join(
            ' ',
            entries.Select(e =>
                $"{Encoding.UTF8.GetString(e.Name.Span)}@{e.Revision}={Crc32C.Compute(e.Content.Value!.Value.Span)}"
            )
        );

    /// <summary>A history with its compactions and its states. Some revisions span several blocks.</summary>
    private sealed class Recording : IHistoryStore
    {
        private readonly KvStateMachine _state = new();
        private HistoryFiles? _files;
        private long _slot;

        public Recording()
        {
            var random = new Random(1);
            _state.HistoryStore = this;
            Run(new OpenClientSessionCommand());
            for (var revision = 1; revision < Revisions; revision++)
            {
                States[revision] = Describe(ChangeReader.Unrestricted(_state.View).List(Keys, revision));

                // Half of each value can't be compressed.
                var value = new byte[revision % 20 > 10 ? 70_000 : 100];
                random.NextBytes(value.AsSpan(0, value.Length / 2));
                KvOp op =
                    revision % 20 == 19
                        ? new DeleteRangeOp(KeyRange.Prefix(default))
                        : new PutOp(Encoding.UTF8.GetBytes($"k{revision % 9}"), value);
                Run(new WriteCommand(op));
                if (random.Next(4) == 0 || revision == Revisions - 1)
                {
                    Run(new CompactCommand(revision + 1));
                }
            }
        }

        public bool ExpectsOlderRuns => false;

        public List<CompactedRun> Runs { get; } = [];

        public Dictionary<long, string> States { get; } = [];

        public ChangeReader Read(HistoryFiles files)
        {
            _files = files;
            return ChangeReader.Unrestricted(_state.View);
        }

        public void Add(CompactedRun run) => Runs.Add(run);

        public IReadOnlyList<IHistoryRun> GetRuns(ulong historyId) => _files!.GetRuns(historyId);

        private void Run(KvCommand command)
        {
            var encoded = CommandCodec.Encode(1, _slot, _slot, command);
            _state.Apply(new LogBatch(++_slot, 1, TimeSpan.Zero, _slot, [encoded]));
        }
    }
}
