using PaxosStore.Testing.Blackbox.Clients;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>
/// Holds one lock of each API through an operator's action while rivals try to take it, and then hands it over. The
/// holders of <see cref="LockWorkload"/> would have left their locks long before a recovery ends.
/// </summary>
internal sealed class LockSuccession(ClusterAccess access)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    private readonly HistoryRecorder _recorder = new();
    private readonly List<string> _losses = [];
    private readonly (string Name, Func<Random, ISessionClient> Connect)[] _locks =
    [
        ("locks/etcd", random => new EtcdLockClient(access, random)),
        ("locks/dotnet", random => new DotNetClient(access, random)),
        (TransactionChecker.LockKey, random => new HttpLockClient(access, new FaultCounts(), random)),
        ("locks/consul", random => new ConsulClient(access, random)),
        ("/lock", random => new ZooKeeperClient(access, random)),
    ];

    /// <summary>Returns the violations of all rounds so far.</summary>
    public IEnumerable<string> Check() =>
        _losses.Concat(SessionChecker.Check(_recorder.SessionSnapshot(), allEnded: true).Violations);

    /// <summary>Runs one round. Each holder must still have its lock after the action.</summary>
    /// <param name="what">The name of the action.</param>
    /// <param name="action">The action.</param>
    /// <param name="timeout">
    /// A shorter timeout for the holders. A busy machine can make them miss it, so only their times judge them then.
    /// </param>
    public async Task HoldThroughAsync(string what, Func<Task> action, TimeSpan? timeout = null)
    {
        using var release = new CancellationTokenSource();
        using var stop = new CancellationTokenSource();
        using var abort = new CancellationTokenSource();
        List<Task> workers = [];
        try
        {
            var began = HistoryRecorder.Now;
            Start(worker => worker.KeepAsync(timeout ?? Limit), release.Token);
            var holders = await WaitForEachLockAsync("is granted", step => step.IsGrant && step.Call > began);
            Start(worker => worker.CompeteAsync(mayAbandon: false), stop.Token);
            await action();

            var ended = HistoryRecorder.Now;
            var seen = await WaitForEachLockAsync("is inspected", step =>
                step is { Step: SessionStep.Inspect, Reply: not null } && step.Call > ended
            );
            _losses.AddRange(
                from pair in holders.Zip(seen)
                where timeout is null && pair.Second.Reply!.Holder != pair.First.Session
                select $"kept: {pair.First.Lock} has the holder {pair.Second.Reply!.Holder ?? "nobody"} after {what}"
            );

            var released = HistoryRecorder.Now;
            await release.CancelAsync();
            await WaitForEachLockAsync("is handed over", step => step.IsGrant && step.Return > released);
        }
        finally
        {
            abort.CancelAfter(Limit);
            await release.CancelAsync();
            await stop.CancelAsync();
            await Task.WhenAll(workers);
        }

        void Start(Func<LockWorker, Task> work, CancellationToken end)
        {
            foreach (var (name, connect) in _locks)
            {
                var random = new Random(workers.Count);
                workers.Add(
                    Task.Run(
                        async () =>
                        {
                            using var client = connect(random);
                            await work(new LockWorker(client, name, _recorder, random, end, abort.Token));
                        },
                        CancellationToken.None
                    )
                );
            }
        }
    }

    private async Task<SessionOperation[]> WaitForEachLockAsync(string what, Func<SessionOperation, bool> isWanted)
    {
        SessionOperation?[] found = [];
        await Poll.UntilAsync($"each lock {what}", () => Task.FromResult(Find()), Limit);
        return found!;

        bool Find()
        {
            var steps = _recorder.SessionSnapshot().Where(isWanted).ToList();
            found = [.. _locks.Select(wanted => steps.Find(step => step.Lock == wanted.Name))];
            return !found.Contains(null);
        }
    }
}
