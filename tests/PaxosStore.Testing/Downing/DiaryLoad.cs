using System.Collections.Concurrent;
using System.Diagnostics;
using PaxosStore.Testing.Processes;
using Host = PaxosStore.Testing.Downing.PacketNetwork.Host;

namespace PaxosStore.Testing.Downing;

/// <summary>
/// Writes to persistent entities, each through all ready nodes in turn, and keeps the acknowledgements.
/// </summary>
internal sealed class DiaryLoad : IAsyncDisposable
{
    private const int Entities = 12;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(3);

    private readonly ConcurrentQueue<Receipt> _receipts = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly HostedCluster _cluster;
    private readonly Task _writers;
    private volatile IReadOnlyList<Host> _ready;

    public DiaryLoad(HostedCluster cluster)
    {
        _cluster = cluster;
        _ready = cluster.Nodes;
        _writers = Task.WhenAll(Enumerable.Range(0, Entities).Select(WriteAsync));
    }

    public int Acknowledged => _receipts.Count;

    /// <summary>Lets the running instances take the calls, as a load balancer does once they are ready.</summary>
    public void UseRunningNodes() => _ready = _cluster.Nodes;

    /// <summary>Waits until each entity has answered again, and until one has done so on each of these hosts.</summary>
    public async Task WaitAnsweringAsync(params IReadOnlyList<Host> hosts)
    {
        var since = Stopwatch.GetTimestamp();
        await Poll.UntilAsync(
            "all entities answer",
            () =>
            {
                Assert.False(_writers.IsCompleted, $"{_writers.Exception}");
                var recent = _receipts.Where(receipt => receipt.At > since).ToList();
                return recent.DistinctBy(receipt => receipt.Call.Id).Count() == Entities
                    && hosts.All(host => recent.Exists(receipt => receipt.Answer.Host == host.Address));
            },
            MaxWait,
            () => $"the logs are in {_cluster.Folder}",
            Interval
        );
    }

    /// <summary>
    /// Returns the longest time between two answers of one entity, of which the later came after a time.
    /// </summary>
    public TimeSpan LongestSilence(long since) =>
        _receipts
            .GroupBy(receipt => receipt.Call.Id, receipt => receipt.At)
            .SelectMany(times => times.Zip(times.Skip(1)))
            .Where(gap => gap.Second > since)
            .Max(gap => Stopwatch.GetElapsedTime(gap.First, gap.Second));

    /// <summary>
    /// Ends the load. Describes each acknowledged event that the journal lacks at its place, or has twice.
    /// </summary>
    public async Task<List<string>> FindLossesAsync()
    {
        await _stop.CancelAsync();
        await _writers;
        List<string> losses = [];
        foreach (var diary in _receipts.GroupBy(receipt => receipt.Call.Id))
        {
            var events = await _cluster.ReadDiaryAsync(diary.Key);
            losses.AddRange(
                from receipt in diary
                where events.ElementAtOrDefault((int)receipt.Answer.Number - 1) != receipt.Call.Text
                select $"the journal lacks {receipt}"
            );
            losses.AddRange(
                events.CountBy(text => text).Where(text => text.Value > 1).Select(text => $"{text.Key} is stored twice")
            );
        }

        return losses;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _writers.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    private async Task WriteAsync(int entity)
    {
        for (var turn = 0; !_stop.IsCancellationRequested; turn++)
        {
            var (nodes, call) = (_ready, new DiaryCall($"diary-{entity}", $"{entity}.{turn}"));
            if (await _cluster.AppendAsync(nodes[(entity + turn) % nodes.Count], call) is { } answer)
            {
                _receipts.Enqueue(new Receipt(call, answer, Stopwatch.GetTimestamp()));
            }

            await Task.Delay(Interval);
        }
    }

    private sealed record Receipt(DiaryCall Call, DiaryAnswer Answer, long At);
}
