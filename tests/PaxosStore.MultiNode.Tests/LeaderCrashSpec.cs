using Xunit.Abstractions;

namespace PaxosStore.MultiNode.Tests;

public sealed class LeaderCrashSpec(ITestOutputHelper output) : StoreSpec(output)
{
    [Fact]
    public Task The_others_serve_after_a_crash_of_the_leader_which_catches_up_later() =>
        RunAsync(async () =>
        {
            await RunOnAsync(BecomeLeaderAsync, First);
            await RunOnAsync(() => PutAsync("color", "red"), First);
            await EnterBarrierAsync("written");

            await RunOnAsync(() => TestConductor.CrashAsync(First), Second);
            await EnterBarrierAsync("leader crashed");

            await RunOnAsync(() => ExpectValueAsync("color", "red"), Second, Third);
            await RunOnAsync(() => PutAsync("size", "large"), Third);
            await EnterBarrierAsync("the majority serves");

            await RunOnAsync(StartAgainAsync, First);
            await RunOnAsync(() => ExpectValueAsync("size", "large"), First);
            await RunOnAsync(() => PutAsync("color", "green"), First);
            await EnterBarrierAsync("caught up");

            await ExpectValueAsync("color", "green");
            await RunOnAsync(ExpectEqualStatesAsync, First);
        });
}
