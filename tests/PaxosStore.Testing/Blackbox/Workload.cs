using PaxosStore.Testing.Blackbox.Clients;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>
/// Runs etcd clients that send reads (linearizable and serializable, single keys and ranges), puts, compare-and-sets,
/// deletes and lease operations to random nodes. Consul and .NET clients read and write the same ten keys, and
/// ZooKeeper clients three znodes. All periodically switch to new keys, which keeps the linearizability search small.
/// </summary>
internal sealed class Workload : IAsyncDisposable
{
    private const int KeysPerSet = 10;
    private const int ZnodesPerSet = 3;
    private const int OperationsPerKeySet = 3_000;
    private static readonly TimeSpan Timeout = ClusterAccess.Timeout;
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(4);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(25);
    private readonly CancellationTokenSource _stop = new();
    private readonly TestCluster _cluster;
    private readonly HistoryRecorder _recorder;
    private readonly List<Task> _clients = [];
    private long _operations;
    private static long _leases;

    /// <summary>Starts the load immediately.</summary>
    public Workload(ClusterAccess access, HistoryRecorder recorder, RunPlan plan)
    {
        _cluster = access.Cluster;
        _recorder = recorder;
        for (var i = 0; i < plan.Clients; i++)
        {
            Start(RunClientAsync);
        }

        for (var i = 0; i < plan.Clients; i += 2)
        {
            Start(random => RunClientAsync(new ConsulClient(access, random), random));
            Start(random => RunClientAsync(new ZooKeeperClient(access, random), random));
            Start(random => RunClientAsync(new DotNetClient(access, random), random));
        }

        void Start(Func<Random, Task> run)
        {
            var random = new Random(unchecked(plan.Seed * 31 + _clients.Count));
            _clients.Add(Task.Run(() => run(random)));
        }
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

    private long NextKeySet() => Interlocked.Increment(ref _operations) / OperationsPerKeySet;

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
                        : $"load/{NextKeySet():D4}/{random.Next(KeysPerSet)}";
                await Task.Delay(await worker.StepAsync(key) == Outcome.Ok ? Interval : RetryDelay);
            }
        }
    }

    private async Task RunClientAsync(Random random)
    {
        using var connections = new Connections(_cluster);
        var client = new Client(new RecordingClient(_recorder), random);
        string? avoided = null;
        while (!_stop.IsCancellationRequested)
        {
            var done = await client.StepAsync(connections.Any(random, except: avoided), $"load/{NextKeySet():D4}/");
            if (done.Outcome == Outcome.Info)
            {
                avoided = done.Node;
            }
            else if (random.Next(20) == 0)
            {
                avoided = null;
            }

            await Task.Delay(done.Outcome == Outcome.Ok ? Interval : RetryDelay);
        }
    }

    /// <summary>One client, with the values that it knows and the lease that it holds, if any.</summary>
    private sealed class Client(RecordingClient client, Random random)
    {
        private readonly Dictionary<string, string?> _known = [];
        private long _lease;
        private string _leaseKey = "";

        public async Task<Operation> StepAsync(NodeClient node, string prefix)
        {
            var key = prefix + random.Next(KeysPerSet);
            var done = await (
                random.Next(100) switch
                {
                    < 25 => client.GetAsync(node, key, Timeout),
                    < 35 => client.GetAsync(node, key, Timeout, serializable: true),
                    < 40 => client.RangeAsync(node, prefix, Timeout, serializable: random.Next(2) == 0),
                    < 60 => client.PutAsync(node, key, Timeout),
                    < 80 => client.CompareAndSetAsync(node, key, _known.GetValueOrDefault(key), Timeout),
                    < 88 => client.DeleteAsync(node, key, Timeout),
                    _ => LeaseStepAsync(node),
                }
            );
            if (done.Outcome == Outcome.Ok && done.Key == key)
            {
                _known[key] = done switch
                {
                    { Kind: OperationKind.Get } or { Kind: OperationKind.CompareAndSet, Succeeded: false } => done.Seen,
                    { Kind: OperationKind.Delete } => null,
                    _ => done.Value,
                };
            }

            return done;
        }

        /// <summary>
        /// Grants a lease, attaches keys to it and reads them, keeps the lease alive occasionally, and revokes it or
        /// lets it expire.
        /// </summary>
        private async Task<Operation> LeaseStepAsync(NodeClient node)
        {
            if (_lease == 0)
            {
                var lease = Interlocked.Increment(ref _leases);
                var granted = await client.GrantAsync(node, lease, random.Next(1, 4), Timeout);
                if (granted.Outcome == Outcome.Ok)
                {
                    _lease = lease;
                    _leaseKey = $"lease/{lease}/";
                }

                return granted;
            }

            var key = _leaseKey + random.Next(2);
            switch (random.Next(10))
            {
                case < 4:
                    return ForgetLeaseIfEnded(await client.PutAsync(node, key, Timeout, lease: _lease));
                case < 6:
                    return await client.GetAsync(node, key, Timeout);
                case < 8:
                    return ForgetLeaseIfEnded(await client.KeepAliveAsync(node, _lease, Timeout));
                case 8:
                    var revoked = await client.RevokeAsync(node, _lease, Timeout);
                    _lease = 0;
                    return revoked;
                default:
                    var last = await client.GetAsync(node, key, Timeout);
                    _lease = 0;
                    return last;
            }
        }

        /// <summary>Forgets a lease that has ended.</summary>
        private Operation ForgetLeaseIfEnded(Operation done)
        {
            if (
                done.Outcome == Outcome.Fail
                || done is { Kind: OperationKind.LeaseKeepAlive, Outcome: Outcome.Ok, Succeeded: false }
            )
            {
                _lease = 0;
            }

            return done;
        }
    }
}
