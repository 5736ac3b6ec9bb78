using PaxosStore.Kv.Primitives;
using Direction = Akka.Remote.Transport.ThrottleTransportAdapter.Direction;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>Tests elections, partitions and crashes with three members over real sockets.</summary>
public sealed class ClusterScenarios : IAsyncLifetime
{
    private static readonly string[] Roles = ["first", "second", "third"];

    private InProcessCluster _cluster = null!;
    private string _leader = "";

    private string[] Followers => [.. Roles.Except([_leader])];

    public async Task InitializeAsync()
    {
        _cluster = await InProcessCluster.ConductAsync("request-timeout = 2s", Roles);
        _leader = await _cluster.LeaderAsync();
    }

    public async Task DisposeAsync() => await _cluster.DisposeAsync();

    [Fact]
    public Task An_isolated_leader_serves_no_stale_reads_and_catches_up_later() => IsolateLeader(Direction.Both);

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(Direction.Send)]
    [InlineData(Direction.Receive)]
    public Task A_leader_that_is_cut_off_in_one_direction_is_replaced(Direction direction) => IsolateLeader(direction);

    [Fact]
    public Task The_others_serve_after_a_crash_of_the_leader_which_catches_up_later() => Crash(_leader);

    [Fact]
    [Trait("Suite", "Long")]
    public Task A_follower_restarts_from_its_journal_and_catches_up() => Crash(Followers[0]);

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_minority_rejects_requests_until_a_quorum_is_restored()
    {
        await _cluster.PutAsync("first", "key", "old");
        await Task.WhenAll(_cluster.StopAsync("second"), _cluster.StopAsync("third"));

        await Task.WhenAll(
            AssertUnavailableAsync(_cluster.GetOnceAsync("first", "key")),
            AssertUnavailableAsync(
                _cluster["first"].Store.ExecuteAsync(Commands.Put("key", "new"), _cluster.End).AsTask()
            )
        );
        Assert.Equal("old", _cluster.Local("first", "key"));

        await _cluster.StartNewSystemAsync("second");
        await _cluster.PutAsync("first", "key", "newer");
        Assert.Equal("newer", await _cluster.GetAsync("first", "key"));
    }

    private Task IsolateLeader(Direction direction) =>
        _cluster.RunRolesAsync(async n =>
        {
            await n.RunOn(() => n.Put("key", "old"), _leader);
            await n.EnterBarrier("written");

            await n.RunOn(() => _cluster.BlackholeAsync(_leader, n.Myself, direction), Followers);
            await n.EnterBarrier("isolated");

            await n.RunOn(() => n.Put("key", "new"), Followers[0]);
            await n.EnterBarrier("replaced");

            await n.RunOn(async () => Assert.Equal("new", await n.Get("key")), Followers);
            await n.RunOn(() => AssertUnavailableAsync(_cluster.GetOnceAsync(_leader, "key")), _leader);
            await n.EnterBarrier("refused");

            await n.RunOn(() => _cluster.PassThroughAsync(_leader, n.Myself, direction), Followers);
            await n.EnterBarrier("healed");

            Assert.Equal("new", await n.Get("key"));
            await n.Put($"after/{n.Myself}", "x");
        });

    private Task Crash(string victim) =>
        _cluster.RunRolesAsync(async n =>
        {
            string[] survivors = [.. Roles.Except([victim])];
            await n.Put($"before/{n.Myself}", "1");
            await _cluster.EventuallyAsync("all members have published themselves", () =>
                _cluster[n.Myself].Store.Status.Members.All(member => member.Name.Length > 0)
            );
            await n.EnterBarrier("written");

            await n.RunOn(() => _cluster.StopAsync(victim), victim);
            await n.EnterBarrier("crashed");

            await n.RunOn(() => _cluster.FillAsync(n.Myself, "missed/", 25), survivors);
            await n.EnterBarrier("missed");

            await n.RunOn(() => _cluster.StartNewSystemAsync(victim), victim);
            foreach (var role in Roles)
            {
                Assert.Equal("1", await n.Get($"before/{role}"));
            }

            Assert.Equal("24", await n.Get("missed/24"));
            await n.RunOn(() => n.Put("after", "2"), victim);
            await n.EnterBarrier("caught-up");

            Assert.Equal("2", await n.Get("after"));
            await _cluster.EqualDigestsAsync();
        });

    private static async Task AssertUnavailableAsync(Task request)
    {
        var refusal = await Assert.ThrowsAsync<KvException>(() => request);
        Assert.True(refusal.Code is KvErrorCode.Timeout or KvErrorCode.NoLeader, refusal.Message);
    }
}
