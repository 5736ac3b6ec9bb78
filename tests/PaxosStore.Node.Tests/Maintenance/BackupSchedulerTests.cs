using PaxosStore.Kv;
using PaxosStore.Node.Maintenance;
using PaxosStore.Node.Tests.MultiNode;

namespace PaxosStore.Node.Tests.Maintenance;

public sealed class BackupSchedulerTests
{
    private const string Failed = "a scheduled backup failed";

    [Fact]
    public async Task The_schedule_and_the_age_survive_a_restart_unless_the_backup_is_damaged()
    {
        await using var fleet = new InProcessCluster();
        var schedule = new BackupSettings(fleet.DirectoryOf("backups"), TimeSpan.FromHours(1), Keep: 1);
        Start(fleet, "a", ["a"], schedule);
        await fleet.EventuallyAsync("a backup", () => Member(fleet, "a", "a").Backups?.Age is not null);
        await fleet.StopAsync("a");
        var file = Backdate(Assert.Single(Directory.GetFiles(schedule.Directory)), TimeSpan.FromMinutes(30));

        Start(fleet, "a", ["a"], schedule);
        await fleet.ReadyAsync("a");
        await fleet.EventuallyAsync("the old age", () => Member(fleet, "a", "a").Backups?.Age?.TotalMinutes >= 30);
        await fleet.FillAsync("a", "key", 20);
        await fleet.StopAsync("a");
        Assert.Equal([file], Directory.GetFiles(schedule.Directory));

        await File.WriteAllTextAsync(file, "damaged");
        Start(fleet, "a", ["a"], schedule);
        await fleet.EventuallyAsync("a new backup replaces the damaged one", () => !File.Exists(file));
        Assert.Single(Directory.GetFiles(schedule.Directory));
        Assert.Equal(1, Count(fleet, "a", "the newest backup is unreadable"));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_takes_backups_only_with_a_majority_and_reports_them_to_its_peers()
    {
        await using var fleet = new InProcessCluster();
        var schedule = new BackupSettings(fleet.DirectoryOf("backups"), TimeSpan.FromSeconds(1), Keep: 2);
        Start(fleet, "a", ["a", "b"], schedule);
        await fleet.EventuallyAsync("a failure without state", () => Count(fleet, "a", Failed) > 0);
        Assert.False(Directory.Exists(schedule.Directory));

        fleet.Start("b", ["a", "b"]);
        await fleet.ReadyAsync("a");
        await fleet.ReadyAsync("b");
        await fleet.PutAsync("a", "key", "value");
        var slot = fleet["a"].Store.Status.AppliedSlot;
        await fleet.EventuallyAsync("b has a's report", () =>
            Member(fleet, "b", "a") is { StorageBytes: > 0, Backups.Age: not null } a && a.AppliedSlot >= slot
        );
        Assert.Equal(schedule.Interval, Member(fleet, "b", "a").Backups?.Interval);
        await fleet.EventuallyAsync("a has b's report", () => Member(fleet, "a", "b").AppliedSlot >= slot);
        Assert.Null(Member(fleet, "a", "b").Backups);

        await fleet.StopAsync("b");
        var failures = Count(fleet, "a", Failed);
        await fleet.EventuallyAsync("a failure without a majority", () => Count(fleet, "a", Failed) > failures);
        var files = Directory.GetFiles(schedule.Directory);
        await fleet.EventuallyAsync("another failure", () => Count(fleet, "a", Failed) > failures + 1);
        Assert.Equal(files, Directory.GetFiles(schedule.Directory));
        Assert.True(Member(fleet, "a", "a").Backups?.Age > schedule.Interval);
    }

    [Theory]
    [InlineData("backup-keep = 3", "set --backup-dir")]
    [InlineData("backup-dir = b, backup-keep = 0", "at least 1")]
    [InlineData("backup-dir = b, backup-interval = 3600", "with its unit")]
    [InlineData("backup-dir = b, backup-interval = 9999h", "from 1s to 720h")]
    public void Invalid_schedules_are_refused(string options, string expected)
    {
        var error = Assert.Throws<NodeStartupException>(() => TestNode.Settings(options));

        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
    }

    private static void Start(InProcessCluster fleet, string name, string[] cluster, BackupSettings schedule) =>
        fleet.Start(name, cluster, adjust: settings => settings with { Backups = schedule });

    private static MemberInfo Member(InProcessCluster fleet, string observer, string name) =>
        fleet[observer].Store.Status.Members.Single(member => member.PeerUrls[0] == fleet.PeerUrl(name));

    private static int Count(InProcessCluster fleet, string name, string text) =>
        fleet.LogOf(name).Count(line => line.Contains(text, StringComparison.Ordinal));

    private static string Backdate(string file, TimeSpan age)
    {
        var parts = Path.GetFileName(file).Split('-');
        var name = $"{parts[0]}-{DateTime.UtcNow - age:yyyyMMdd'T'HHmmss'Z'}-{parts[2]}";
        var target = Path.Combine(Path.GetDirectoryName(file)!, name);
        File.Move(file, target);
        return target;
    }
}
