using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Capacity;

/// <summary>
/// Measures the CPU per write of three voters, with watchers on the voters and on two read replicas.
/// The full profile has 10,000 watchers.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class ReplicaScaleTests(ITestOutputHelper output)
{
    private const int Streams = 100;
    private const int Keys = 100;
    private static readonly int Percent = Profile.Choose(ci: 2, full: 100);
    private static readonly int Watchers = 100 * Percent;
    private static readonly int Writes = 100 * Math.Clamp(Percent / 10, 1, 10) / Keys * Keys;
    private static readonly TimeSpan WriteInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    [SkippableFact]
    public async Task Replicas_serve_the_watchers_and_their_loss_fails_no_write()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd has no read replicas");

        // The long election timeout keeps one leader for all measurements on a busy machine.
        await using var cluster = await TestCluster.StartAsync("scale-replicas", 3, "--election-timeout=3000");
        await cluster.RunAsync(async () =>
        {
            var membership = new Membership(cluster);
            MemberProcess[] replicas = [await membership.AddReplicaAsync(), await membership.AddReplicaAsync()];

            // The replicas go first, so that code which the runtime optimizes later does not favor them.
            await WithWatchersAsync(replicas, async watchers =>
            {
                await WriteAsync(cluster, watchers);
                Report($"{Watchers} watchers on two replicas", await WriteAsync(cluster, watchers, replicas));
                var kill = () => Array.ForEach(replicas, replica => replica.Kill());
                Report("both replicas are killed", await WriteAsync(cluster, [], duringWrites: kill));
            });

            foreach (var replica in replicas)
            {
                await membership.RemoveAsync(replica);
            }

            await WithWatchersAsync([.. cluster.Members], async watchers =>
            {
                await WriteAsync(cluster, watchers);
                Report($"{Watchers} watchers on the voters", await WriteAsync(cluster, watchers));
            });
            Report("no watchers, no replicas", await WriteAsync(cluster, []));
        });
    }

    /// <summary>
    /// Spreads the watchers evenly over the members and the keys. The watchers of one key use different streams, as
    /// separate clients would.
    /// </summary>
    private static async Task WithWatchersAsync(MemberProcess[] members, Func<ManyWatchers[], Task> scenario)
    {
        var watchers = await Task.WhenAll(
            members.Select(
                (member, index) =>
                {
                    var first = Watchers * index / members.Length;
                    var end = Watchers * (index + 1) / members.Length;
                    return ManyWatchers.OpenAsync(member, end - first, i => Key(first + i + (i / Streams)));
                }
            )
        );
        try
        {
            await scenario(watchers);
        }
        finally
        {
            Array.ForEach(watchers, watcher => watcher.Dispose());
        }
    }

    /// <summary>Writes to the leader at a fixed rate, and waits until the watchers have all events.</summary>
    private static async Task<Figures> WriteAsync(
        TestCluster cluster,
        ManyWatchers[] watchers,
        MemberProcess[]? replicas = null,
        Action? duringWrites = null
    )
    {
        var leader = await cluster.LeaderAsync(Timeout);
        MemberProcess[][] groups =
        [
            [cluster.Members[leader]],
            [.. cluster.Members],
            replicas ?? [],
        ];
        double[] ReadCpu() => [.. groups.Select(members => members.Sum(member => member.CpuTime.TotalMilliseconds))];
        long CountEvents() => watchers.Sum(watcher => watcher.Events);

        var expectedEvents = watchers.Length == 0 ? 0 : CountEvents() + ((long)Writes * Watchers / Keys);
        var cpuBefore = ReadCpu();
        var clock = Stopwatch.StartNew();
        var writes = new List<Task<TimeSpan?>>();
        var disturbance = Task.CompletedTask;
        using var timer = new PeriodicTimer(WriteInterval);
        while (writes.Count < Writes && await timer.WaitForNextTickAsync())
        {
            writes.Add(PutAsync(cluster.Clients[leader], Key(writes.Count), clock));
            if (duringWrites is not null && writes.Count == Writes / 4)
            {
                disturbance = Task.Run(duringWrites);
            }
        }

        await disturbance;
        var answers = (await Task.WhenAll(writes)).OfType<TimeSpan>().Order().ToArray();
        if (answers.Length == Writes)
        {
            await Poll.UntilAsync("all events have arrived", () => CountEvents() >= expectedEvents);
            Assert.Equal(expectedEvents, CountEvents());
        }

        var cpu = ReadCpu().Zip(cpuBefore, (after, before) => (after - before) / Writes).ToArray();
        var gap = answers.Skip(1).Zip(answers, (next, previous) => next - previous).DefaultIfEmpty().Max();
        return new Figures(cpu[0], cpu[1], cpu[2], Writes - answers.Length, gap);
    }

    /// <summary>Returns the time of the acknowledgment, or null if the write failed.</summary>
    private static async Task<TimeSpan?> PutAsync(MemberClient client, ByteString key, Stopwatch clock)
    {
        try
        {
            var request = new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[100]) };
            await client.Kv.PutAsync(request, deadline: MemberClient.Within(Timeout));
            return clock.Elapsed;
        }
        catch (RpcException e)
        {
            Console.WriteLine($"a write failed: {e.Status}");
            return null;
        }
    }

    private static ByteString Key(int i) => ByteString.CopyFromUtf8($"scale/{i % Keys}");

    private void Report(string load, Figures figures)
    {
        var replicas = figures.ReplicasMs > 0 ? $"{figures.ReplicasMs:F1} ms" : "";
        Measurements.Report(
            output,
            $"replicas | {load} | {figures.LeaderMs:F1} ms | {figures.VotersMs:F1} ms | {replicas} | "
                + $"{figures.Failed} of {Writes} | {figures.LongestGap.TotalMilliseconds:F0} ms |"
        );
        Assert.Equal(0, figures.Failed);
    }

    private sealed record Figures(double LeaderMs, double VotersMs, double ReplicasMs, int Failed, TimeSpan LongestGap);
}
