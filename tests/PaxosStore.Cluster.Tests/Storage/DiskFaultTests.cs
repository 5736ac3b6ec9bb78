using PaxosStore.Testing.History;
using PaxosStore.Testing.Judges;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Storage;

/// <summary>
/// A node stops at the first failed write or flush, and has everything that it acknowledged when it starts again.
/// </summary>
[Collection(ProcessCollection.Name)]
[Trait("Suite", "Long")]
public class DiskFaultTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    [SkippableTheory]
    [InlineData("fsync,fdatasync", "EIO")]
    [InlineData("pwrite64,write,pwritev", "ENOSPC")]
    public async Task A_leader_whose_disk_fails_stops_and_nothing_is_lost(string calls, string error)
    {
        Programs.Require("strace");
        var recorder = new HistoryRecorder();
        await using var cluster = await TestCluster.StartAsync("disk-fault");
        await cluster.RunAsync(async () =>
        {
            await using (var load = new LoadGenerator(cluster, recorder, seed: 4))
            {
                await load.WaitAcknowledgedAsync(200, Limit);
                var leader = cluster.Nodes[await cluster.LeaderAsync(Limit)];
                using (var strace = Strace.Inject(leader, $"{calls}:error={error}", leader.LogFile + ".strace"))
                {
                    var exit = leader.WaitExitAsync(Limit);
                    var said = strace.StandardError.ReadToEndAsync();
                    await Task.WhenAny(exit, said);
                    var refused = said.IsCompleted && (await said).Contains("attach", StringComparison.Ordinal);
                    Skip.IfNot(Programs.Found(!refused, "the right to attach strace"), "strace may not attach here");
                    Assert.NotEqual(0, await exit);
                    await strace.WaitForExitAsync();
                }

                await load.WaitAcknowledgedAsync(200, Limit);
                await cluster.StartAllAsync();
                await load.WaitAcknowledgedAsync(200, Limit);
            }

            Court.Judge(recorder, await cluster.DumpAsync(), atLeast: 600);
        });
    }
}
