using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Load;

/// <summary>
/// Runs concurrent clients that read, write, compare-and-set and delete ten keys on all current members. The clients
/// periodically switch to new keys, which keeps the linearizability search small.
/// </summary>
internal sealed class LoadGenerator : IAsyncDisposable
{
    private const int KeysPerSet = 10;
    private const int OperationsPerKeySet = 4_000;
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(25);
    private readonly CancellationTokenSource _stop = new();
    private readonly TestCluster _cluster;
    private readonly HistoryRecorder _recorder;
    private readonly TimeSpan _limit;
    private readonly bool _retryOnce;
    private readonly List<string> _failed = [];
    private readonly Task[] _clients;
    private long _operations;
    private long _shift;

    /// <summary>
    /// Starts the load immediately. With <paramref name="retryOnce"/> a client repeats a failed request once, at
    /// another node.
    /// </summary>
    public LoadGenerator(
        TestCluster cluster,
        HistoryRecorder recorder,
        int seed,
        int clients = 8,
        TimeSpan? limit = null,
        bool retryOnce = false
    )
    {
        _cluster = cluster;
        _recorder = recorder;
        _limit = limit ?? TimeSpan.FromSeconds(3);
        _retryOnce = retryOnce;
        _clients = [.. Enumerable.Range(0, clients).Select(i => Task.Run(() => RunClientAsync(new Random(seed + i))))];
    }

    /// <summary>
    /// Gets the failed requests with the errors of their attempts. Read them only after the load has stopped.
    /// </summary>
    public IReadOnlyList<string> Failed => _failed;

    /// <summary>Moves on to new keys.</summary>
    public void NextKeys() => Interlocked.Add(ref _shift, 1);

    /// <summary>Waits until <paramref name="count"/> more operations are answered.</summary>
    public async Task WaitAcknowledgedAsync(int count, TimeSpan limit)
    {
        var goal = _recorder.Acknowledged + count;
        await Poll.UntilAsync($"the load has {count} more answers", () => _recorder.Acknowledged >= goal, limit);
    }

    /// <summary>Stops the clients after their current operations.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_clients);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _stop.Dispose();
    }

    private async Task RunClientAsync(Random random)
    {
        using var connections = new Connections(_cluster);
        var client = new RecordingClient(_recorder);
        var known = new Dictionary<string, string?>();
        while (!_stop.IsCancellationRequested)
        {
            var set = Interlocked.Increment(ref _operations) / OperationsPerKeySet + Interlocked.Read(ref _shift);
            var key = $"load/{set:D4}/{random.Next(KeysPerSet)}";
            var roll = random.Next(100);
            var done = await StepAsync(client, connections.Any(random), key, known.GetValueOrDefault(key), roll);
            if (_retryOnce && done.Outcome != Outcome.Ok)
            {
                done = await RetryAsync(
                    client,
                    connections.Any(random, except: done.Node),
                    done,
                    known.GetValueOrDefault(key),
                    roll
                );
            }

            if (done.Outcome == Outcome.Ok)
            {
                known[key] = ValueAfter(done);
            }

            await Task.Delay(done.Outcome == Outcome.Ok ? Interval : RetryDelay);
        }
    }

    private async Task<Operation> RetryAsync(
        RecordingClient client,
        NodeClient node,
        Operation first,
        string? known,
        int roll
    )
    {
        var second = await StepAsync(client, node, first.Key, known, roll);
        if (second.Outcome != Outcome.Ok)
        {
            lock (_failed)
            {
                _failed.Add($"{first.Kind} {first.Key}: {first.Node} {first.Error}; {second.Node} {second.Error}");
            }
        }

        return second;
    }

    private Task<Operation> StepAsync(RecordingClient client, NodeClient node, string key, string? known, int roll) =>
        roll switch
        {
            < 40 => client.GetAsync(node, key, _limit),
            < 65 => client.PutAsync(node, key, _limit),
            < 90 => client.CompareAndSetAsync(node, key, known, _limit),
            _ => client.DeleteAsync(node, key, _limit),
        };

    /// <summary>Returns the value that the client knows the key to have after the operation.</summary>
    private static string? ValueAfter(Operation done) =>
        done switch
        {
            { Kind: OperationKind.Get } or { Kind: OperationKind.CompareAndSet, Succeeded: false } => done.Seen,
            { Kind: OperationKind.Delete } => null,
            _ => done.Value,
        };
}
