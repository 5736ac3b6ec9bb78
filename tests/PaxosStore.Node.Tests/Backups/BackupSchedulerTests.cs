using PaxosStore.Backups;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node.Tests.Backups;

public sealed class BackupSchedulerTests
{
    private const string Failed = "a scheduled backup failed";

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_schedule_and_the_age_survive_a_restart_unless_the_backup_is_damaged()
    {
        await using var cluster = new InProcessCluster();
        var schedule = new BackupSettings(cluster.DirectoryOf("backups"), TimeSpan.FromHours(1), Keep: 1);
        Start(cluster, "a", ["a"], schedule);
        await cluster.EventuallyAsync("a backup", () => Member(cluster, "a", "a")?.Backups?.Age is not null);
        await cluster.StopAsync("a");
        var file = Backdate(Assert.Single(Directory.GetFiles(schedule.Directory)), TimeSpan.FromMinutes(30));

        Start(cluster, "a", ["a"], schedule);
        await cluster.ReadyAsync("a");
        await cluster.EventuallyAsync("the old age", () => Member(cluster, "a", "a")?.Backups?.Age?.TotalMinutes >= 30);
        await cluster.FillAsync("a", "key", 20);
        await cluster.StopAsync("a");
        Assert.Equal([file], Directory.GetFiles(schedule.Directory));

        await File.WriteAllTextAsync(file, "damaged");
        Start(cluster, "a", ["a"], schedule);
        await cluster.EventuallyAsync("a new backup replaces the damaged one", () => !File.Exists(file));
        Assert.Single(Directory.GetFiles(schedule.Directory));
        Assert.Equal(1, Count(cluster, "a", "the newest backup is unreadable"));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_takes_backups_only_with_a_majority_and_reports_them_to_its_peers()
    {
        await using var cluster = new InProcessCluster();
        var schedule = new BackupSettings(cluster.DirectoryOf("backups"), TimeSpan.FromSeconds(1), Keep: 2);
        Start(cluster, "a", ["a", "b"], schedule);
        await cluster.EventuallyAsync("a failure without state", () => Count(cluster, "a", Failed) > 0);
        Assert.False(Directory.Exists(schedule.Directory));

        cluster.Start("b", ["a", "b"]);
        await cluster.ReadyAsync("a");
        await cluster.ReadyAsync("b");
        await cluster.PutAsync("a", "key", "value");
        var slot = cluster["a"].Store.Status.AppliedSlot;
        await cluster.EventuallyAsync("b has a's report", () =>
            Member(cluster, "b", "a") is { Storage.Bytes: > 0, Backups.Age: not null } a && a.AppliedSlot >= slot
        );
        Assert.Equal(schedule.Interval, Member(cluster, "b", "a")?.Backups?.Interval);
        await cluster.EventuallyAsync("a has b's report", () => Member(cluster, "a", "b")?.AppliedSlot >= slot);
        Assert.Null(Member(cluster, "a", "b")?.Backups);

        await cluster.StopAsync("b");
        var failures = Count(cluster, "a", Failed);
        await cluster.EventuallyAsync("a failure without a majority", () => Count(cluster, "a", Failed) > failures);
        var files = Directory.GetFiles(schedule.Directory);
        await cluster.EventuallyAsync("another failure", () => Count(cluster, "a", Failed) > failures + 1);
        Assert.Equal(files, Directory.GetFiles(schedule.Directory));
        Assert.True(Member(cluster, "a", "a")?.Backups?.Age > schedule.Interval);
    }

    [Theory]
    [InlineData("backup-keep = 3", "set --backup-dir")]
    [InlineData("backup-dir = b, backup-bucket = s3://b", "backup-bucket needs a key")]
    [InlineData("backup-dir = b, backup-bucket = s3://user:secret@b", "expected s3://BUCKET/FOLDER")]
    [InlineData("backup-dir = b, backup-recipients = age1typo", "expected public keys")]
    [InlineData("backup-dir = b, backup-keep = 0", "at least 1")]
    [InlineData("backup-dir = b, backup-interval = 3600", "with its unit")]
    [InlineData("backup-dir = b, backup-interval = 9999h", "from 1s to 720h")]
    public void Invalid_schedules_are_refused(string options, string expected)
    {
        var error = Assert.Throws<MemberStartupException>(() => Read(options));

        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
    }

    internal static BackupSettings? Read(string options)
    {
        var values = new OptionValues();
        foreach (var parts in options.Split(", ").Select(option => option.Split(" = ")))
        {
            values.Read(OptionFile.Reference[parts[0]], parts[1], parts[0]);
        }

        return BackupSettings.Read(values, buckets: null);
    }

    private static void Start(InProcessCluster cluster, string name, string[] members, BackupSettings schedule) =>
        cluster.Start(name, members, schedule: schedule);

    private static MemberStatus? Member(InProcessCluster cluster, string observer, string name) =>
        cluster[observer]
            .Status.Observe()
            .GetStatuses()
            .Select(aged => aged.Status)
            .SingleOrDefault(s => s.Name == name);

    private static int Count(InProcessCluster cluster, string name, string text) =>
        cluster.LogOf(name).Count(line => line.Contains(text, StringComparison.Ordinal));

    private static string Backdate(string file, TimeSpan age)
    {
        var parts = Path.GetFileName(file).Split('-', 3);
        var name = $"{parts[0]}-{DateTime.UtcNow - age:yyyyMMdd'T'HHmmss'Z'}-{parts[2]}";
        var target = Path.Combine(Path.GetDirectoryName(file)!, name);
        File.Move(file, target);
        return target;
    }
}
