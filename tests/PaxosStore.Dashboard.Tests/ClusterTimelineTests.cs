using PaxosStore.Dashboard.Cluster;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;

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
        Observe(leader: 1, [A, B], [new AlarmInfo(1, AlarmKind.NoSpace)]);
        Observe(leader: 1, [WithBackup(TimeSpan.Zero)], restoreId: 7);
        Observe(leader: 1, [WithBackup(TimeSpan.FromSeconds(9.5)), B], restoreId: 7);

        Assert.Equal(
            [
                "a started; its timeline begins here",
                "b became the leader",
                "b became unreachable",
                "The cluster lost its leader",
                "b is back",
                "a became the leader",
                "The alarm NOSPACE was raised",
                "b was removed",
                "The alarm NOSPACE ended",
                "A restore replaced the data",
                "a took a backup",
                "b was added",
            ],
            _timeline.Events.Reverse().Select(happened => happened.Text)
        );

        static MemberInfo WithBackup(TimeSpan age) => A with { Backups = new(TimeSpan.FromHours(1), age) };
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

    private void Observe(ulong leader, MemberInfo[] members, AlarmInfo[]? alarms = null, ulong restoreId = 0)
    {
        _now += TimeSpan.FromSeconds(10);
        var status = new StoreStatus(1, A.Id, leader, 1, 1, 1, 0, 0, IsNonVoting: false, LacksVote: false, members);
        _timeline.Observe(_now, status, alarms ?? [], restoreId);
    }
}
