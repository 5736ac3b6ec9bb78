namespace PaxosStore.Tools.Benchmarks;

/// <summary>Measures three members: the everyday rows, the first writes, then a warm-up and all loads.</summary>
internal sealed class ThreeMemberProfile : IProfile
{
    private const int MaxWarmUpClients = 100;
    private static readonly TimeSpan RampUp = TimeSpan.FromMilliseconds(150);
    private static readonly TimeSpan Rehearsal = TimeSpan.FromSeconds(5);

    private readonly ClientApi _api;
    private readonly Load[] _cold;
    private readonly Load[] _warm;
    private readonly TimeSpan _duration;
    private readonly TimeSpan _warmUp;

    private ThreeMemberProfile(Options options, ClientApi api, string cold, string warm, double seconds)
    {
        _api = api;
        _cold = Load.ParseList(cold, api);
        _warm = Load.ParseList(options.Loads ?? warm, api);
        _duration = options.Duration ?? TimeSpan.FromSeconds(seconds);
        _warmUp = options.WarmUp ?? TimeSpan.FromSeconds(15);
    }

    /// <summary>Gets the round trip between the members, or null if they connect without a proxy.</summary>
    private TimeSpan? RoundTrip { get; init; }

    public static ThreeMemberProfile Etcd(Options options) =>
        new(
            options,
            new EtcdApi(options.Security),
            cold: "put:leader,put:100",
            warm: "range:follower,range:100,range-serializable:1000,put:leader,put:follower,put:100,put:1000,txn:100,"
                + "watch:100,connect:6",
            seconds: 2
        );

    public static ThreeMemberProfile Zones(Options options) =>
        new(
            options,
            new EtcdApi(options.Security),
            cold: "put:leader,put:100",
            warm: "range:follower,put:leader,put:follower,put:100",
            seconds: 2
        )
        {
            RoundTrip = DelayProxy.MeasureRoundTrip(),
        };

    public static ThreeMemberProfile Consul(Options options) =>
        new(
            options,
            new ConsulApi(),
            cold: "put:leader,put:64",
            warm: "get-consistent:leader,get-consistent:64,get-stale:64,put:leader,put:64",
            seconds: 2
        );

    public static ThreeMemberProfile ZooKeeper(Options options) =>
        new(
            options,
            new ZooKeeperApi(),
            cold: "setData:leader,setData:100",
            warm: "getData:follower,getData:100,setData:leader,setData:follower,setData:100,setData:1000,"
                + "multi:leader,multi:100,create:leader,create:100",
            seconds: 1.5
        );

    public async Task RehearseAsync(StoreSystem system, Results results)
    {
        using var cluster = new BenchmarkCluster(system, _api, size: 3, delayed: RoundTrip is not null);
        await cluster.StartAsync();
        var meter = new LoadMeter(cluster, _api, error => results.AddError($"{system.Name}, warm-up, {error}"));
        await WarmUpAsync(cluster, meter, _cold.Concat(_warm), Rehearsal);
    }

    public async Task MeasureAsync(StoreSystem system, Results results)
    {
        using var cluster = new BenchmarkCluster(system, _api, size: 3, delayed: RoundTrip is not null);
        LoadMeter Meter(string phase) =>
            new(cluster, _api, error => results.AddError($"{system.Name}, {phase}, {error}"));

        await cluster.StartAsync();
        await EverydayRows.MeasureAsync(system, cluster, _api, Meter("everyday"), _cold[0].Operation, results);
        foreach (var load in _cold)
        {
            results.Add(system, ColdRow(load), await Meter("cold").RunAsync(load, _duration));
        }

        await WarmUpAsync(cluster, Meter("warm-up"), _warm, _warmUp);
        foreach (var load in _warm)
        {
            results.Add(system, $"{load}", await Meter("warm").RunAsync(load, _duration, RampUp));
        }
    }

    public Report CreateReport(Contestants systems, Results results)
    {
        var (reference, ours, before) = systems;
        double Median(StoreSystem system, string row, Func<Sample, double> figure) =>
            results.Median(system, row, figure);
        double Ratio(StoreSystem system, string row, Func<Sample, double> figure) =>
            Median(system, row, figure) / Median(reference, row, figure);
        double Throughput(string row) => Ratio(ours, row, s => s.PerSecond);
        double P99(string row) => Ratio(ours, row, s => s.P99);

        string[] warm = [.. _warm.Select(load => $"{load}")];
        string[] cold = [.. _cold.Select(ColdRow)];
        string[] rows = [.. cold, .. warm];
        var table = new Table<string>("load", rows)
            .Add($"{reference.Name} per s", "N0", row => Median(reference, row, s => s.PerSecond))
            .Add($"{ours.Name} per s", "N0", row => Median(ours, row, s => s.PerSecond))
            .Add("throughput", "F2", Throughput)
            .Add("p50", "F2", row => Ratio(ours, row, s => s.P50))
            .Add("p99", "F2", P99)
            .Add("memory", "F2", row => Ratio(ours, row, s => s.ResidentBytes))
            .Add("CPU", "F2", row => Ratio(ours, row, s => s.CpuMicroseconds))
            .Add("CPU, µs", "N0", row => Median(ours, row, s => s.CpuMicroseconds))
            .Add("allocated, bytes", "N0", row => Median(ours, row, s => s.AllocatedBytes));
        if (before is not null)
        {
            table
                .Add($"throughput {before.Name}", "F2", row => Ratio(before, row, s => s.PerSecond))
                .Add($"p99 {before.Name}", "F2", row => Ratio(before, row, s => s.P99))
                .Add($"CPU {before.Name}", "F2", row => Ratio(before, row, s => s.CpuMicroseconds));
        }

        string Worst(string phase, string[] candidates) =>
            $"The worst {phase} row is \"{candidates.MinBy(Throughput)}\" for throughput "
            + $"({candidates.Min(Throughput):F2}), and \"{candidates.MaxBy(P99)}\" for p99 ({candidates.Max(P99):F2}).";
        var distance = RoundTrip is { } time ? $", round trip between members {time.TotalMilliseconds:F2} ms" : "";
        return new Report(
            $"Three members each{distance}. Each row runs for {_duration.TotalSeconds} s: the cold rows are the first "
                + $"at full speed, the others after {_warmUp.TotalSeconds} s of warm-up. Several clients are spread over "
                + $"all members. Ratios are PaxosStore's figure divided by {reference.Name}'s. Resident memory, CPU "
                + "time per request and allocated bytes per request are the sums of the three servers.",
            $"{EverydayRows.CreateTable(systems, results)}\n\n{table}",
            $"{Worst("warm", warm)} {Worst("cold", cold)}",
            new Chart($"Throughput relative to {reference.Title}{distance}", [.. rows.Select(r => (r, Throughput(r)))])
        );
    }

    private static string ColdRow(Load load) => $"{load}, cold";

    private async Task WarmUpAsync(
        BenchmarkCluster cluster,
        LoadMeter meter,
        IEnumerable<Load> loads,
        TimeSpan duration
    )
    {
        await _api.FillAsync((await cluster.FindPortsAsync())[0]);

        // More clients run the same code, and take long to connect.
        Load[] steps = [.. loads.Select(l => l with { Clients = Math.Min(l.Clients, MaxWarmUpClients) }).Distinct()];
        foreach (var load in steps)
        {
            await meter.RunAsync(load, duration / steps.Length);
        }

        // The compilers of .NET and Java work off their queues in the background, which would slow the first rows.
        await cluster.WaitUntilQuietAsync(limit: TimeSpan.FromSeconds(5));
    }
}
