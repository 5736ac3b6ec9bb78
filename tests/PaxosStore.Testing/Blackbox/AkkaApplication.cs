using System.Diagnostics;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>Three processes of <c>PaxosStore.Testing.Application</c> whose singleton and shards write.</summary>
internal sealed class AkkaApplication : IAsyncDisposable
{
    private const int Size = 3;

    private static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(4);

    private readonly PeerNetwork _network = new(new FaultCounts());
    private readonly int _shards;

    /// <param name="store">The store, or null for embedded members.</param>
    /// <param name="failover">The failover time in seconds, "default", or "akka" for Akka's resolver.</param>
    /// <param name="shards">The number of shards.</param>
    public AkkaApplication(TestCluster? store, string failover, int shards)
    {
        _shards = shards;
        Nodes = new AkkaNodes(_network, Size);
        string[] flags = [$"--app-failover={failover}", $"--app-shards={shards}", "--app-writes=true"];
        var endpoints = store?.Members.Select(member => member.ClientUrl);
        string[] storeFlag = endpoints is null ? [] : [$"--app-store={string.Join(',', endpoints)}"];
        Processes = TestCluster.Prepare(
            new ClusterPlan("akka", Size)
            {
                Target = Target.Application,
                Ports = _network.NewPorts,
                FlagsOf = index => [.. Nodes.FlagsOf(index), .. flags, .. storeFlag],
            }
        );
        _network.Serve(() => Processes.Created);
    }

    public AkkaNodes Nodes { get; }

    public TestCluster Processes { get; }

    /// <summary>Starts the nodes, and waits until they form a cluster whose singleton and shards write.</summary>
    public async Task StartAsync()
    {
        Processes.Members.ToList().ForEach(node => node.Start());
        await Nodes.WaitJoinedAsync(Processes, MaxWait);
        await WaitWritingAsync(Processes.Members, Stopwatch.GetTimestamp());
    }

    /// <summary>Restarts each node as a rolling deploy does. Completes as soon as the last one is up.</summary>
    public async Task RestartInTurnAsync()
    {
        foreach (var (index, node) in Processes.Members.Index())
        {
            await node.StopAsync(MaxWait);
            node.Start();
            await node.WaitReadyAsync(MaxWait);
            await Poll.UntilAsync($"{node} is up", () => IsUpAsync(index), MaxWait, Processes.LogTails);
        }

        async Task<bool> IsUpAsync(int index)
        {
            try
            {
                return await Nodes.CountReachableAsync(index) == Size;
            }
            catch (HttpRequestException)
            {
                // A first seed that hears no reply in time forms a second cluster, downs itself and starts again.
                return false;
            }
        }
    }

    /// <summary>Returns the node on which a singleton or shard has written last.</summary>
    public MemberProcess OwnerOf(string name) =>
        Processes.Members.MaxBy(node =>
            AkkaNodes.ReadConfirmations(node).LastOrDefault(write => write.Name == name)?.AnsweredAt ?? 0
        )!;

    /// <summary>Drops all traffic between a node and the others. A separate store stays within its reach.</summary>
    public void Isolate(MemberProcess node)
    {
        var stalled = new LinkRule { Stalled = true };
        _network.Impose(stalled, from => from == node, to => to != node);
        _network.Impose(stalled, from => from != node, to => to == node);
    }

    /// <summary>Waits until the singleton and each shard have written on one of these nodes.</summary>
    /// <returns>The times until the singleton's first write, and until the last shard's.</returns>
    public async Task<(TimeSpan Singleton, TimeSpan Shards)> WaitWritingAsync(
        IReadOnlyList<MemberProcess> nodes,
        long since
    )
    {
        Dictionary<string, TimeSpan> first = [];
        await Poll.UntilAsync(
            "the singleton and all shards write",
            () =>
            {
                first = nodes
                    .SelectMany(AkkaNodes.ReadConfirmations)
                    .Where(write => write.HeldAt > since)
                    .GroupBy(write => write.Name, write => Stopwatch.GetElapsedTime(since, write.AnsweredAt))
                    .ToDictionary(writes => writes.Key, writes => writes.Min());
                return Task.FromResult(first.Count == _shards + 1);
            },
            MaxWait,
            Processes.LogTails,
            interval: TimeSpan.FromSeconds(1)
        );
        first.Remove(Confirmation.Singleton, out var singleton);
        return (singleton, first.Values.Max());
    }

    public async ValueTask DisposeAsync()
    {
        await Processes.DisposeAsync();
        Nodes.Dispose();
        _network.Dispose();
    }
}
