using System.Diagnostics;
using static PaxosStore.Tools.Benchmarks.KubernetesWorkload;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Measures three members under the work of a large Kubernetes cluster, one step after the other.</summary>
internal sealed class KubernetesProfile : IProfile
{
    private const string Restart = "restart a follower";

    /// <summary>A smaller figure of the other system is mostly noise, so it gets no ratio.</summary>
    private const double SmallestDivisor = 0.05;

    private static readonly TimeSpan SamplingInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan MinSettling = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxSettling = TimeSpan.FromSeconds(30);

    private static readonly Figure Seconds = new("s", "F2", cost => cost.Seconds);
    private static readonly Figure Cpu = new("CPU s", "F2", cost => cost.CpuSeconds);
    private static readonly Figure Written = new("written MB", "N1", cost => cost.WrittenBytes / 1e6);
    private static readonly Figure Memory = new("peak MB", "N0", cost => cost.PeakBytes / 1e6);

    private readonly EtcdApi _api;
    private readonly int _objects;
    private readonly Step[] _steps;

    public KubernetesProfile(Options options)
    {
        _api = new EtcdApi(options.Security);
        _objects = options.Objects ?? 100_000;
        if (_objects < MinObjects)
        {
            throw new FormatException($"--objects needs at least {MinObjects}");
        }

        _steps =
        [
            new($"load {_objects:N0} objects", workload => workload.LoadAsync()),
            new($"list them in pages of {PageSize}", workload => workload.ListAsync()),
            new($"count them {Counts} times", workload => workload.CountAsync()),
            new($"update {Updates(_objects):N0} under watchers", workload => workload.UpdateAsync()),
            new($"resume {Namespaces} watchers", workload => workload.ResumeAsync()),
            new("compact", workload => workload.CompactAsync()),
            new($"grant and renew {Leases(_objects):N0} leases", workload => workload.RenewLeasesAsync()),
            new("back up", workload => workload.BackUpAsync()),
        ];
    }

    public async Task RehearseAsync(StoreSystem system, Results results)
    {
        using var cluster = new BenchmarkCluster(system, _api, size: 3);
        await cluster.StartAsync();
        var ports = await cluster.FindPortsAsync();
        using var workload = new KubernetesWorkload(Math.Min(_objects, 5_000), ports, _api.Security);
        foreach (var step in _steps)
        {
            await step.RunAsync(workload);
        }
    }

    public async Task MeasureAsync(StoreSystem system, Results results)
    {
        using var cluster = new BenchmarkCluster(system, _api, size: 3);
        await cluster.StartAsync();
        var ports = await cluster.FindPortsAsync();
        using var workload = new KubernetesWorkload(_objects, ports, _api.Security);
        await SettleAsync(cluster);
        foreach (var step in _steps)
        {
            await RecordAsync(step.Title, () => step.RunAsync(workload));
        }

        var follower = ports[1];
        cluster.KillAndLaunch(follower);
        await RecordAsync(Restart, cluster.WaitUntilServingAsync);
        await workload.VerifyAsync(follower);

        async Task RecordAsync(string title, Func<Task> run)
        {
            try
            {
                results.Add(system, title, await MeasureStepAsync(cluster, run));
                var leader = ports[0];
                ports = await cluster.FindPortsAsync();
                if (ports[0] != leader)
                {
                    results.AddError($"{system.Name}, {title}: the leader changed");
                }
            }
            catch (Exception e) when (ClientApi.IsFailure(e))
            {
                throw new InvalidOperationException($"the step \"{title}\" failed: {e.Message}", e);
            }
        }
    }

    public Report CreateReport(Contestants systems, Results results)
    {
        var (reference, ours, before) = systems;
        string[] rows = [.. _steps.Select(step => step.Title), Restart];
        double Median(StoreSystem system, string row, Figure figure) => results.Median(system, row, figure.Select);
        double Ratio(StoreSystem system, string row, Figure figure) =>
            Median(reference, row, figure) is >= SmallestDivisor and var divisor
                ? Median(system, row, figure) / divisor
                : double.NaN;

        Table<string> CreateTable(params Figure[] figures)
        {
            var table = new Table<string>("step", rows);
            foreach (var figure in figures)
            {
                table
                    .Add($"{reference.Name}, {figure.Unit}", figure.Format, row => Median(reference, row, figure))
                    .Add($"PaxosStore, {figure.Unit}", figure.Format, row => Median(ours, row, figure))
                    .Add("ratio", "F2", row => Ratio(ours, row, figure));
                if (before is not null)
                {
                    table.Add("ratio before", "F2", row => Ratio(before, row, figure));
                }
            }

            return table;
        }

        string Worst(Figure figure) =>
            $"\"{rows.MaxBy(row => Ratio(ours, row, figure))}\" ({rows.Max(row => Ratio(ours, row, figure)):F2})";
        return new Report(
            $"Three members each, with {_objects:N0} objects of 4 KB. {Writers} clients write, spread over all "
                + $"members. During the updates, {KeyWatchers(_objects):N0} watchers follow one object each, and one "
                + $"on each member follows all. Each lease is renewed {Renewals} times. The restart follows `kill -9`, "
                + "and ends with the follower's first linearizable read. CPU time, bytes written to disk and the peak "
                + "of private memory are the sums of the three servers, until they are quiet again. Ratios are "
                + $"PaxosStore's figure divided by {reference.Name}'s; less is better.",
            $"{CreateTable(Seconds, Cpu)}\n\n{CreateTable(Written, Memory)}",
            $"The worst step is {Worst(Seconds)} for time, and {Worst(Cpu)} for CPU.",
            new Chart(
                $"Speed relative to {reference.Title}, {_objects:N0} objects of 4 KB",
                [.. rows.Select(row => (row, 1 / Ratio(ours, row, Seconds)))]
            )
        );
    }

    private static async Task<Cost> MeasureStepAsync(BenchmarkCluster cluster, Func<Task> run)
    {
        var before = cluster.ReadUsage();
        var peak = before.PrivateBytes;
        var step = RunAndSettleAsync();
        while (await Task.WhenAny(step, Task.Delay(SamplingInterval)) != step)
        {
            peak = Math.Max(peak, cluster.ReadPrivateBytes());
        }

        // This read comes first, because the exit of a member explains a failure better than a broken request does.
        var after = cluster.ReadUsage();
        return new Cost(
            (await step).TotalSeconds,
            after.CpuSeconds - before.CpuSeconds,
            after.WrittenBytes - before.WrittenBytes,
            peak
        );

        async Task<TimeSpan> RunAndSettleAsync()
        {
            var stopwatch = Stopwatch.StartNew();
            await Task.Run(run);
            var elapsed = stopwatch.Elapsed;
            await SettleAsync(cluster);
            return elapsed;
        }
    }

    /// <summary>Waits for the work that a step leaves behind, such as a snapshot, so that it counts there.</summary>
    private static async Task SettleAsync(BenchmarkCluster cluster)
    {
        await Task.Delay(MinSettling);
        await cluster.WaitUntilQuietAsync(MaxSettling);
    }

    private sealed record Step(string Title, Func<KubernetesWorkload, Task> RunAsync);

    private sealed record Figure(string Unit, string Format, Func<Cost, double> Select);

    private sealed record Cost(double Seconds, double CpuSeconds, double WrittenBytes, double PeakBytes)
    {
        public override string ToString() =>
            $"{Seconds, 6:F2} s  CPU {CpuSeconds, 6:F2} s  written {WrittenBytes / 1e6, 7:N1} MB  "
            + $"peak {PeakBytes / 1e6, 5:N0} MB";
    }
}
