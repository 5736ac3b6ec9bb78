using System.Diagnostics;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Measures puts and a restart after SIGKILL on one member, and again with ten times the keys.</summary>
internal sealed class GrowthProfile : IProfile
{
    private const int KeyBytes = 40;
    private const int ValueBytes = 300;
    private const int Factor = 10;
    private static readonly Load Writers = new("put", 100);
    private static readonly TimeSpan MaxSettling = TimeSpan.FromMinutes(1);

    private readonly int[] _sizes;
    private readonly TimeSpan _duration;
    private readonly Security? _security;

    public GrowthProfile(Options options)
    {
        var keys = options.Keys ?? 1_000_000;
        _sizes = keys >= Factor ? [keys / Factor, keys] : throw new FormatException($"--keys needs at least {Factor}");
        _security = options.Security;
        _duration = options.Duration ?? TimeSpan.FromSeconds(10);
    }

    public Task RehearseAsync(StoreSystem system, Results results) =>
        RunAsync(system, results, [10_000], TimeSpan.FromSeconds(2), (_, _) => { });

    public Task MeasureAsync(StoreSystem system, Results results) =>
        RunAsync(system, results, _sizes, _duration, (keys, run) => results.Add(system, Row(keys), run));

    public Report CreateReport(Contestants systems, Results results)
    {
        var (reference, ours, before) = systems;
        var cpu = new Figure("CPU per put, µs", "N0", run => run.Puts.CpuMicroseconds);
        var restart = new Figure("restart after `kill -9`, s", "F2", run => run.RestartSeconds);
        var puts = new Figure(
            $"puts per s of {Writers.Clients} clients",
            "N0",
            run => run.Puts.PerSecond,
            MoreIsBetter: true
        );
        Figure[] figures =
        [
            cpu,
            restart,
            new("keys loaded per s", "N0", run => run.LoadedPerSecond, MoreIsBetter: true),
            puts,
            new("longest pause while loading, ms", "N0", run => run.LoadingPause),
            new("longest pause of those puts, ms", "N0", run => run.Puts.LongestPause),
            new("p99 of those puts, ms", "F1", run => run.Puts.P99),
            new("resident memory after the puts, MB", "N0", run => run.Puts.ResidentBytes / 1e6),
            new("private memory after the restart, MB", "N0", run => run.Restarted.PrivateBytes / 1e6),
        ];

        double Median(StoreSystem system, int keys, Figure figure) => results.Median(system, Row(keys), figure.Select);
        double Ratio(StoreSystem system, int keys, Figure figure) =>
            Median(system, keys, figure) / Median(reference, keys, figure);
        double Lead(int keys, Figure figure) =>
            figure.MoreIsBetter ? Ratio(ours, keys, figure) : 1 / Ratio(ours, keys, figure);

        var table = new Table<Figure>("figure", figures);
        foreach (var keys in _sizes)
        {
            table
                .Add($"{reference.Name}, {Row(keys)}", f => f.Format, f => Median(reference, keys, f))
                .Add($"PaxosStore, {Row(keys)}", f => f.Format, f => Median(ours, keys, f))
                .Add("ratio", "F2", f => Ratio(ours, keys, f));
            if (before is not null)
            {
                table.Add("ratio before", "F2", f => Ratio(before, keys, f));
            }
        }

        string Worst(int keys)
        {
            var worst = figures.MinBy(figure => Lead(keys, figure))!;
            return $"With {Row(keys)}, the worst row is \"{worst}\" ({Ratio(ours, keys, worst):F2}).";
        }

        return new Report(
            $"One member grows to {_sizes[0]:N0} and then to {_sizes[^1]:N0} keys of {KeyBytes} bytes with values of "
                + $"{ValueBytes}, in transactions of 100 puts. At each size it is compacted, and the clients overwrite "
                + $"random keys for {_duration.TotalSeconds} s. After a quiet minute, or a shorter time with fewer "
                + "than ten million keys, the member restarts. The restart ends with the first linearizable read. A "
                + "pause is a time in which no client gets a reply. Private memory is resident memory without mapped "
                + $"files. Ratios are PaxosStore's figure divided by {reference.Name}'s.",
            table.ToString(),
            string.Join(' ', _sizes.Select(Worst)),
            new Chart(
                $"Speed relative to {reference.Title}, values of {ValueBytes} bytes",
                [
                    .. _sizes.Select(keys => ($"{Writers}, {Row(keys)}", Lead(keys, puts))),
                    .. _sizes.Select(keys => ($"restart, {Row(keys)}", Lead(keys, restart))),
                ]
            )
        );
    }

    private static string Row(int keys) => $"{keys:N0} keys";

    private async Task RunAsync(
        StoreSystem system,
        Results results,
        int[] sizes,
        TimeSpan duration,
        Action<int, Run> record
    )
    {
        using var cluster = new BenchmarkCluster(system, new EtcdApi(_security), size: 1);
        await cluster.StartAsync();
        var port = (await cluster.FindPortsAsync())[0];
        var present = 0;
        foreach (var keys in sizes)
        {
            var api = new EtcdApi(_security, keys, ValueBytes) { KeyBytes = KeyBytes };
            var stopwatch = Stopwatch.StartNew();
            var loadingPause = await api.FillAsync(port, first: present);
            var loadedPerSecond = (keys - present) / stopwatch.Elapsed.TotalSeconds;
            present = keys;

            await api.CompactAsync(port);

            // The work that loading leaves behind must not count as CPU time of the puts.
            await cluster.WaitUntilQuietAsync(MaxSettling);
            var meter = new LoadMeter(cluster, api, e => results.AddError($"{system.Name}, {Row(keys)}, {e}"));
            var puts = await meter.RunAsync(Writers, duration);

            await Task.Delay(TimeSpan.FromMinutes(Math.Min(1, keys / 1e7)));
            cluster.KillAndLaunch(port);
            stopwatch.Restart();
            await cluster.WaitUntilServingAsync();
            var run = new Run(loadedPerSecond, loadingPause, puts, stopwatch.Elapsed.TotalSeconds, cluster.ReadUsage());
            await api.VerifyKeysAsync(port);
            record(keys, run);
        }
    }

    private sealed record Run(
        double LoadedPerSecond,
        double LoadingPause,
        Sample Puts,
        double RestartSeconds,
        Usage Restarted
    )
    {
        public override string ToString() =>
            $"loading {LoadedPerSecond:N0}/s; {Puts}; pauses {LoadingPause:N0} and {Puts.LongestPause:N0} ms; "
            + $"restart {RestartSeconds:F2} s, {Restarted.PrivateBytes / 1e6:N0} MB private";
    }

    private sealed record Figure(string Name, string Format, Func<Run, double> Select, bool MoreIsBetter = false)
    {
        public override string ToString() => Name;
    }
}
