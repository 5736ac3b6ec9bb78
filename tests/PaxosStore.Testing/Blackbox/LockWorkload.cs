using PaxosStore.Testing.Blackbox.Clients;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Blackbox;

/// <summary>
/// Runs two competitors for each of five locks. etcd's Lock service and the .NET client share their two locks.
/// In an Akka cluster, four clients of the facade actors compete for one key instead.
/// </summary>
internal sealed class LockWorkload : IAsyncDisposable
{
    /// <summary>The prefix of the keys of all locks.</summary>
    public const string KeyPrefix = "locks/";

    private static readonly TimeSpan ExpiryTimeout = TimeSpan.FromSeconds(60);
    private readonly CancellationTokenSource _stop = new();
    private readonly CancellationTokenSource _abort = new();
    private readonly List<Task> _workers = [];

    /// <summary>Starts the load immediately.</summary>
    public LockWorkload(ClusterAccess access, HistoryRecorder recorder, FaultCounts counts, RunPlan plan)
    {
        if (access.Nodes is { } nodes)
        {
            for (var i = 0; i < 4; i++)
            {
                Start(r => new AkkaClient(nodes, counts, r), $"{KeyPrefix}akka", w => w.CompeteAsync(mayAbandon: true));
            }

            return;
        }

        for (var i = 0; i < 2; i++)
        {
            Start(r => new EtcdLockClient(access, r), $"{KeyPrefix}etcd-{i}", w => w.CompeteAsync(mayAbandon: true));
            Start(r => new DotNetClient(access, r), $"{KeyPrefix}etcd-{i}", w => w.CompeteAsync(mayAbandon: true));
            Start(
                r => new HttpLockClient(access, counts, r),
                TransactionChecker.LockKey,
                w => w.CompeteAsync(mayAbandon: true)
            );
            Start(r => new ZooKeeperClient(access, r), "/lock", w => w.CompeteAsync(mayAbandon: true));
            Start(r => new ConsulClient(access, r), $"{KeyPrefix}consul", w => w.CompeteAsync(mayAbandon: false));
        }

        if (plan.AbandonsConsulSession)
        {
            Start(r => new ConsulClient(access, r), $"{KeyPrefix}consul-abandoned", w => w.AbandonOnceAsync());
        }

        void Start(Func<Random, ISessionClient> connect, string name, Func<LockWorker, Task> work)
        {
            var random = new Random(unchecked(plan.Seed * 43 + _workers.Count));
            _workers.Add(
                Task.Run(async () =>
                {
                    using var client = connect(random);
                    await work(new LockWorker(client, name, recorder, random, _stop.Token, _abort.Token));
                })
            );
        }
    }

    /// <summary>Opens no more sessions, and waits for a limited time until all have ended.</summary>
    public async Task StopAsync()
    {
        _abort.CancelAfter(ExpiryTimeout);
        await _stop.CancelAsync();
        await Task.WhenAll(_workers);
    }

    public async ValueTask DisposeAsync()
    {
        await _abort.CancelAsync();
        await StopAsync();
        _stop.Dispose();
        _abort.Dispose();
    }
}
