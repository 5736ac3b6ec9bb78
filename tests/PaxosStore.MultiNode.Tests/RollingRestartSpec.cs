using PaxosStore.AkkaNet.Messages;
using PaxosStore.Client;
using Xunit.Abstractions;

namespace PaxosStore.MultiNode.Tests;

/// <summary>The members take a snapshot every few dozen writes, so each restarts from a truncated log.</summary>
public sealed class RollingRestartSpec(ITestOutputHelper output) : StoreSpec(output, ("snapshot-count", "40"))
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
        await AwaitStoreAsync();

        // A member deletes only whole files of its journal, which hold 8 MiB.
        var value = new string('x', 64 << 10);
        await AwaitConditionAsync("every member has a snapshot, and has truncated its log", async () =>
        {
            for (var i = 0; i < Writes; i++)
            {
                await RequestAsync(new Put("filler", value));
            }

            return Roles.All(role => InProcessCluster.IsTruncated(DirectoryOf(NodeOf(role)), Journals));
        });
    }

    private async Task WriteAsync(string phase)
    {
        for (var i = 0; i < Writes; i++)
        {
            await RequestAsync(new Put($"round/{phase}/{Myself}/{i}", $"{i}"));
        }

        Log($"writes {Writes} keys");
    }

    private async Task ExpectAllWritesAsync()
    {
        // In each round, two members write during the stop and one after it.
        var expected = Roles.Count * 3 * Writes;
        var list = await RequestAsync(new ListEntries(KeyRange.Prefix("round/"), Limit: 2 * expected));
        Assert.Equal(expected, list.Entries.Count);
        Assert.True(HasLogged(Myself, "snapshot loaded"));
        Log($"has all {expected} keys that were written during the restarts");
    }
}
