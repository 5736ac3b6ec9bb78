namespace PaxosStore.Tools.Benchmarks;

/// <summary>Measures a cluster as most users run it: just started, and nearly idle.</summary>
internal static class EverydayRows
{
    private const string Name = "everyday";

    // A server takes some seconds to finish the work of its start, and to return that memory.
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(3);

    // The idle row lasts from the middle of one such interval to that of the next, so it has exactly one renewal.
    private static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(10);

    private static readonly Row[] Rows =
    [
        new("start, CPU s", sample => sample.StartCpuSeconds),
        new("idle with a lease, % of a core", sample => sample.IdleCpuShare * 100),
        new("idle, private MB", sample => sample.Idle.PrivateBytes / 1e6),
        new("idle, resident MB", sample => sample.Idle.ResidentBytes / 1e6),
        new("20 writes per s, % of a core", sample => sample.Light.CpuMicroseconds * sample.Light.PerSecond / 1e4),
        new("20 writes per s, p50 ms", sample => sample.Light.P50),
        new("20 writes per s, p99 ms", sample => sample.Light.P99),
    ];

    /// <summary>Measures a cluster that has just started.</summary>
    public static async Task MeasureAsync(
        StoreSystem system,
        BenchmarkCluster cluster,
        ClientApi api,
        LoadMeter meter,
        string write,
        Results results
    )
    {
        var started = cluster.ReadUsage();
        await Task.Delay(Settling - (RenewalInterval / 2));
        using var renewals = new PeriodicTimer(RenewalInterval);
        var holding = api.HoldLeaseAsync(cluster.Members[0].ClientPort, renewals);
        await Task.Delay(RenewalInterval / 2);
        var settled = cluster.ReadUsage();
        await Task.Delay(RenewalInterval);
        var idle = cluster.ReadUsage();
        renewals.Dispose();
        await holding;
        var load = new Load(write, Clients: 1, Placement.Follower) { Pause = TimeSpan.FromMilliseconds(50) };
        var light = await meter.RunAsync(load, Duration);
        var idleShare = (idle.CpuSeconds - settled.CpuSeconds) / RenewalInterval.TotalSeconds;
        results.Add(system, Name, new EverydaySample(started.CpuSeconds, idleShare, idle, light));
    }

    /// <summary>Returns the Markdown table. Less is better in every row.</summary>
    public static string CreateTable(Contestants systems, Results results)
    {
        double Median(StoreSystem system, Row row) => results.Median(system, Name, row.Figure);
        var table = new Table<Row>("everyday (less is better)", Rows);
        foreach (var system in systems.All)
        {
            table.Add(system.Name, "F1", row => Median(system, row));
        }

        return table.Add("ratio", "F2", row => Median(systems.Ours, row) / Median(systems.Reference, row)).ToString();
    }

    private sealed record Row(string Title, Func<EverydaySample, double> Figure)
    {
        public override string ToString() => Title;
    }

    private sealed record EverydaySample(double StartCpuSeconds, double IdleCpuShare, Usage Idle, Sample Light)
    {
        public override string ToString() =>
            $"start {StartCpuSeconds:F2} CPU s, idle {IdleCpuShare:P1} of a core, light load p50 {Light.P50:F2} ms";
    }
}
