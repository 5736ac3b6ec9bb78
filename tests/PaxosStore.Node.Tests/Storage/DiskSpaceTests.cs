using Microsoft.Extensions.Time.Testing;
using PaxosStore.Node.Storage;

namespace PaxosStore.Node.Tests.Storage;

/// <summary><c>DiskSpace</c> measures rarely, and a file in motion never makes a disk seem short.</summary>
public sealed class DiskSpaceTests
{
    private const long MB = 1 << 20;
    private const long Total = 1_000 * MB;

    private readonly FakeTimeProvider _time = new();
    private readonly DiskSpace _space;
    private long _free = Total;
    private long _journal;
    private Func<long> _measureOwn;
    private int _queries;
    private int _listings;

    public DiskSpaceTests()
    {
        _measureOwn = () => Total - _free;
        _space = new DiskSpace(_time, MeasureDisk, MeasureOwn, () => _journal);
    }

    [Fact]
    public void Small_writes_on_an_ample_disk_share_one_query_for_200_milliseconds()
    {
        for (var bytes = 0; bytes < MB; bytes += 1_000)
        {
            _space.RecordJournal(bytes, 0);
            _space.RecordState(bytes, 0);
        }

        _free = 900 * MB;
        _time.Advance(TimeSpan.FromMilliseconds(199));
        Assert.Equal(Total, _space.Budget.FreeBytes);
        _time.Advance(TimeSpan.FromMilliseconds(1));
        Assert.Equal(_free, _space.Budget.FreeBytes);
        Assert.Equal((2, 0), (_queries, _listings));
    }

    [Fact]
    public void A_journal_that_grows_fast_does_not_outrun_the_measurement()
    {
        _free = 30 * MB;
        Assert.True(_space.RecordJournal(0, 0).MayWrite(MB, isTruncating: false));
        _free = 14 * MB;
        Assert.False(_space.RecordJournal(MB, 0).MayWrite(MB, isTruncating: false));
    }

    [Fact]
    public void A_state_that_grows_between_two_measurements_counts_the_own_files()
    {
        _free = 300 * MB;
        Assert.Equal(DiskLevel.Ample, _space.Budget.Level);
        Assert.Equal(DiskLevel.Ample, _space.RecordState(300 * MB, 0).Level);
    }

    [Theory]
    [InlineData(100, 700)]
    [InlineData(700, 100)]
    public void A_file_that_comes_or_goes_during_a_measurement_does_not_count(long before, long after)
    {
        _free = before * MB;
        _measureOwn = () =>
        {
            _free = after * MB;
            return 300 * MB;
        };

        Assert.Equal(DiskLevel.Ample, _space.RecordState(300 * MB, 0).Level);
    }

    [Fact]
    public void The_room_of_a_deleted_file_counts_for_two_seconds_although_it_is_not_free_yet()
    {
        _free = 100 * MB;
        Assert.Equal(DiskLevel.Ample, _space.RecordState(300 * MB, 0).Level);
        _measureOwn = () => 400 * MB;
        Assert.Equal(DiskLevel.Ample, _space.Measure().Level);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(DiskLevel.Ample, _space.Measure().Level);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(DiskLevel.RefusesData, _space.Measure().Level);
    }

    [Fact]
    public void A_foreign_file_counts_at_once_but_a_failed_listing_changes_nothing()
    {
        (_free, _measureOwn) = (600 * MB, () => 400 * MB);
        Assert.Equal(DiskLevel.Ample, _space.RecordState(300 * MB, 0).Level);
        _measureOwn = () => throw new IOException("too many open files");
        Assert.Equal(DiskLevel.Ample, _space.Measure().Level);

        (_free, _measureOwn) = (100 * MB, () => 400 * MB);
        Assert.Equal(DiskLevel.RefusesData, _space.Measure().Level);
    }

    [Theory]
    [InlineData(110, false)]
    [InlineData(160, true)]
    public void The_unused_ends_of_the_files_count_towards_the_limit_of_the_journal(long files, bool isAtLimit)
    {
        _journal = files * MB;
        Assert.Equal(isAtLimit, _space.RecordJournal(100 * MB, 0).IsJournalAtLimit);
    }

    private (long, long) MeasureDisk()
    {
        _queries++;
        return (Total, _free);
    }

    private long MeasureOwn()
    {
        _listings++;
        return _measureOwn();
    }
}
