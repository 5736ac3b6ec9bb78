using PaxosStore.Backups;
using PaxosStore.Formats.S3;

namespace PaxosStore.Node.Tests.Backups;

public sealed class BucketScheduleTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly DateTimeOffset Start = new(2026, 1, 5, 0, 30, 0, TimeSpan.Zero);
    private static readonly BackupSettings Settings = BackupSchedulerTests.Read("backup-dir = b")!;

    private readonly List<BucketBackup> _bucket = [];

    [Fact]
    public void The_leader_goes_first_and_the_others_follow_within_half_an_interval()
    {
        ulong[] members = [1, 2, 3];

        Assert.Equal([10, 0, 20], members.Select(id => BucketSchedule.GetDelay(id, 2, members, Hour).TotalMinutes));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void A_year_of_backups_thins_out_to_hours_days_and_weeks()
    {
        var now = UploadHourly(Start, 52 * 7 * 24);

        var ages = _bucket.ConvertAll(backup => (int)(now - backup.Time).TotalHours);
        int[] expected =
        [
            .. Enumerable.Range(0, 24),
            .. Enumerable.Range(1, 6).Select(day => day * 24),
            .. Enumerable.Range(1, 7).Select(week => week * 7 * 24),
        ];
        Assert.Equal(expected, ages);
    }

    [Theory]
    [InlineData(-3650)]
    [InlineData(3650)]
    public void A_wrong_clock_deletes_no_more_than_a_right_one(int days)
    {
        var now = UploadHourly(Start, 100 * 24);
        var before = _bucket.ToList();

        var wrong = UploadHourly(now.AddDays(days), 1);

        Assert.Contains(_bucket, backup => backup.Time == wrong);
        Assert.Contains(before[0], _bucket);
        Assert.InRange(before.Except(_bucket).Count(), 0, 3);
    }

    [Fact]
    public void Nothing_is_deleted_unless_the_bucket_lists_the_new_backup()
    {
        UploadHourly(Start, 100);
        var strict = Settings with { Keep = 1, Retention = default };

        Assert.Empty(BucketSchedule.SelectExpired(_bucket, BucketAddress.TryParse("s3://b/missing")!, strict));
        Assert.Equal(_bucket[1..], BucketSchedule.SelectExpired(_bucket, _bucket[0].Address, strict));
    }

    [Fact]
    public void A_member_deletes_nothing_that_a_voter_keeps()
    {
        UploadHourly(Start, 1_000);
        var voter = new BucketStatus { Keep = Settings.Keep, Retention = Settings.Retention };

        var extended = BucketSchedule.Extend(Settings with { Keep = 1, Retention = default }, voter);

        Assert.Empty(BucketSchedule.SelectExpired(_bucket, _bucket[0].Address, extended));
    }

    private DateTimeOffset UploadHourly(DateTimeOffset first, int count)
    {
        foreach (var time in Enumerable.Range(0, count).Select(hour => first.AddHours(hour)))
        {
            var address = new BucketAddress("b", $"{time:s}", Endpoint: null, Region: null);
            _bucket.Add(new BucketBackup(address, time, Bytes: 1));
            _bucket.Sort((x, y) => y.Time.CompareTo(x.Time));
            _bucket.RemoveAll(BucketSchedule.SelectExpired(_bucket, address, Settings).ToHashSet().Contains);
        }

        return first.AddHours(count - 1);
    }
}
