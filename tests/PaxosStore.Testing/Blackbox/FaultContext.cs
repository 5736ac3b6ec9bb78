using System.Collections.Concurrent;
using PaxosStore.Testing.Blackbox.Faults;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>The start and end time of a fault, on the history's clock.</summary>
internal sealed record FaultMark(string What, string Members, long From, long To);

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
    private readonly Lock _gate = new();
    private Task _databaseFaults = Task.CompletedTask;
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

    /// <summary>Gets the violations that the harness observed on members, even if no client noticed them.</summary>
    public IReadOnlyCollection<string> Violations => _violations;

    /// <summary>Runs a fault of a database after the earlier ones, because each needs a server that runs.</summary>
    public Task DisturbDatabaseAsync(Func<Task> fault)
    {
        lock (_gate)
        {
            return _databaseFaults = RunAfterAsync(_databaseFaults, fault);
        }
    }

    /// <summary>Runs a change of the members after the earlier ones. Two at once could cost the quorum.</summary>
    public Task ChangeMembersAsync(Func<Task> change)
    {
        lock (_gate)
        {
            return _memberChanges = RunAfterAsync(_memberChanges, change);
        }
    }

    public void AddViolation(string what) => _violations.Enqueue(what);

    public void Mark(string what, string members, long from) =>
        _marks.Enqueue(new FaultMark(what, members, from, HistoryRecorder.Now));

    /// <summary>Returns the current members in random order.</summary>
    public MemberProcess[] Shuffle()
    {
        var members = cluster.Members.ToArray();
        lock (_random)
        {
            _random.Shuffle(members);
        }

        return members;
    }

    /// <summary>Returns true or false at random.</summary>
    public bool Toss()
    {
        lock (_random)
        {
            return _random.Next(2) == 0;
        }
    }

    /// <summary>Resolves a fault's target to the current members. A single member also counts as a follower.</summary>
    public IReadOnlyList<MemberProcess> Find(string target)
    {
        var members = cluster.Members;
        var shuffled = Shuffle();
        var leader = members.FirstOrDefault(n => n.Name == leaders.Current) ?? shuffled[0];
        return target switch
        {
            "all" => members,
            "majority" => [.. shuffled.Take(members.Length / 2 + 1)],
            "minority" => [.. shuffled.OrderBy(n => n != leader).Take((members.Length - 1) / 2)],
            "leader" => [leader],
            "follower" => [shuffled.FirstOrDefault(n => n != leader, leader)],
            _ => [members.FirstOrDefault(n => n.Name == target) ?? shuffled[0]],
        };
    }

    /// <summary>Reserves the target's members for one fault, except those that another fault has reserved.</summary>
    public IReadOnlyList<MemberProcess> Reserve(string target) => [.. Find(target).Where(TryReserve)];

    /// <summary>Reserves one member, if it runs and no other fault has reserved it.</summary>
    public bool TryReserve(MemberProcess member) => member.IsRunning && _reserved.TryAdd(member, true);

    /// <summary>Releases members, and starts those that are down and not removed.</summary>
    public void Release(IEnumerable<MemberProcess> members)
    {
        foreach (var member in members)
        {
            if (!member.IsRunning && cluster.Members.Contains(member))
            {
                member.Start();
            }

            _reserved.TryRemove(member, out _);
        }
    }

    /// <summary>Reports and restarts members that exit unexpectedly.</summary>
    public async Task MonitorMembersAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            foreach (
                var member in cluster.Members.Where(n =>
                    n is { WasStarted: true, IsRunning: false } && _reserved.TryAdd(n, true)
                )
            )
            {
                // A fault may have released the member, and started it again, a moment ago.
                if (!member.IsRunning && cluster.Members.Contains(member))
                {
                    AddViolation($"{member} ended unexpectedly: exit code {member.ExitCode}\n{member.LogTail}");
                }

                Release([member]);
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

    private static async Task RunAfterAsync(Task earlier, Func<Task> work)
    {
        await earlier.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        await work();
    }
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

    /// <summary>Gets the headers that send the token to the HTTP facade.</summary>
    public (string, string)[] Headers => Token is { } token ? [("Authorization", $"Bearer {token}")] : [];
}
