namespace PaxosStore.Tools.Benchmarks;

/// <summary>Runs each workload alternately against PaxosStore and a reference system, and prints the ratios.</summary>
internal sealed class BenchCommand(Options options)
{
    private readonly Dictionary<(LoadShape Load, string System), List<Sample>> _samples = [];

    public static async Task<int> RunAsync(string[] args)
    {
        var options = Options.Parse(args);
        if (options.Help)
        {
            Console.WriteLine(Options.Usage);
            return 0;
        }

        return await new BenchCommand(options).CompareAsync();
    }

    private async Task<int> CompareAsync()
    {
        BenchmarkCluster[] pair =
        [
            options.ZooKeeper ? new ZooKeeperCluster() : new EtcdCluster(),
            new ScriptedPaxosStoreCluster(options.Up, options.Down),
        ];
        try
        {
            for (var round = 0; round < options.Rounds; round++)
            {
                foreach (var system in round % 2 == 0 ? pair : pair.Reverse())
                {
                    await MeasureAsync(system, round);
                }
            }
        }
        catch (InvalidOperationException e)
        {
            await Console.Error.WriteLineAsync($"bench: {e.Message}");
            return 1;
        }

        Console.WriteLine(
            $"{"load", -18}{"theirs/s", 10}{"ours/s", 10}{"ratio", 8}{"p50 ratio", 11}{"p99 ratio", 11}"
                + $"{"rss ratio", 11}{"errors", 8}"
        );
        foreach (var load in options.Loads)
        {
            double Ratio(Func<Sample, double> figure) => Median(load, pair[1], figure) / Median(load, pair[0], figure);
            double theirs = Median(load, pair[0], s => s.PerSecond),
                ours = Median(load, pair[1], s => s.PerSecond);
            Console.WriteLine(
                $"{load, -18}{theirs, 10:F0}{ours, 10:F0}{ours / theirs, 8:F2}"
                    + $"{Ratio(s => s.P50), 11:F2}{Ratio(s => s.P99), 11:F2}"
                    + $"{Ratio(s => s.Megabytes), 11:F2}{Median(load, pair[1], s => s.Errors), 8:F0}"
            );
        }

        return 0;
    }

    private async Task MeasureAsync(BenchmarkCluster system, int round)
    {
        BenchmarkCluster.RequirePorts();
        try
        {
            await system.UpAsync();
            foreach (var shape in options.ZooKeeper ? options.Loads : [])
            {
                await RunAsync(shape, seconds: 0.5, system);
            }

            foreach (var shape in options.Loads)
            {
                var sample = await RunAsync(shape, options.Seconds, system);
                if (!_samples.TryGetValue((shape, system.Name), out var list))
                {
                    _samples[(shape, system.Name)] = list = [];
                }

                list.Add(sample);
                var line =
                    $"round {round} {system.Name, -10} {shape, -18} {sample.PerSecond, 9:F0}/s p50 "
                    + $"{sample.P50, 8:F2} ms p99 {sample.P99, 8:F2} ms errors {sample.Errors}";
                await Console.Error.WriteLineAsync($"{line} rss {sample.Megabytes:F0} MB");
            }
        }
        finally
        {
            await system.DownAsync();
        }
    }

    private async Task<Sample> RunAsync(LoadShape shape, double seconds, BenchmarkCluster system)
    {
        if (options.ZooKeeper)
        {
            return await ZooKeeperLoad.RunAsync(shape, TimeSpan.FromSeconds(seconds), system);
        }

        using var load = new Load(shape);
        return await load.RunAsync(TimeSpan.FromSeconds(seconds), system);
    }

    private double Median(LoadShape load, BenchmarkCluster system, Func<Sample, double> figure)
    {
        var sorted = _samples[(load, system.Name)].Select(figure).Order().ToArray();
        return sorted.Length % 2 == 1
            ? sorted[sorted.Length / 2]
            : (sorted[sorted.Length / 2 - 1] + sorted[sorted.Length / 2]) / 2;
    }
}
