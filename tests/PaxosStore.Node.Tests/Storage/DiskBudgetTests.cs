using PaxosStore.Node.Storage;

namespace PaxosStore.Node.Tests.Storage;

/// <summary>
/// The rules that divide a disk keep its bound, give way in order, and never block their own cleanup.
/// </summary>
public sealed class DiskBudgetTests
{
    private const long MB = 1 << 20;

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(10, 1)]
    [InlineData(64, 1)]
    [InlineData(100, 1)]
    [InlineData(100, 10)]
    [InlineData(2_048, 1)]
    [InlineData(2_048, 10)]
    public void A_disk_that_fills_in_any_order_keeps_the_bound_and_recovers(long quotaMB, int documentedSizes)
    {
        var stalls = 0;
        for (var seed = 0; seed < 100; seed++)
        {
            var random = new Random(seed);
            var model = new Model(quotaMB * MB, documentedSizes * ((6 * quotaMB) + 64) * MB);
            var (failsInTen, foreignStep) = (random.Next(11), random.NextInt64(model.Total / 50));
            for (var step = 0; step < 1_000; step++)
            {
                switch (random.Next(8))
                {
                    case 0:
                        model.GrowForeignFile(seed % 2 * foreignStep);
                        break;
                    case 1:
                        model.State = random.NextInt64(quotaMB * MB * 9 / 4);
                        break;
                    case 2:
                        model.CleanUp(fails: random.Next(10) < failsInTen);
                        break;
                    default:
                        var writes = random.Next(1 + ((int)quotaMB / 16));
                        stalls += Enumerable.Range(0, 1 + writes).All(_ => model.TryWrite()) ? 0 : 1;
                        break;
                }
            }

            model.Foreign = 0;
            for (var round = 0; round < 4; round++)
            {
                model.CleanUp(fails: false);
            }

            Assert.True(model.TryWrite() && model.Budget.Level < DiskLevel.RefusesData, $"{seed}: {model.Budget}");
        }

        Assert.NotEqual(0, stalls);
    }

    [Fact]
    public void History_goes_first_then_new_data_and_writes_last()
    {
        var stages = Enumerable
            .Range(0, 500)
            .Select(taken => new DiskBudget(664 * MB, (500 - taken) * MB)
            {
                OwnBytes = 110 * MB,
                StateBytes = 100 * MB,
            })
            .Select(budget => (budget.Level, budget.MayWrite(MB, isTruncating: false), budget.MayWrite(MB, true)));

        Assert.Equal(
            [
                (DiskLevel.Ample, true, true),
                (DiskLevel.Short, true, true),
                (DiskLevel.RefusesData, true, true),
                (DiskLevel.RefusesData, false, true),
                (DiskLevel.RefusesData, false, false),
            ],
            stages.Distinct()
        );
    }

    [Fact]
    public void Value_files_do_not_count_as_room_that_cleanup_can_free()
    {
        var budget = new DiskBudget(664 * MB, 20 * MB) { OwnBytes = 500 * MB };

        Assert.Equal(DiskLevel.Ample, budget.Level);
        Assert.Equal(DiskLevel.RefusesData, (budget with { ValueBytes = 490 * MB }).Level);
    }

    [Fact]
    public void A_write_that_is_larger_than_the_room_waits()
    {
        var budget = new DiskBudget(0, 45 * MB);
        Assert.Equal((true, false), (budget.MayWrite(MB, isTruncating: false), budget.MayWrite(30 * MB, false)));
    }

    [Fact]
    public void Failing_snapshots_refuse_new_data_while_the_journal_still_has_room_for_deletes()
    {
        var failing = new DiskBudget(0, 1L << 40) { IsSnapshotFailing = true };
        var nearLimit = failing with { JournalBytes = failing.MaxJournalBytes / 8 * 7 };

        Assert.Equal((DiskLevel.Ample, DiskLevel.RefusesData), (failing.Level, nearLimit.Level));
        Assert.True(nearLimit.MayWrite(MB, isTruncating: false));
    }

    [Fact]
    public void A_journal_at_its_limit_gets_a_snapshot_for_any_log_and_writes_on_if_none_can_free_it()
    {
        var empty = new DiskBudget(0, 1L << 40);
        var full = empty with { JournalBytes = empty.MaxJournalBytes };
        var pinned = full with { PinnedBytes = full.JournalBytes };

        Assert.Equal((false, true), (full.MayWrite(1, isTruncating: false), full.IsSnapshotUrgent(1, 0)));
        Assert.Equal((true, false), (pinned.MayWrite(1, isTruncating: false), pinned.IsSnapshotUrgent(8 * MB, 0)));
    }

    /// <summary>A member's files, as its actors change them. Positions count the bytes of the log.</summary>
    private sealed class Model(long quota, long total)
    {
        private const long Segment = 8 * MB;

        // Newest first.
        private readonly List<(long Position, long Bytes)> _snapshots = [];
        private (long Position, long Bytes)? _writing;
        private long _start;
        private long _end;

        public long Total => total;

        public long State { get; set; }

        public long Foreign { get; set; }

        public DiskBudget Budget =>
            new(total, total - Own - Foreign)
            {
                OwnBytes = Own,
                JournalBytes = _end - _start,
                StateBytes = State,
                QuotaBytes = quota,
            };

        private long Kept => _snapshots.Sum(snapshot => snapshot.Bytes);

        // The journal has a spare file.
        private long Own => Kept + (_writing?.Bytes ?? 0) + (((_end / Segment) - (_start / Segment) + 2) * Segment);

        public void GrowForeignFile(long bytes) => Foreign += Math.Min(bytes, Budget.FreeBytes);

        public bool TryWrite()
        {
            var hasRoom = Budget.MayWrite(2 * MB, isTruncating: false);
            _end += hasRoom ? 2 * MB : 0;
            Check();
            return hasRoom;
        }

        /// <summary>Ends the running snapshot, or begins one.</summary>
        public void CleanUp(bool fails)
        {
            if (_writing is { } written)
            {
                _writing = null;
                _snapshots.InsertRange(0, fails ? [] : [written]);
                Keep(Budget.KeepsOneSnapshot ? 1 : 2);
                return;
            }

            Keep(Budget.KeepsOneSnapshot || !Budget.FitsBeside(State, Kept) ? 1 : 2);
            _writing = Budget.Fits(State) ? (_end, State) : null;
            Check();
        }

        private void Keep(int count)
        {
            if (_snapshots.Count >= count)
            {
                _snapshots.RemoveRange(count, _snapshots.Count - count);
                _start = Budget.MayWrite(1, isTruncating: true) ? _snapshots[^1].Position : _start;
            }
        }

        private void Check()
        {
            Assert.InRange(Budget.FreeBytes, 0, total);
            Assert.InRange(Own, 0, (6 * Math.Max(quota, 64 * MB)) + (64 * MB));
        }
    }
}
