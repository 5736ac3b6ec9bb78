using PaxosStore.Consensus;
using PaxosStore.Node.Disk.Journal;

namespace PaxosStore.Simulator.Tests;

/// <summary>Verifies that an acknowledged journal write survives any failure, or that its loss is reported.</summary>
public class SegmentLogTests
{
    private const int FileBytes = 4096;

    [Fact]
    [Trait("Suite", "Long")]
    public void A_power_failure_loses_at_most_the_interrupted_write()
    {
        for (var seed = 1UL; seed <= 700; seed++)
        {
            var random = new SplitMix(seed);
            var disk = new SimulatedDisk();
            var run = new Run(disk);
            for (var restart = 0; restart < 6; restart++)
            {
                for (var steps = random.Below(40); steps > 0; steps--)
                {
                    run.Step(random);
                }

                run.Die(random);
                disk.LosePower(random);
                run.Restart(seed);
            }
        }
    }

    [Fact]
    public void A_vote_is_encoded_in_the_buffer_of_the_log_without_another_copy()
    {
        const int CommandBytes = 100_000;
        var disk = new SimulatedDisk();
        var value = new Value(Ballot.None, TimeSpan.Zero, 0, [Enumerable.Repeat((byte)7, CommandBytes).ToArray()]);
        var batch = new JournalBatch([new AcceptRecord(new Slot(1), Ballot.None, value)]);
        using var log = SegmentLog.Open(disk, FileBytes);
        log.Append(1, JournalCodec.Encode(batch, log.GetBuffer));

        var before = GC.GetAllocatedBytesForCurrentThread();
        var encoded = JournalCodec.Encode(batch, log.GetBuffer);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, CommandBytes / 10);

        log.Append(2, encoded);
        var read = new List<JournalRecord>();
        SegmentLog.Read(disk, (_, bytes) => read.AddRange(JournalCodec.Decode(bytes.Span).Records));
        Assert.Equal([batch.Records[0], batch.Records[0]], read);
    }

    [Fact]
    public void A_killed_process_loses_nothing_and_every_corrupt_record_byte_is_detected()
    {
        var noticed = 0;
        var harmless = 0;
        for (var seed = 1UL; seed <= 700; seed++)
        {
            var random = new SplitMix(seed);
            var disk = new SimulatedDisk();
            var run = new Run(disk);
            run.Append(random, 100);
            for (var steps = random.Below(40); steps > 0; steps--)
            {
                run.Step(random);
            }

            run.Restart(seed);

            var files = disk.Contents.ToArray();
            var content = files[random.Below(files.Length)].Content;
            content[random.Below(content.Length)] ^= (byte)(1 << random.Below(8));
            try
            {
                run.Restart(seed);
                harmless++;
            }
            catch (JournalCorruptException)
            {
                noticed++;
            }
        }

        Assert.True(noticed > 100 && harmless > 100, $"{noticed} noticed, {harmless} harmless");
    }

    [Fact]
    public void A_missing_file_is_reported_as_corruption()
    {
        var random = new SplitMix(1);
        var disk = new SimulatedDisk();
        var run = new Run(disk);
        while (disk.List().Count < 4)
        {
            run.Append(random, 700);
        }

        disk.Delete(disk.List()[1]);
        Assert.Contains(
            "are missing",
            Assert.Throws<JournalCorruptException>(() => run.Restart(1)).Message,
            StringComparison.Ordinal
        );
        Assert.NotEmpty(SegmentLog.Salvage(disk));
    }

    [Fact]
    public void Files_are_reused_and_a_large_record_gets_its_own_file()
    {
        var random = new SplitMix(1);
        var disk = new SimulatedDisk();
        var run = new Run(disk);
        for (var round = 0; round < 50; round++)
        {
            run.Append(random, 900);
            run.Truncate(run.Written - 3);
            Assert.InRange(disk.List().Count, 1, 4);
        }

        run.Append(random, 3 * FileBytes);
        run.Append(random, 10);
        run.Restart(1);
        Assert.Equal(3 * FileBytes, run.Found[run.Written - 1].Length);
    }

    [Fact]
    public void Forged_marks_in_a_recycled_file_are_not_framing()
    {
        // The client knows the format and even the salts of all files that existed before it wrote the value.
        var directory = Directory.CreateTempSubdirectory("paxosstore-journal-");
        try
        {
            var disk = new SegmentDirectory(directory.FullName);
            var salts = new List<ulong> { 0, 1 };
            for (var number = 1; number <= 12; number++)
            {
                using var log = SegmentLog.Open(disk, FileBytes);
                Assert.Equal(number - 1, log.Last);
                Assert.False(log.HasUnreadableTail);

                // A small record after two large ones leaves old values behind the end of the log.
                var value = new byte[number % 3 == 0 ? 200 : FileBytes - 128];
                var at = SegmentFormat.BlockBytes - SegmentFormat.HeaderBytes;
                for (var i = 0; at + SegmentFormat.BlockBytes <= value.Length; i++, at += SegmentFormat.BlockBytes)
                {
                    new SegmentFormat(salts[i % salts.Count]).WriteMark(value.AsSpan(at), 100);
                }

                log.Append(number, value);
                log.Truncate(number - 1);
                using var file = disk.Open($"{log.TailFirst:x16}.votes");
                var header = new byte[SegmentFormat.HeaderBytes];
                file.Read(0, header);
                salts.Add(SegmentFormat.Header(header).Salt);
            }
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    [Fact]
    public void A_process_that_is_killed_at_any_point_of_a_write_leaves_no_unreadable_tail()
    {
        var random = new SplitMix(1);
        var disk = new SimulatedDisk();
        var run = new Run(disk);
        for (var round = 0; round < 2_000; round++)
        {
            run.Step(random);
            disk.SectorsUntilKill = random.Below(25);
            run.Die(random);
            disk.SectorsUntilKill = null;
            run.Restart(1);
            Assert.False(run.HasUnreadableTail);
        }
    }

    [Fact]
    public void Damage_to_any_byte_of_the_last_record_shows_even_if_its_mark_is_lost()
    {
        const int Content = 100;
        var size = SegmentFormat.GetSize(Content);
        for (var at = 0; at < size; at++)
        {
            var disk = new SimulatedDisk();
            using (var log = SegmentLog.Open(disk, FileBytes))
            {
                log.Append(1, new byte[Content]);
                log.Append(2, new byte[Content]);
            }

            var last = disk.Contents.Single().Content.AsSpan(SegmentFormat.BlockBytes + size);
            last[at] ^= 1;
            last[size..].Clear();

            using var damaged = SegmentLog.Open(disk, FileBytes);
            Assert.Equal(1, damaged.Last);
            Assert.True(damaged.HasUnreadableTail);
        }
    }

    /// <summary>A log and its expected contents.</summary>
    private sealed class Run(SimulatedDisk disk)
    {
        private readonly Dictionary<long, byte[]> _expected = [];
        private SegmentLog _log = SegmentLog.Open(disk, FileBytes);
        private long _truncated;

        public long Written { get; private set; }

        public bool HasUnreadableTail => _log.HasUnreadableTail;

        public Dictionary<long, byte[]> Found { get; private set; } = [];

        public void Step(SplitMix random)
        {
            if (random.Below(8) > 0)
            {
                Append(random, 1 + random.Below(random.Below(10) == 0 ? 2 * FileBytes : 600));
            }
            else
            {
                Truncate(Math.Max(_truncated, Written - random.Below(20)));
            }
        }

        public void Append(SplitMix random, int length)
        {
            var bytes = Make(random, length);
            _log.Append(Written + 1, bytes);
            _expected[++Written] = bytes;
        }

        public void Truncate(long through)
        {
            _log.Truncate(through);
            _truncated = Math.Max(_truncated, through);
        }

        /// <summary>Simulates a crash, sometimes during a write. The interrupted write may survive.</summary>
        public void Die(SplitMix random)
        {
            if (random.Below(3) == 0)
            {
                return;
            }

            var bytes = Make(random, 1 + random.Below(1_500));
            disk.FailsToFlush = true;
            Assert.Throws<IOException>(() => _log.Append(Written + 1, bytes));
            disk.FailsToFlush = false;
            _expected[Written + 1] = bytes;
        }

        public void Restart(ulong seed)
        {
            _log.Dispose();
            Found = [];
            SegmentLog.Read(disk, (number, bytes) => Found.Add(number, bytes.ToArray()));
            _log = SegmentLog.Open(disk, FileBytes);
            Assert.True(
                _log.Last >= Written && _log.Last <= Written + 1,
                $"seed {seed}: {Written} records were written, {_log.Last} are there"
            );
            for (var number = _truncated + 1; number <= _log.Last; number++)
            {
                Assert.True(
                    _expected[number].AsSpan().SequenceEqual(Found[number]),
                    $"seed {seed}: record {number} differs"
                );
            }

            Written = _log.Last;
        }

        private static byte[] Make(SplitMix random, int length)
        {
            var bytes = new byte[length];
            for (var i = 0; i < length; i++)
            {
                bytes[i] = (byte)random.Below(256);
            }

            return bytes;
        }
    }
}
