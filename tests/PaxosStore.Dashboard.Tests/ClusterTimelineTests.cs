using PaxosStore.Dashboard.Cluster;
using PaxosStore.Diagnostics;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Dashboard.Tests;

public class ClusterTimelineTests
{
    private static readonly MemberInfo A = new(1, "a", [], [], IsNonVoting: false);
    private static readonly MemberInfo B = new(2, "b", [], [], IsNonVoting: false);

    private readonly ClusterTimeline _timeline = new();
    private DateTimeOffset _now = DateTimeOffset.UnixEpoch.AddYears(50);

    [Fact]
    public void Each_change_is_one_event()
    {
        Observe(leader: 2, [A, B]);
        Observe(leader: 2, [A, B]);
        Observe(leader: 0, [A, B with { IsUnreachable = true }]);
        Observe(leader: 1, [A, B]);
        Observe(leader: 1, [A], backupAge: TimeSpan.Zero);
        Observe(leader: 1, [A, B], backupAge: TimeSpan.FromSeconds(9.5));

        Assert.Equal(
            [
                "a started",
                "b became the leader",
                "b became unreachable",
                "The cluster lost its leader",
                "b is back",
                "a became the leader",
                "a took a backup",
            ],
            _timeline.Events.Reverse().Select(happened => happened.Text)
        );
    }

    [Fact]
    public void A_new_cluster_shows_names_and_no_IDs()
    {
        Observe(leader: 0, []);
        Observe(leader: 2, [A with { Name = "" }, B with { Name = "" }]);
        Observe(leader: 2, [A, B]);

        Assert.Equal(["b became the leader", "a started"], _timeline.Events.Select(happened => happened.Text));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_restore_from_before_the_start_is_listed_and_only_root_sees_its_author(bool isRoot)
    {
        var author = new Author(ChangeSource.Etcd, "ann");
        var restore = new ClusterEvent(ClusterEventKind.Restored, _now.ToUnixTimeMilliseconds(), "", author);
        Observe(leader: 0, [A]);

        var merged = ClusterTimeline.Merge(_timeline.Events, [restore], showsAuthors: isRoot);

        Assert.Equal("a started", merged[0].Text);
        Assert.StartsWith("A restore replaced the data", merged[1].Text, StringComparison.Ordinal);
        Assert.Equal(isRoot, merged[1].Text.Contains("ann", StringComparison.Ordinal));
    }

    [Fact]
    public void Only_the_newest_events_are_kept()
    {
        for (var i = 0UL; i < 1_000; i++)
        {
            Observe(leader: 1 + (i % 2), [A, B]);
        }

        Assert.Equal((ClusterTimeline.MaxEvents, _now), (_timeline.Events.Count, _timeline.Events[0].At));
    }

    private void Observe(ulong leader, MemberInfo[] members, TimeSpan? backupAge = null)
    {
        _now += TimeSpan.FromSeconds(10);
        var own = new MemberStatus
        {
            Id = A.Id,
            Name = A.Name,
            Version = "1",
            LeaderId = leader,
            Backups = new BackupStatus(TimeSpan.FromHours(1), backupAge),
        };
        _timeline.Observe(_now, new Observation(own, members, Peers: []));
    }
}
