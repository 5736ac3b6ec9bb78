using System.Diagnostics;
using System.Net.Security;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>The result of a fuzzing run.</summary>
/// <param name="Requests">The number of requests or connections sent to the API.</param>
/// <param name="SlowestFuzzedCall">The slowest non-blocking request of the fuzzer.</param>
/// <param name="SlowestValidCall">The slowest request of the well-behaved client.</param>
/// <param name="ValidCalls">The number of calls that the well-behaved client made.</param>
/// <param name="PeakMegabytes">The member's peak resident memory during the run.</param>
internal sealed record FuzzResult(
    long Requests,
    RequestTiming SlowestFuzzedCall,
    RequestTiming SlowestValidCall,
    long ValidCalls,
    double PeakMegabytes
);

/// <summary>
/// The duration, name and completion time of a request. Use the time to find the request in the member's log.
/// </summary>
internal readonly record struct RequestTiming(TimeSpan Duration, string Request, DateTimeOffset CompletedAt)
{
    public override string ToString() =>
        $"{Duration.TotalMilliseconds:F0} ms ({Request}, until {CompletedAt:HH:mm:ss.fff})";
}

/// <summary>
/// Fuzzes one API of a member while a well-behaved client runs, and measures the member's memory usage.
/// </summary>
internal sealed class FuzzRun(FuzzTarget fuzzTarget, SslClientAuthenticationOptions trust, Fuzzer fuzzer, int seed)
{
    private const int Attackers = 3;
    private const int MinRequests = 40;
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);
    private readonly Lock _gate = new();
    private RequestTiming _slowestFuzzedCall;
    private RequestTiming _slowestValidCall;
    private long _requests;
    private double _peak;

    public async Task<FuzzResult> RunAsync(TimeSpan duration)
    {
        using var stop = new CancellationTokenSource();
        var validClient = Task.Run(() => RunValidClientAsync(stop.Token));
        var watching = Task.Run(() => WatchMemoryAsync(stop.Token));
        var attackers = Enumerable
            .Range(0, Attackers)
            .Select(i => Task.Run(() => AttackAsync(new Random(seed + i), duration)))
            .ToArray();
        try
        {
            await Task.WhenAll(attackers);
        }
        finally
        {
            await stop.CancelAsync();
        }

        var calls = await validClient;
        await watching;
        return new FuzzResult(_requests, _slowestFuzzedCall, _slowestValidCall, calls, _peak);
    }

    private async Task AttackAsync(Random random, TimeSpan duration)
    {
        // The test expects some authorized requests to succeed, even on a slow machine.
        var minRequests = fuzzer.CountsPrivilegedSuccesses ? MinRequests : 1;
        var stopwatch = Stopwatch.StartNew();
        for (var sent = 0; sent < minRequests || stopwatch.Elapsed < duration; sent++)
        {
            var start = Stopwatch.GetTimestamp();
            var what = await fuzzer.AttackAsync(random);
            Interlocked.Increment(ref _requests);
            if (what is not null)
            {
                RecordIfSlowest(ref _slowestFuzzedCall, what, start);
            }
        }
    }

    private void RecordIfSlowest(ref RequestTiming slowest, string what, long start)
    {
        var took = Stopwatch.GetElapsedTime(start);
        lock (_gate)
        {
            slowest = took > slowest.Duration ? new RequestTiming(took, what, DateTimeOffset.UtcNow) : slowest;
        }
    }

    // Writes and reads on the plain port, and occasionally over a new TLS connection.
    private async Task<long> RunValidClientAsync(CancellationToken stop)
    {
        using var client = fuzzTarget.Connect();
        var calls = 0L;
        while (!stop.IsCancellationRequested)
        {
            if (calls % 10 == 9)
            {
                using var secure = new MemberClient(
                    "honest",
                    $"https://127.0.0.1:{fuzzTarget.SecurePort}",
                    trust,
                    () => fuzzTarget.RootToken,
                    Timeout
                );
                await RunNormalClientAsync(secure, "over a new connection with TLS");
            }
            else
            {
                await RunNormalClientAsync(client, "without TLS");
            }

            calls++;
            await Task.WhenAny(Task.Delay(Interval, stop));
        }

        return calls;
    }

    private async Task RunNormalClientAsync(MemberClient client, string transport)
    {
        var key = ByteString.CopyFromUtf8("honest");
        try
        {
            await TimeAsync($"put {transport}", () =>
                client.Kv.PutAsync(new PutRequest { Key = key, Value = key }, deadline: MemberClient.Within(Timeout))
            );
            await TimeAsync($"get {transport}", () =>
                client.Kv.RangeAsync(new RangeRequest { Key = key }, deadline: MemberClient.Within(Timeout))
            );
        }
        catch (RpcException e) when (e.StatusCode is StatusCode.ResourceExhausted or StatusCode.DataLoss)
        {
            // The fuzzer raised an alarm, which any client can do while authentication is disabled.
            var raised = await TimeAsync("alarms", () =>
                client.Maintenance.AlarmAsync(new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Get })
            );
            foreach (var alarm in raised.Alarms)
            {
                var off = new AlarmRequest
                {
                    Action = AlarmRequest.Types.AlarmAction.Deactivate,
                    MemberID = alarm.MemberID,
                    Alarm = alarm.Alarm,
                };
                await TimeAsync("alarm off", () => client.Maintenance.AlarmAsync(off));
            }
        }
    }

    private async Task<T> TimeAsync<T>(string what, Func<AsyncUnaryCall<T>> call)
    {
        var start = Stopwatch.GetTimestamp();
        try
        {
            using var running = call();
            return await running;
        }
        finally
        {
            RecordIfSlowest(ref _slowestValidCall, what, start);
        }
    }

    private async Task WatchMemoryAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested && fuzzTarget.Member.IsRunning)
        {
            _peak = Math.Max(_peak, fuzzTarget.Member.ResidentMegabytes);
            await Task.WhenAny(Task.Delay(Interval, stop));
        }
    }
}
