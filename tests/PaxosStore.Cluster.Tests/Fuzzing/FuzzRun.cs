using System.Diagnostics;
using System.Net.Security;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>The result of a fuzzing run.</summary>
/// <param name="Requests">The number of requests or connections sent to the API.</param>
/// <param name="SlowestAnswer">The slowest non-blocking request of the fuzzer.</param>
/// <param name="SlowestHonest">The slowest request of the well-behaved client.</param>
/// <param name="HonestCalls">The number of calls that the well-behaved client made.</param>
/// <param name="PeakMegabytes">The node's peak resident memory during the run.</param>
internal sealed record FuzzResult(
    long Requests,
    Wait SlowestAnswer,
    Wait SlowestHonest,
    long HonestCalls,
    double PeakMegabytes
);

/// <summary>
/// The duration, name and completion time of a request. Use the time to find the request in the node's log.
/// </summary>
internal readonly record struct Wait(TimeSpan Took, string What, DateTimeOffset At)
{
    public override string ToString() => $"{Took.TotalMilliseconds:F0} ms ({What}, until {At:HH:mm:ss.fff})";
}

/// <summary>Fuzzes one API of a node while a well-behaved client runs, and measures the node's memory usage.</summary>
internal sealed class FuzzRun(Prey prey, SslClientAuthenticationOptions trust, Api api, int seed)
{
    private const int Attackers = 3;
    private const int MinRequests = 40;
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);
    private readonly Lock _gate = new();
    private Wait _slowestAnswer;
    private Wait _slowestHonest;
    private long _requests;
    private double _peak;

    public async Task<FuzzResult> RunAsync(TimeSpan duration)
    {
        using var stop = new CancellationTokenSource();
        var honest = Task.Run(() => BeHonestAsync(stop.Token));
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

        var calls = await honest;
        await watching;
        return new FuzzResult(_requests, _slowestAnswer, _slowestHonest, calls, _peak);
    }

    private async Task AttackAsync(Random random, TimeSpan duration)
    {
        // The test expects some authorized requests to succeed, even on a slow machine.
        var minRequests = api.CountsGrants ? MinRequests : 1;
        var watch = Stopwatch.StartNew();
        for (var sent = 0; sent < minRequests || watch.Elapsed < duration; sent++)
        {
            var start = Stopwatch.GetTimestamp();
            var what = await api.AttackAsync(random);
            Interlocked.Increment(ref _requests);
            if (what is not null)
            {
                Note(ref _slowestAnswer, what, start);
            }
        }
    }

    private void Note(ref Wait slowest, string what, long start)
    {
        var took = Stopwatch.GetElapsedTime(start);
        lock (_gate)
        {
            slowest = took > slowest.Took ? new Wait(took, what, DateTimeOffset.UtcNow) : slowest;
        }
    }

    // Writes and reads on the plain port, and occasionally over a new TLS connection.
    private async Task<long> BeHonestAsync(CancellationToken stop)
    {
        using var client = prey.Connect();
        var calls = 0L;
        while (!stop.IsCancellationRequested)
        {
            if (calls % 10 == 9)
            {
                using var secure = new NodeClient(
                    "honest",
                    $"https://127.0.0.1:{prey.SecurePort}",
                    trust,
                    () => prey.RootToken,
                    Limit
                );
                await UseAsync(secure, "over a new connection with TLS");
            }
            else
            {
                await UseAsync(client, "in the clear");
            }

            calls++;
            await Task.WhenAny(Task.Delay(Pace, stop));
        }

        return calls;
    }

    private async Task UseAsync(NodeClient client, string how)
    {
        var key = ByteString.CopyFromUtf8("honest");
        try
        {
            await TimeAsync($"put {how}", () =>
                client.Kv.PutAsync(new PutRequest { Key = key, Value = key }, deadline: NodeClient.Within(Limit))
            );
            await TimeAsync($"get {how}", () =>
                client.Kv.RangeAsync(new RangeRequest { Key = key }, deadline: NodeClient.Within(Limit))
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
            Note(ref _slowestHonest, what, start);
        }
    }

    private async Task WatchMemoryAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested && prey.Node.IsRunning)
        {
            _peak = Math.Max(_peak, prey.Node.ResidentMegabytes);
            await Task.WhenAny(Task.Delay(Pace, stop));
        }
    }
}
