using Direction = Akka.Remote.Transport.ThrottleTransportAdapter.Direction;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>Akka's throttler runs on timers, so its link is slower in a busy process. This test runs alone.</summary>
[CollectionDefinition(nameof(SlowLinkScenario), DisableParallelization = true)]
[Collection(nameof(SlowLinkScenario))]
[Trait("Suite", "Long")]
public sealed class SlowLinkScenario
{
    private static readonly string[] Roles = ["first", "second", "third"];

    [Fact]
    public async Task A_slow_link_loses_no_writes()
    {
        // With a short timeout, the retries of the clients would keep the link full.
        await using var cluster = await InProcessCluster.ConductAsync("request-timeout = 30s", Roles);
        var leader = await cluster.LeaderAsync();
        await cluster.ThrottleAsync(leader, Roles.First(role => role != leader), Direction.Both, 100_000);
        var value = new string('x', 2_000);

        await cluster.RunRolesAsync(async n =>
        {
            await Task.WhenAll(Enumerable.Range(0, 20).Select(i => n.Put($"{n.Myself}/{i}", value + i)));
            await n.EnterBarrier("written");
            for (var i = 0; i < 20; i++)
            {
                foreach (var role in Roles)
                {
                    Assert.Equal(value + i, await n.Get($"{role}/{i}"));
                }
            }
        });
    }
}
