using System.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Capacity;

/// <summary>
/// Tests a large state: write latency during snapshots, snapshot transfer to a new member under load, and restart time.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class BigStateTests(ITestOutputHelper output)
{
    private const int ValueBytes = 256;
    private const int Clients = 32;

    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public async Task A_large_state_is_snapshotted_transferred_and_loaded()
    {
        var keys = Profile.Choose(ci: 30_000, full: 1_000_000);
        var seconds = Profile.Choose(ci: 5, full: 60);
        await using var cluster = await TestCluster.StartAsync(
            "big-state",
            3,
            "--snapshot-count",
            $"{Profile.Choose(ci: 100, full: 2_000)}",
            "--quota-backend-bytes",
            $"{8L << 30}"
        );
        await cluster.RunAsync(async () =>
        {
            using var load = new BulkLoad(cluster, keys, ValueBytes);
            var stopwatch = Stopwatch.StartNew();
            await load.FillAsync();
            Measurements.Report(
                output,
                $"{keys} keys, {load.LiveBytes >> 20} MB: filled in {stopwatch.Elapsed.TotalSeconds:F1} s"
            );
            await TimeWritesAsync(cluster, load, TimeSpan.FromSeconds(seconds));
            await ReplaceAsync(cluster, load);
            await load.AssertNoLostWritesAsync();
            await Restarts.MeasureAsync(cluster, TimeSpan.FromSeconds(Profile.Choose(ci: 30, full: 20)), output);
            await load.AssertNoLostWritesAsync();
            foreach (var member in cluster.Members)
            {
                Measurements.Report(
                    output,
                    $"{member}: data {member.DataBytes >> 20} MB, resident {member.ResidentMegabytes:F0} MB, live "
                        + $"{load.LiveBytes >> 20} MB"
                );
            }
        });
    }

    /// <summary>
    /// Measures write latency during and between snapshots until each member has written two. A member truncates its
    /// log only up to the previous snapshot, and a new member needs a snapshot only if the log is truncated.
    /// </summary>
    private async Task TimeWritesAsync(TestCluster cluster, BulkLoad load, TimeSpan time)
    {
        using var stop = new CancellationTokenSource();
        await using var activity = new SnapshotActivity(cluster);
        var stopwatch = Stopwatch.StartNew();
        var writing = load.PutAsync(long.MaxValue, Clients, stop.Token);
        await Task.Delay(time);
        await Poll.TryUntilAsync(
            () => cluster.Target.IsEtcd || cluster.Members.All(n => CountSnapshots(n) >= 2),
            limit: TimeSpan.FromMinutes(7),
            interval: TimeSpan.FromMilliseconds(100)
        );
        await stop.CancelAsync();
        var times = await writing;
        var elapsed = stopwatch.Elapsed.TotalSeconds;
        await activity.StopAsync();
        var during = times.Where(t => activity.Covers(t.Began)).ToArray();
        var between = times.Where(t => !activity.Covers(t.Began)).ToArray();
        double with = PutTime.Percentile(during, 0.99),
            without = PutTime.Percentile(between, 0.99);
        Measurements.Report(
            output,
            $"{times.Count / elapsed:F0} puts/s for {elapsed:F0} s; snapshots written for "
                + $"{activity.Total.TotalSeconds:F1} s of them; p99 {with:F1} ms during snapshots ({during.Length} "
                + $"puts), {without:F1} ms otherwise; ratio {with / without:F2}"
        );
        Assert.True(
            cluster.Target.IsEtcd || (during.Length > 0 && cluster.Members.All(n => CountSnapshots(n) >= 2)),
            "too few snapshots were taken while writes were timed: the scenario tested nothing"
        );
        Assert.Equal(0, load.Errors);
    }

    private static int CountSnapshots(MemberProcess member) =>
        member.LogSinceStart.Split("snapshot written").Length - 1;

    /// <summary>
    /// Replaces a member. The new member starts with an empty directory and must receive all data under load.
    /// </summary>
    private async Task ReplaceAsync(TestCluster cluster, BulkLoad load)
    {
        var membership = new Membership(cluster);
        await membership.RemoveAsync(cluster.Members[0]);
        using var stop = new CancellationTokenSource();
        var writing = load.PutAsync(long.MaxValue, Clients, stop.Token);
        var stopwatch = Stopwatch.StartNew();
        var added = await membership.AddAsync();
        var taken = stopwatch.Elapsed;
        await stop.CancelAsync();
        var times = await writing;
        Measurements.Report(
            output,
            $"replaced member votes after {taken.TotalSeconds:F1} s; meanwhile "
                + $"{times.Count / taken.TotalSeconds:F0} puts/s, p99 {PutTime.Percentile(times, 0.99):F1} ms"
        );
        Assert.True(
            cluster.Target.IsEtcd
                || added.LogSinceStart.Contains("caught up from a snapshot", StringComparison.Ordinal),
            $"{added} got no snapshot\n{added.LogTail}"
        );
    }
}
