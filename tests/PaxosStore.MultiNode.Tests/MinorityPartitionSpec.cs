using Xunit.Abstractions;
using Direction = Akka.Remote.Transport.ThrottleTransportAdapter.Direction;

namespace PaxosStore.MultiNode.Tests;

public sealed class MinorityPartitionSpec(ITestOutputHelper output) : StoreSpec(output, ("request-timeout", "2s"))
{
    [Fact]
    public Task An_isolated_leader_serves_no_stale_reads_and_catches_up_later() => IsolateLeaderAsync(Direction.Both);

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(Direction.Send)]
    [InlineData(Direction.Receive)]
    public Task A_leader_that_is_cut_off_in_one_direction_is_replaced(Direction direction) =>
        IsolateLeaderAsync(direction);

    private Task IsolateLeaderAsync(Direction direction) =>
        RunAsync(async () =>
        {
            await RunOnAsync(BecomeLeaderAsync, First);
            await RunOnAsync(() => PutAsync("color", "red"), First);
            await EnterBarrierAsync("written");

            await RunOnAsync(() => TestConductor.BlackholeAsync(First, Myself, direction), Second, Third);
            await EnterBarrierAsync("leader isolated");

            await RunOnAsync(() => PutAsync("color", "green"), Second);
            await EnterBarrierAsync("the majority has a new leader");

            await RunOnAsync(() => ExpectValueAsync("color", "green"), Second, Third);
            await RunOnAsync(() => ExpectUnavailableAsync("color"), First);
            await EnterBarrierAsync("no stale read");

            await RunOnAsync(() => TestConductor.PassThroughAsync(First, Myself, direction), Second, Third);
            await EnterBarrierAsync("healed");

            await RunOnAsync(() => ExpectValueAsync("color", "green"), First);
            await PutAsync($"seen-by/{Myself}", "yes");
        });
}
