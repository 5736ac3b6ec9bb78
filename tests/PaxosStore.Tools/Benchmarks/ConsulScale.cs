using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Http.Json;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.RegularExpressions;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Measures running Consul servers with many services, health checks and blocking queries.</summary>
internal sealed partial class ConsulScale : IDisposable
{
    private static readonly ParallelOptions Callers = new() { MaxDegreeOfParallelism = 64 };
    private static readonly TimeSpan Settling = TimeSpan.FromSeconds(5);

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false })
    {
        Timeout = Timeout.InfiniteTimeSpan,
    };
    private readonly TcpListener _checked = new(IPAddress.Loopback, 0);
    private readonly string[] _addresses;
    private readonly int[] _processIds;
    private readonly string _interval;

    public ConsulScale(string[] addresses, string interval)
    {
        _addresses = addresses;
        _processIds = [.. addresses.Select(FindListener)];
        _interval = interval;
        _checked.Start(backlog: 4096);
        _ = AnswerChecksAsync();
    }

    /// <summary>Registers services, and waits until their checks pass.</summary>
    public async Task RegisterAsync(int services)
    {
        var clock = Stopwatch.StartNew();
        await Parallel.ForAsync(0, services, Callers, async (service, _) => await PutAsync(service, service, "a"));
        Console.WriteLine($"{services} services with checks registered in {clock.Elapsed.TotalSeconds:F1} s");

        clock.Restart();
        await Poll.UntilAsync(
            "all checks pass",
            async () => await _http.GetFromJsonAsync<JsonElement[]>(Url(0, "health/state/critical")) is [],
            TimeSpan.FromMinutes(5),
            interval: TimeSpan.FromSeconds(1)
        );
        Console.WriteLine($"all checks pass {clock.Elapsed.TotalSeconds:F1} s later");
    }

    /// <summary>Prints the CPU and the memory that each server uses without requests.</summary>
    public async Task MeasureRestAsync(string title, TimeSpan duration)
    {
        var before = _processIds.Select(ReadUsage).ToArray();
        await Task.Delay(duration);
        foreach (var (i, (cpu, bytes)) in _processIds.Select(ReadUsage).Index())
        {
            var percent = 100 * (cpu - before[i].Cpu) / duration;
            Console.WriteLine($"{title}: {_addresses[i]} uses {percent:F1} % of a core, {bytes >> 20} MB");
        }
    }

    /// <summary>Starts a blocking query per service. Each task returns the timestamp of its answer.</summary>
    public async Task<Task<long>[]> StartQueriesAsync(int count)
    {
        var indexes = new string[count];
        await Parallel.ForAsync(0, count, Callers, async (service, cancellation) =>
        {
            using var reply = await _http.GetAsync(Url(service, $"health/service/s{service}"), cancellation);
            indexes[service] = reply.EnsureSuccessStatusCode().Headers.GetValues("X-Consul-Index").Single();
        });
        var waiting = indexes.Select(WaitAsync).ToArray();
        await Task.Delay(Settling);
        Console.WriteLine($"{count} queries wait; {waiting.Count(query => query.IsCompleted)} have an answer already");
        return waiting;

        async Task<long> WaitAsync(string index, int service)
        {
            await _http.GetByteArrayAsync(Url(service, $"health/service/s{service}?index={index}&wait=600s"));
            return Stopwatch.GetTimestamp();
        }
    }

    /// <summary>Updates services one at a time, and prints how long their queries take to return.</summary>
    public async Task MeasureWakeUpAsync(Task<long>[] waiting, int changes)
    {
        var times = new List<double>();
        for (var service = 0; service < waiting.Length; service += Math.Max(1, waiting.Length / changes))
        {
            if (!waiting[service].IsCompletedSuccessfully)
            {
                var begun = Stopwatch.GetTimestamp();
                await PutAsync(server: 0, service, "b");
                var answered = await waiting[service].WaitAsync(TimeSpan.FromSeconds(30));
                times.Add(Stopwatch.GetElapsedTime(begun, answered).TotalMilliseconds);
            }
        }

        if (times.Count == 0)
        {
            throw new InvalidOperationException("every query returned before its service changed");
        }

        times.Sort();
        Console.WriteLine(
            $"wake-up after a change, from its request: median {times[times.Count / 2]:F1} ms, "
                + $"99 % {times[(int)(0.99 * times.Count)]:F1} ms, {times.Count} changes"
        );
    }

    public void Dispose()
    {
        _http.Dispose();
        _checked.Dispose();
    }

    private async Task PutAsync(int server, int service, string tag)
    {
        var definition = new
        {
            Name = $"s{service}",
            ((IPEndPoint)_checked.LocalEndpoint).Port,
            Tags = (string[])[tag],
            Check = new
            {
                TCP = $"{_checked.LocalEndpoint}",
                Interval = _interval,
                Timeout = "5s",
            },
        };
        using var reply = await _http.PutAsJsonAsync(
            Url(server, "agent/service/register"),
            definition,
            JsonSerializerOptions.Default
        );
        reply.EnsureSuccessStatusCode();
    }

    private async Task AnswerChecksAsync()
    {
        while (true)
        {
            using var probe = await _checked.AcceptSocketAsync();
        }
    }

    private Uri Url(int server, string path) => new($"http://{_addresses[server % _addresses.Length]}/v1/{path}");

    private static (TimeSpan Cpu, long Bytes) ReadUsage(int processId)
    {
        using var process = Process.GetProcessById(processId);
        return (process.TotalProcessorTime, process.WorkingSet64);
    }

    private static int FindListener(string address)
    {
        var sockets = Programs.Run("ss", "-Hltnp", $"sport = :{address.Split(':')[^1]}").Output;
        return ProcessId().Match(sockets) is { Success: true } match
            ? int.Parse(match.Groups[1].Value, CultureInfo.InvariantCulture)
            : throw new FormatException($"no process on this machine listens on {address}; start the servers first");
    }

    [GeneratedRegex(@"pid=(\d+)")]
    private static partial Regex ProcessId();
}
