using System.Collections.Concurrent;
using PaxosStore.Testing.Blackbox.Faults;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>The start and end time of a fault, on the history's clock.</summary>
internal sealed record FaultMark(string What, string Nodes, long From, long To);

/// <summary>Gives faults access to the cluster, the peer network and the current leader.</summary>
internal sealed class FaultContext(
    TestCluster cluster,
    PeerNetwork network,
    LeaderTracker leaders,
    FaultCounts counts,
    int seed
)
{
    private readonly ConcurrentDictionary<MemberProcess, bool> _reserved = [];
    private readonly ConcurrentQueue<FaultMark> _marks = [];
    private readonly ConcurrentQueue<string> _violations = [];
    private readonly Random _random = new(seed);
    private readonly Lock _memberChangesGate = new();
    private Task _memberChanges = Task.CompletedTask;

    public TestCluster Cluster => cluster;

    public PeerNetwork Network => network;

    public FaultCounts Counts => counts;

    public LeaderTracker Leaders => leaders;

    /// <summary>Gets the clients' token while authentication is enabled.</summary>
    public Credentials Credentials { get; init; } = new();

    /// <summary>Gets or sets the restore that may have taken effect. A run has at most one.</summary>
    public RestoreCall? Restore { get; set; }

    /// <summary>Gets the faults so far.</summary>
    public IReadOnlyCollection<FaultMark> Marks => _marks;

    /// <summary>Gets the violations that the harness observed on nodes, even if no client noticed them.</summary>
    public IReadOnlyCollection<string> Violations => _violations;

    /// <summary>Runs a change of the members after the earlier ones. Two at once could cost the quorum.</summary>
    public Task ChangeMembersAsync(Func<Task> change)
    {
        lock (_memberChangesGate)
        {
            return _memberChanges = RunAfterAsync(_memberChanges);
        }

        async Task RunAfterAsync(Task earlier)
        {
            await earlier.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            await change();
        }
    }

    public void AddViolation(string what) => _violations.Enqueue(what);

    public void Mark(string what, string nodes, long from) =>
        _marks.Enqueue(new FaultMark(what, nodes, from, HistoryRecorder.Now));

    /// <summary>Returns the current nodes in random order.</summary>
    public MemberProcess[] Shuffle()
    {
        var nodes = cluster.Nodes.ToArray();
        lock (_random)
        {
            _random.Shuffle(nodes);
        }

        return nodes;
    }

    /// <summary>Returns true or false at random.</summary>
    public bool Toss()
    {
        lock (_random)
        {
            return _random.Next(2) == 0;
        }
    }

    /// <summary>Resolves a fault's target to the current nodes. A single member also counts as a follower.</summary>
    public IReadOnlyList<MemberProcess> Find(string target)
    {
        var nodes = cluster.Nodes;
        var shuffled = Shuffle();
        var leader = nodes.FirstOrDefault(n => n.Name == leaders.Current) ?? shuffled[0];
        return target switch
        {
            "all" => nodes,
            "majority" => [.. shuffled.Take(nodes.Length / 2 + 1)],
            "minority" => [.. shuffled.OrderBy(n => n != leader).Take((nodes.Length - 1) / 2)],
            "leader" => [leader],
            "follower" => [shuffled.FirstOrDefault(n => n != leader, leader)],
            _ => [nodes.FirstOrDefault(n => n.Name == target) ?? shuffled[0]],
        };
    }

    /// <summary>Reserves the target's nodes for one fault, except those that another fault has reserved.</summary>
    public IReadOnlyList<MemberProcess> Reserve(string target) => [.. Find(target).Where(TryReserve)];

    /// <summary>Reserves one node, if it runs and no other fault has reserved it.</summary>
    public bool TryReserve(MemberProcess node) => node.IsRunning && _reserved.TryAdd(node, true);

    /// <summary>Releases nodes, and starts those that are down and still members.</summary>
    public void Release(IEnumerable<MemberProcess> nodes)
    {
        foreach (var node in nodes)
        {
            if (!node.IsRunning && cluster.Nodes.Contains(node))
            {
                node.Start();
            }

            _reserved.TryRemove(node, out _);
        }
    }

    /// <summary>Reports and restarts nodes that exit unexpectedly.</summary>
    public async Task MonitorNodesAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            foreach (
                var node in cluster.Nodes.Where(n =>
                    n is { WasStarted: true, IsRunning: false } && _reserved.TryAdd(n, true)
                )
            )
            {
                // A fault may have released the node, and started it again, a moment ago.
                if (!node.IsRunning && cluster.Nodes.Contains(node))
                {
                    AddViolation($"{node} ended unexpectedly: exit code {node.ExitCode}\n{node.LogTail}");
                }

                Release([node]);
            }

            await Task.WhenAny(Task.Delay(100, stop));
        }
    }

    /// <summary>Waits for the duration of a fault, or until all faults are healed.</summary>
    public static Task WaitAsync(PlannedFault fault, CancellationToken heal) =>
        WaitAsync(TimeSpan.FromSeconds(fault.Seconds), heal);

    /// <summary>Waits for a time, or until all faults are healed.</summary>
    public static async Task WaitAsync(TimeSpan time, CancellationToken heal) =>
        await Task.WhenAny(Task.Delay(time, heal));
}

/// <summary>The credentials of the clients.</summary>
internal sealed class Credentials
{
    private string? _token;

    /// <summary>Gets or sets the token; null while authentication is disabled.</summary>
    public string? Token
    {
        get => Volatile.Read(ref _token);
        set => Volatile.Write(ref _token, value);
    }
}
