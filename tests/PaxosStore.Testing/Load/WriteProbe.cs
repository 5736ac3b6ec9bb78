using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Load;

/// <summary>
/// Sends a write every 20 ms to the members in turn, without waiting for replies. The longest gap between
/// acknowledgments therefore measures the cluster's write outage, not a client's wait for a dead member.
/// </summary>
internal sealed class WriteProbe : IAsyncDisposable
{
    private const int WritesPerKey = 400;
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task<Operation>> _writes = [];
    private readonly TestCluster _cluster;
    private readonly HistoryRecorder _recorder;
    private readonly Task _running;

    /// <summary>Starts sending writes.</summary>
    public WriteProbe(TestCluster cluster, HistoryRecorder recorder)
    {
        _cluster = cluster;
        _recorder = recorder;
        _running = Task.Run(RunAsync);
    }

    /// <summary>
    /// Stops, waits for the last answers, and returns the longest time without an acknowledged write.
    /// </summary>
    public async Task<WriteOutage> StopAsync()
    {
        await _stop.CancelAsync();
        await _running;
        var done = (await Task.WhenAll(_writes))
            .Where(w => w.Outcome == Outcome.Ok)
            .Select(w => w.Return)
            .Order()
            .ToArray();
        Assert.True(done.Length > 1, "the probe got no answers");
        var (longest, at) = done.Zip(done.Skip(1)).Select(p => (p.Second - p.First, p.First - done[0])).Max();
        return new WriteOutage(longest / 1e6, at / 1e9);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        await Task.WhenAll(_writes);
        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        var connections = new Connections(_cluster);
        using var timer = new PeriodicTimer(Interval);
        while (!_stop.IsCancellationRequested)
        {
            var members = _cluster.Members;
            var client = connections.To(members[_writes.Count % members.Length]);
            _writes.Add(
                new RecordingClient(_recorder).PutAsync(client, $"probe/{_writes.Count / WritesPerKey}", Timeout)
            );
            await timer.WaitForNextTickAsync();
        }

        await Task.WhenAll(_writes);
        connections.Dispose();
    }
}

/// <summary>The longest time without an acknowledged write.</summary>
internal readonly record struct WriteOutage(double Milliseconds, double AtSecond)
{
    public override string ToString() =>
        $"longest time without an acknowledged write {Milliseconds:F0} ms (at second {AtSecond:F1})";
}
