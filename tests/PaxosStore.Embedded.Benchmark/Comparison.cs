using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using PaxosStore.Tools.Benchmarks;

namespace PaxosStore.Embedded.Benchmark;

/// <summary>Measures the systems in turn, each round with empty data, and reports the medians.</summary>
internal sealed class Comparison(string[] systems, Load[] loads, int valueBytes, TimeSpan duration, TimeSpan warmUp)
{
    private const int Members = 3;

    // The runtime optimizes a method in stages, and each stage needs new calls.
    private const int WarmUpPasses = 4;

    // Each deploy passes through this time, in which the runtime has not optimized the code yet.
    private static readonly TimeSpan ColdTime = TimeSpan.FromSeconds(20);

    private readonly List<Row> _rows = [];
    private readonly Load _coldLoad = new("put", loads.Max(load => load.Callers)) { IsCold = true };

    public async Task RunRoundAsync()
    {
        foreach (var system in systems)
        {
            await Console.Error.WriteLineAsync($"measuring {system}");
            var directory = Directory.CreateTempSubdirectory("bench-embedded-");
            int[] ports = [.. Enumerable.Range(0, Members).Select(_ => FreePorts.One())];
            List<Member> members = [];
            try
            {
                for (var i = 0; i < Members; i++)
                {
                    members.Add(new Member(system, i, ports, Path.Combine(directory.FullName, $"{i}")));
                }

                await MeasureAsync(system, members);
            }
            finally
            {
                members.ForEach(member => member.Dispose());
                directory.Delete(recursive: true);
            }
        }
    }

    public override string ToString()
    {
        var speed = CreateTable("Calls per second", "N0", row => row.CallsPerSecond)
            .Add("client ÷ dotnext", "F2", load => SpeedRatio("client", "dotnext", load))
            .Add("engine ÷ client", "F1", load => SpeedRatio("engine", "client", load));
        var cpu = CreateTable("CPU µs per call, all members", "N1", row => row.CpuMicroseconds);
        var bytes = CreateTable("Bytes allocated per call, leader", "N0", row => row.Bytes);
        return $"{speed}\n\n{cpu}\n\n{bytes}";
    }

    private static async Task<Member> FindLeaderAsync(List<Member> members)
    {
        Member? leader = null;
        await Poll.UntilAsync("a member leads", async () =>
        {
            var answers = await Task.WhenAll(members.Select(member => member.IsLeaderAsync()));
            leader = members.Where((_, index) => answers[index]).FirstOrDefault();
            return leader is not null;
        });
        return leader!;
    }

    private async Task MeasureAsync(string system, List<Member> members)
    {
        // The first load writes the keys that the readers need, and the runtime optimizes the code during the others.
        var leader = await FindLeaderAsync(members);
        await leader.RunAsync(_coldLoad, valueBytes, TimeSpan.Zero);
        await MeasureAsync(_coldLoad, ColdTime);
        foreach (var load in Enumerable.Repeat(loads, WarmUpPasses).SelectMany(pass => pass))
        {
            await leader.RunAsync(load, valueBytes, warmUp / WarmUpPasses / loads.Length);
        }

        leader = await FindLeaderAsync(members);
        foreach (var load in loads)
        {
            await MeasureAsync(load, duration);
        }

        async Task MeasureAsync(Load load, TimeSpan time)
        {
            var before = members.Sum(member => member.CpuTime.TotalMicroseconds);
            var (calls, seconds, bytes) = await leader.RunAsync(load, valueBytes, time);
            var cpu = members.Sum(member => member.CpuTime.TotalMicroseconds) - before;
            _rows.Add(new Row(system, load, calls / seconds, cpu / calls, (double)bytes / calls));
        }
    }

    private Table<Load> CreateTable(string heading, string format, Func<Row, double> figure) =>
        systems.Aggregate(new Table<Load>(heading, [_coldLoad, .. loads]), (table, system) =>
            table.Add(system, format, load => Median(system, load, figure))
        );

    private double SpeedRatio(string system, string other, Load load) =>
        Median(system, load, row => row.CallsPerSecond) / Median(other, load, row => row.CallsPerSecond);

    private double Median(string system, Load load, Func<Row, double> figure)
    {
        double[] sorted = [.. _rows.Where(row => row.System == system && row.Load == load).Select(figure).Order()];
        return sorted.Length == 0 ? double.NaN : (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
    }

    private sealed record Row(string System, Load Load, double CallsPerSecond, double CpuMicroseconds, double Bytes);
}
