using System.Diagnostics;
using System.Globalization;
using PaxosStore.Cluster.Tests.Patroni;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>
/// Measures three members under three Patroni nodes, beside the same on etcd. Both run at once, so that other load on
/// the machine affects them alike.
/// </summary>
internal static class PatroniBenchmark
{
    private static readonly TimeSpan RoundTime = TimeSpan.FromSeconds(20);

    /// <summary>Prints the report.</summary>
    /// <param name="rounds">The number of measurements.</param>
    public static async Task<int> RunAsync(int rounds)
    {
        PatroniCluster.RequirePrograms();
        await Console.Error.WriteLineAsync("starting both stores and their Patroni nodes");
        await using var etcd = await TestCluster.StartAsync(new ClusterPlan("etcd", 3) { Target = Target.Etcd });
        await using var ours = await TestCluster.StartAsync(new ClusterPlan("ours", 3) { Target = Target.PaxosStore });
        await using var onEtcd = CreatePatroni(etcd);
        await using var onOurs = CreatePatroni(ours);
        await Task.WhenAll(onEtcd.StartAsync(), onOurs.StartAsync());

        List<Cost[]> costs = [];
        for (var round = 1; round <= rounds; round++)
        {
            await Console.Error.WriteLineAsync($"round {round}");
            costs.Add(await Task.WhenAll(MeasureAsync(etcd), MeasureAsync(ours)));
        }

        // A store that has lost its Patroni would look cheap.
        await Task.WhenAll(onEtcd.WaitHealthyAsync(RoundTime), onOurs.WaitHealthyAsync(RoundTime));
        Row[] rows = [new("CPU, % of a core", cost => cost.CpuShare * 100), new("written KB per s", cost => cost.Kb)];
        var table = new Table<Row>("under three Patroni nodes", rows)
            .Add("etcd", "F1", row => Median(row, system: 0))
            .Add("PaxosStore", "F1", row => Median(row, system: 1))
            .Add("ratio", "F2", row => Median(row, system: 1) / Median(row, system: 0));
        Console.WriteLine(
            $"Sums of three members, and medians of {rounds} times {RoundTime.TotalSeconds} s.\n\n{table}"
        );
        return 0;

        double Median(Row row, int system) =>
            costs.Select(both => row.Figure(both[system])).Order().ElementAt(rounds / 2);
    }

    private static PatroniCluster CreatePatroni(TestCluster store)
    {
        var hosts = string.Join(',', store.Members.Select(member => $"127.0.0.1:{member.Ports.Client}"));
        return new PatroniCluster(store, "etcd3", (_, _) => [$"hosts: {hosts}"]);
    }

    private static async Task<Cost> MeasureAsync(TestCluster store)
    {
        var (clock, cpu, written) = (Stopwatch.StartNew(), ReadCpu(), ReadWritten());
        await Task.Delay(RoundTime);
        var seconds = clock.Elapsed.TotalSeconds;
        return new Cost((ReadCpu() - cpu) / seconds, (ReadWritten() - written) / seconds / 1000);

        double ReadCpu() => store.Members.Sum(member => CpuClock.Of(member.Pid));

        long ReadWritten() =>
            store
                .Members.SelectMany(member => File.ReadLines($"/proc/{member.Pid}/io"))
                .Where(line => line.StartsWith("write_bytes:", StringComparison.Ordinal))
                .Sum(line => long.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture));
    }

    private sealed record Cost(double CpuShare, double Kb);

    private sealed record Row(string Title, Func<Cost, double> Figure)
    {
        public override string ToString() => Title;
    }
}
