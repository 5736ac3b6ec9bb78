using System.Collections.Concurrent;
using PaxosStore.Testing;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Storage;

/// <summary>
/// Verifies that a member loses no acknowledged write when it is killed at any write or flush. Frequent snapshots
/// ensure that the kills also interrupt snapshots and log truncation.
/// </summary>
[Trait("Suite", "Long")]
public class KillSweepTests(ITestOutputHelper output)
{
    private const int Parallelism = 2;
    private static readonly int[] DefaultCalls = [1, 2, 4, 7, 23, 71, 140, 290];
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(3);

    [SkippableFact]
    public async Task A_member_killed_at_its_nth_durable_call_loses_nothing()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd makes its system calls without the C library");
        using var kill = await KillAtCall.PrepareAsync();
        var calls = Profile.Choose(ci: DefaultCalls.AsEnumerable(), full: Enumerable.Range(1, 300));
        var acknowledged = new ConcurrentDictionary<int, int>();
        var options = new ParallelOptions { MaxDegreeOfParallelism = Parallelism };
        await Parallel.ForEachAsync(calls, options, async (call, _) =>
            acknowledged[call] = await KillAndRestartAsync(kill, call)
        );
        Measurements.Report(
            output,
            $"killed at each of {acknowledged.Count} durable calls up to number {acknowledged.Keys.Max()}; "
                + $"{acknowledged.Values.Sum()} acknowledged writes, none lost"
        );
        Assert.True(
            acknowledged[acknowledged.Keys.Max()] > 0,
            "no write was acknowledged before the last kill: the sweep tested nothing"
        );
    }

    private static async Task<int> KillAndRestartAsync(KillAtCall kill, int call)
    {
        var recorder = new HistoryRecorder();
        await using var cluster = TestCluster.Prepare(
            new ClusterPlan($"kill-{call}", 1, "--snapshot-count", "20") { Wrapper = _ => kill.Wrapper(call) }
        );
        await cluster.RunAsync(async () =>
        {
            var member = cluster.Members[0];
            member.Start();
            var end = member.WaitExitAsync(Timeout);
            var writers = Enumerable
                .Range(0, 2)
                .Select(i => WriteUntilAsync(end, cluster.Clients[0], recorder, $"kill/{i}"))
                .ToArray();
            Assert.Equal(128 + Signals.Kill, await end);
            await Task.WhenAll(writers);

            member.Wrapper = [];
            await cluster.StartAllAsync();
            HistoryAssert.IsConsistent(recorder, await cluster.DumpAsync(), minAcknowledged: 0);
        });
        return recorder.Acknowledged;
    }

    private static async Task WriteUntilAsync(Task<int> end, MemberClient member, HistoryRecorder recorder, string key)
    {
        var client = new RecordingClient(recorder);
        string? last = null;
        while (!end.IsCompleted)
        {
            var done = last is null
                ? await client.PutAsync(member, key, WriteTimeout)
                : await client.CompareAndSetAsync(member, key, last, WriteTimeout);
            last = done is { Outcome: Outcome.Ok, Kind: OperationKind.Put } or { Outcome: Outcome.Ok, Succeeded: true }
                ? done.Value
                : null;
            if (done.Outcome != Outcome.Ok)
            {
                await Task.WhenAny(end, Task.Delay(20));
            }
        }
    }
}
