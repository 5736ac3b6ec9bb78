using PaxosStore.Kv.Keys;
using Xunit.Abstractions;

namespace PaxosStore.MultiNode.Tests;

/// <summary>The members take a snapshot every few dozen writes, so each restarts from a truncated log.</summary>
public sealed class RollingRestartSpec(ITestOutputHelper output) : StoreSpec(output, "snapshot-count = 40")
{
    private const int Writes = 20;

    [Fact]
    [Trait("Suite", "Long")]
    public Task Each_member_restarts_in_turn_while_the_others_write_and_no_write_is_lost() =>
        RunAsync(async () =>
        {
            await RunOnAsync(TruncateLogsAsync, First);
            await EnterBarrierAsync("snapshots taken");

            foreach (var role in Roles)
            {
                var others = Roles.Except([role]).ToArray();
                await RunOnAsync(() => TestConductor.ShutdownAsync(role), role);
                await RunOnAsync(() => WriteAsync($"while-{role}-stops"), others);
                await EnterBarrierAsync($"{role} stopped");

                await RunOnAsync(() => WriteAsync($"without-{role}"), others[0]);
                await EnterBarrierAsync($"{role} is behind");

                await RunOnAsync(StartAgainAsync, role);
                await EnterBarrierAsync($"{role} is back");
            }

            await ExpectAllWritesAsync();
            await RunOnAsync(ExpectEqualStatesAsync, First);
        });

    private async Task TruncateLogsAsync()
    {
        var count = await Cluster.FillUntilTruncatedAsync(Myself.Name);
        Log($"writes {count} keys, until every member has a snapshot and has truncated its log");
    }

    private async Task WriteAsync(string phase)
    {
        await Cluster.FillAsync(Myself.Name, $"round/{phase}/{Myself}/", Writes);
        Log($"writes {Writes} keys");
    }

    private async Task ExpectAllWritesAsync()
    {
        // In each round, two members write during the stop and one after it.
        var expected = Roles.Count * 3 * Writes;
        await Cluster.GetAsync(Myself.Name, "k0");
        Assert.Equal(expected, Member.Store.View.Range(new RangeOp(Commands.Prefix("round/"))).Count);
        Assert.Contains(Cluster.LogOf(Myself.Name), line =>
            line.StartsWith("snapshot loaded", StringComparison.Ordinal)
        );
        Log($"has all {expected} keys that were written during the restarts");
    }
}
