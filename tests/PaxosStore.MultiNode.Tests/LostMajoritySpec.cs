using Xunit.Abstractions;

namespace PaxosStore.MultiNode.Tests;

public sealed class LostMajoritySpec(ITestOutputHelper output) : StoreSpec(output, ("request-timeout", "2s"))
{
    [Fact]
    [Trait("Suite", "Long")]
    public Task A_minority_rejects_requests_until_a_quorum_is_restored() =>
        RunAsync(async () =>
        {
            await AwaitStoreAsync();
            await RunOnAsync(() => PutAsync("color", "red"), First);
            await EnterBarrierAsync("written");

            await RunOnAsync(() => TestConductor.CrashAsync(Myself), Second, Third);
            await EnterBarrierAsync("majority crashed");

            await RunOnAsync(() => ExpectUnavailableAsync("color"), First);
            await RunOnAsync(ExpectStaleReadAsync, First);
            await EnterBarrierAsync("refused");

            await RunOnAsync(StartAgainAsync, Second);
            await EnterBarrierAsync("quorum restored");

            await RunOnAsync(() => PutAsync("color", "green"), First);
            await RunOnAsync(() => ExpectValueAsync("color", "green"), First);
        });

    private Task ExpectStaleReadAsync()
    {
        Assert.Equal("red", ReadLocally("color"));
        Assert.Null(ReadLocally("without-quorum"));
        Log("still answers a serializable read with color = red");
        return Task.CompletedTask;
    }
}
