using System.Diagnostics;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Measures one node with many keys: loading them, overwriting them, and a restart after SIGKILL.</summary>
internal sealed class MillionKeysProfile(Options options) : IProfile
{
    private const int ValueBytes = 1024;
    private const string Row = "run";
    private static readonly Load Writers = new("put", 50);

    private readonly int _keys = options.Keys ?? 1_000_000;
    private readonly TimeSpan _duration = options.Duration ?? TimeSpan.FromSeconds(10);

    public Task RehearseAsync(StoreSystem system, Results results) =>
        RunAsync(system, results, keys: 10_000, TimeSpan.FromSeconds(2));

    public async Task MeasureAsync(StoreSystem system, Results results) =>
        results.Add(system, Row, await RunAsync(system, results, _keys, _duration));

    public Report CreateReport(Contestants systems, Results results)
    {
        var (reference, ours, before) = systems;
        var data = new EtcdApi(_keys, ValueBytes).DataBytes;
        var loading = new Figure("loading the keys, s", "F1", run => run.FillSeconds);
        var puts = new Figure($"puts per s of {Writers.Clients} clients", "N0", run => run.Puts.PerSecond);
        var restart = new Figure("restart after `kill -9`, s", "F2", run => run.RestartSeconds);
        Figure[] figures =
        [
            loading,
            puts,
            new("p99 of those puts, ms", "F1", run => run.Puts.P99),
            new("p99.9 of those puts, ms", "F1", run => run.Puts.P999),
            new("CPU per put, µs", "N0", run => run.Puts.CpuMicroseconds),
            new("resident memory after the puts, MB", "N0", run => run.Puts.ResidentBytes / 1e6),
            new("resident memory after the puts ÷ live data", "F2", run => run.Puts.ResidentBytes / data),
            restart,
            new("resident memory after the restart, MB", "N0", run => run.Restarted.ResidentBytes / 1e6),
            new("resident memory after the restart ÷ live data", "F2", run => run.Restarted.ResidentBytes / data),
            new("private memory after the restart, MB", "N0", run => run.Restarted.PrivateBytes / 1e6),
        ];

        double Median(StoreSystem system, Figure figure) => results.Median(system, Row, figure.Select);
        double Ratio(StoreSystem system, Figure figure) => Median(system, figure) / Median(reference, figure);
        var table = new Table<Figure>("figure", figures)
            .Add(reference.Title, figure => figure.Format, figure => Median(reference, figure))
            .Add("PaxosStore", figure => figure.Format, figure => Median(ours, figure))
            .Add("ratio", "F2", figure => Ratio(ours, figure));
        if (before is not null)
        {
            table
                .Add("before", figure => figure.Format, figure => Median(before, figure))
                .Add("ratio before", "F2", figure => Ratio(before, figure));
        }

        var worst = figures.MaxBy(figure => figure == puts ? 1 / Ratio(ours, figure) : Ratio(ours, figure))!;
        return new Report(
            $"One node with {_keys:N0} keys of 1 KB ({data / 1e6:N0} MB of live data), loaded in transactions of 100 "
                + $"puts. The clients then overwrite random keys for {_duration.TotalSeconds} s. The restart ends with "
                + "the first linearizable read. Private memory is resident memory without mapped files. Ratios are "
                + $"PaxosStore's figure divided by {reference.Name}'s.",
            table.ToString(),
            $"The worst row is \"{worst}\" ({Ratio(ours, worst):F2}).",
            new Chart(
                $"Speed relative to {reference.Title}, {_keys:N0} keys of 1 KB",
                [
                    ("loading the keys", 1 / Ratio(ours, loading)),
                    ($"{Writers}", Ratio(ours, puts)),
                    ("restart after kill -9", 1 / Ratio(ours, restart)),
                ]
            )
        );
    }

    private static async Task<Run> RunAsync(StoreSystem system, Results results, int keys, TimeSpan duration)
    {
        var api = new EtcdApi(keys, ValueBytes);
        using var cluster = new BenchmarkCluster(system, api, size: 1);
        await cluster.StartAsync();
        var port = (await cluster.FindPortsAsync())[0];

        var stopwatch = Stopwatch.StartNew();
        await api.FillAsync(port);
        var fill = stopwatch.Elapsed;

        var generator = new LoadGenerator(cluster, api, error => results.AddError($"{system.Name}, {error}"));
        var puts = await generator.RunAsync(Writers, duration);

        cluster.Kill();
        stopwatch.Restart();
        await cluster.StartAsync();
        var run = new Run(fill.TotalSeconds, puts, stopwatch.Elapsed.TotalSeconds, await cluster.ReadUsageAsync());
        await api.VerifyKeysAsync(port);
        return run;
    }

    private sealed record Run(double FillSeconds, Sample Puts, double RestartSeconds, Usage Restarted)
    {
        public override string ToString() =>
            $"loading {FillSeconds:F1} s; {Puts}  p99.9 {Puts.P999:F1} ms; "
            + $"restart {RestartSeconds:F2} s, {Restarted.ResidentBytes / 1e6:N0} MB";
    }

    private sealed record Figure(string Name, string Format, Func<Run, double> Select)
    {
        public override string ToString() => Name;
    }
}
