using PaxosStore.Testing.Blackbox.Clients;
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
    private const int ZnodesPerSet = 3;
    private const int OperationsPerKeySet = 3_000;
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(25);
    private readonly CancellationTokenSource _stop = new();
    private readonly TestCluster _cluster;
    private readonly HistoryRecorder _recorder;
    private readonly TimeSpan _limit;
    private readonly bool _retryOnce;
    private readonly bool _usesAllOperations;
    private readonly int _seed;
    private readonly List<string> _failed = [];
    private readonly List<Task> _clients = [];
    private long _operations;
    private long _shift;

    /// <summary>
    /// Starts the load immediately. With <paramref name="retryOnce"/> a client repeats a failed request once, at
    /// another member. With <paramref name="usesAllOperations"/> the clients also send serializable reads, ranges and
    /// lease operations, and avoid a member for a while after it has left an outcome unknown.
    /// </summary>
    public LoadGenerator(
        TestCluster cluster,
        HistoryRecorder recorder,
        int seed,
        int clients = 8,
        TimeSpan? limit = null,
        bool retryOnce = false,
        bool usesAllOperations = false
    )
    {
        _cluster = cluster;
        _recorder = recorder;
        _limit = limit ?? TimeSpan.FromSeconds(3);
        _retryOnce = retryOnce;
        _usesAllOperations = usesAllOperations;
        _seed = seed;
        for (var i = 0; i < clients; i++)
        {
            Start(RunClientAsync);
        }
    }

    /// <summary>
    /// Gets the failed requests with the errors of their attempts. Read them only after the load has stopped.
    /// </summary>
    public IReadOnlyList<string> Failed => _failed;

    /// <summary>Adds a client of another API. It shares the keys, except that a ZooKeeper client uses znodes.</summary>
    public void Add(Func<Random, IRegisterClient> connect) => Start(random => RunClientAsync(connect(random), random));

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

    private void Start(Func<Random, Task> run)
    {
        var random = new Random(unchecked(_seed + _clients.Count));
        _clients.Add(Task.Run(() => run(random)));
    }

    private long NextKeySet() =>
        Interlocked.Increment(ref _operations) / OperationsPerKeySet + Interlocked.Read(ref _shift);

    private string NextKey(Random random) => $"load/{NextKeySet():D4}/{random.Next(KeysPerSet)}";

    private async Task RunClientAsync(IRegisterClient client, Random random)
    {
        using (client)
        {
            var worker = new RegisterWorker(client, _recorder, random);
            while (!_stop.IsCancellationRequested)
            {
                var key =
                    client.Kind == ClientKind.ZooKeeper
                        ? $"/load-{NextKeySet():D4}-{random.Next(ZnodesPerSet)}"
                        : NextKey(random);
                await Task.Delay(await worker.StepAsync(key) == Outcome.Ok ? Interval : RetryDelay);
            }
        }
    }

    private async Task RunClientAsync(Random random)
    {
        using var connections = new Connections(_cluster);
        var worker = new EtcdWorker(new RecordingClient(_recorder), random, _limit);
        string? avoided = null;
        while (!_stop.IsCancellationRequested)
        {
            var key = NextKey(random);
            var roll = random.Next(_usesAllOperations ? EtcdWorker.AllRolls : EtcdWorker.BasicRolls);
            var done = await worker.StepAsync(connections.Any(random, except: avoided), key, roll);
            if (_retryOnce && done.Outcome != Outcome.Ok)
            {
                var first = done;
                done = await worker.StepAsync(connections.Any(random, except: first.Member), key, roll);
                NoteRetry(first, done);
            }

            if (_usesAllOperations && done.Outcome == Outcome.Info)
            {
                avoided = done.Member;
            }
            else if (random.Next(20) == 0)
            {
                avoided = null;
            }

            await Task.Delay(done.Outcome == Outcome.Ok ? Interval : RetryDelay);
        }
    }

    private void NoteRetry(Operation first, Operation second)
    {
        if (second.Outcome != Outcome.Ok)
        {
            lock (_failed)
            {
                _failed.Add($"{first.Kind} {first.Key}: {first.Member} {first.Error}; {second.Member} {second.Error}");
            }
        }
    }
}
