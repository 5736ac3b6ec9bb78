using System.Diagnostics;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Runs loads against a cluster. Each client waits for a reply before it sends its next request.</summary>
internal sealed class LoadMeter(BenchmarkCluster cluster, ClientApi api, Action<string> reportError)
{
    /// <summary>Runs a load unmeasured for <paramref name="rampUp"/>, and then measures it.</summary>
    public async Task<Sample> RunAsync(Load load, TimeSpan duration, TimeSpan rampUp = default)
    {
        var ports = await cluster.FindPortsAsync();
        using var clients = api.CreateClients(load, load.SelectPorts(ports));
        await WaitAsync(clients.ConnectAsync(), TimeSpan.Zero, $"{load}: the clients could not connect");
        await RunClientsAsync(load, clients, rampUp, new PauseMeter());

        var allocatedBefore = await cluster.ReadAllocatedBytesAsync();
        var before = cluster.ReadUsage();
        var stopwatch = Stopwatch.StartNew();
        var pauses = new PauseMeter();
        var latencies = await RunClientsAsync(load, clients, duration, pauses);
        var elapsed = stopwatch.Elapsed;
        var after = cluster.ReadUsage();
        var allocated = await cluster.ReadAllocatedBytesAsync() - allocatedBefore;

        await WaitAsync(clients.CloseAsync(), TimeSpan.Zero, $"{load}: the clients could not close their sessions");
        if ((await cluster.FindPortsAsync())[0] != ports[0])
        {
            reportError($"{load}: the leader changed");
        }

        Array.Sort(latencies);
        double Percentile(double part) =>
            latencies.Length == 0 ? double.NaN : latencies[(int)(part * (latencies.Length - 1))];
        return new Sample(
            latencies.Length / elapsed.TotalSeconds,
            Percentile(0.5),
            Percentile(0.99),
            Percentile(0.999),
            after.ResidentBytes,
            (after.CpuSeconds - before.CpuSeconds) * 1e6 / latencies.Length,
            allocated / latencies.Length
        )
        {
            LongestPause = pauses.LongestMs,
        };
    }

    /// <summary>Returns the latencies of the successful requests in milliseconds, and reports the others.</summary>
    private async Task<double[]> RunClientsAsync(Load load, IClients clients, TimeSpan duration, PauseMeter pauses)
    {
        var failures = 0;
        string? firstFailure = null;
        var stopwatch = Stopwatch.StartNew();
        var loops = Enumerable.Range(0, load.Clients).Select(client => Task.Run(() => LoopAsync(client)));
        var results = Task.WhenAll(loops);
        await WaitAsync(results, duration, $"{load}: a request got no reply");
        if (failures > 0)
        {
            reportError($"{load}: {failures:N0} requests failed, the first with: {firstFailure}");
        }

        await clients.DrainAsync();
        return [.. (await results).SelectMany(latencies => latencies)];

        async Task<List<double>> LoopAsync(int client)
        {
            var latencies = new List<double>();
            for (var start = stopwatch.Elapsed; start < duration; start = stopwatch.Elapsed)
            {
                try
                {
                    await clients.SendAsync(client);
                    pauses.OnReply();
                    latencies.Add((stopwatch.Elapsed - start).TotalMilliseconds);
                }
                catch (Exception e) when (ClientApi.IsFailure(e))
                {
                    Interlocked.Increment(ref failures);
                    Interlocked.CompareExchange(ref firstFailure, e.Message, null);
                }

                await Task.Delay(load.Pause);
            }

            return latencies;
        }
    }

    private static async Task WaitAsync(Task task, TimeSpan expected, string failure)
    {
        var grace = 3 * ClientApi.Timeout;
        try
        {
            await task.WaitAsync(expected + grace);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{failure} within {grace.TotalSeconds} s", e);
        }
    }
}

/// <summary>
/// The measurements of one load. Latencies are in milliseconds. Memory, CPU time and allocations are the sums of all
/// members, the last two per successful request.
/// </summary>
internal sealed record Sample(
    double PerSecond,
    double P50,
    double P99,
    double P999,
    double ResidentBytes,
    double CpuMicroseconds,
    double AllocatedBytes
)
{
    /// <inheritdoc cref="PauseMeter"/>
    public double LongestPause { get; init; }

    public override string ToString() =>
        $"{PerSecond, 7:N0}/s  p50 {P50, 6:F2} ms  p99 {P99, 6:F2} ms  CPU {CpuMicroseconds, 5:N0} µs  "
        + $"{ResidentBytes / 1e6, 5:N0} MB";
}
