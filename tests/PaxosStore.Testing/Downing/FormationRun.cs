using System.Diagnostics;
using PaxosStore.Testing.Processes;
using Host = PaxosStore.Testing.Downing.PacketNetwork.Host;

namespace PaxosStore.Testing.Downing;

/// <summary>
/// Starts five identical instances at the same moment, and strikes them with kills, a partition, an outage of the store
/// and a restore. Two clusters must never hold leases together, and one must remain a minute after the faults.
/// </summary>
/// <remarks>
/// Random faults seldom make a second cluster, so an odd seed does that on purpose. It cuts off the two clients, and
/// restarts all members, which find nobody and start anew. The restore then brings back the first cluster's record.
/// </remarks>
internal sealed class FormationRun
{
    private const int Size = 5;
    private const int PeerPort = 2380;

    private static readonly TimeSpan Settling = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly int[] KillSizes = [1, 1, 2, 3, Size];

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly LeaseHistory _leases = new();
    private readonly HostedCluster _cluster;
    private readonly Random _random;
    private readonly Action<string> _output;

    private FormationRun(HostedCluster cluster, int seed, Action<string> output)
    {
        _cluster = cluster;
        _random = new Random(seed);
        _output = output;
    }

    private string Backup => Path.Combine(_cluster.Folder, "backup.snapshot");

    /// <summary>Returns the violations. If there are any, or the run throws, its files stay.</summary>
    public static async Task<List<string>> RunAsync(int seed, Action<string> output, bool keepsFiles = false)
    {
        await using var cluster = await HostedCluster.PrepareIdenticalAsync(Size);
        var run = new FormationRun(cluster, seed, output);
        run.Tell($"seed {seed} starts {Size} instances in {cluster.Folder}");
        var violations = await run.RunAsync(makesRival: seed % 2 != 0);
        cluster.KeepsFiles = keepsFiles || violations.Count > 0;
        return violations;
    }

    private static string NamesOf(IEnumerable<Host> hosts) => string.Join(' ', hosts.Select(host => host.Name).Order());

    private static (Host, Host)[] LinksBetween(IEnumerable<Host> left, IEnumerable<Host> right) =>
        [.. left.SelectMany(_ => right, (a, b) => ((Host, Host)[])[(a, b), (b, a)]).SelectMany(pair => pair)];

    private async Task<List<string>> RunAsync(bool makesRival)
    {
        using var store = _cluster.CreateClient();
        using var stop = new CancellationTokenSource();
        var following = _leases.FollowAsync(store, stop.Token);
        try
        {
            _cluster.StartInstances(_cluster.Hosts);
            await KillAsync(PlanKill(within: 12));
            await WaitAsync("a cluster holds leases", () => _leases.Holders.Count > 0, following);
            await (makesRival ? StrikeWithRivalAsync(following) : StrikeAtRandomAsync());
            return await JudgeAsync(following);
        }
        finally
        {
            await stop.CancelAsync();
            await following.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task StrikeAtRandomAsync()
    {
        var side = Choose(_random.Next(1, 3));
        var (start, length) = (Seconds(0, 15), Seconds(4, 35));
        await ControlAsync("snapshot", "save", Backup);
        await Task.WhenAll(StrikeAsync(kills: 2), PartitionLaterAsync());

        async Task PartitionLaterAsync()
        {
            await Task.Delay(start);
            await PartitionAsync(side, () => Task.Delay(length));
        }
    }

    private async Task StrikeWithRivalAsync(Task following)
    {
        var length = Seconds(0, 20);
        var others = Task.CompletedTask;
        await _cluster.WaitReadyAsync();
        await ControlAsync("snapshot", "save", Backup);
        var former = await _cluster.ListUpNodesAsync();
        await PartitionAsync([.. _cluster.Hosts.Except(_cluster.Members)], async () =>
        {
            await KillAsync(new Kill(TimeSpan.Zero, _cluster.Members, TimeSpan.Zero));
            await WaitAsync("a second cluster holds leases", () => _leases.Holders.Except(former).Any(), following);
            others = StrikeAsync(kills: 1);
            await Task.Delay(length);
        });
        await others;
    }

    /// <summary>
    /// Runs kills, an outage and the restore side by side. It draws all numbers before its first wait.
    /// </summary>
    private Task StrikeAsync(int kills)
    {
        Kill[] planned = [.. Enumerable.Range(0, kills).Select(_ => PlanKill(within: 15))];
        return Task.WhenAll(
            KillInTurnAsync(),
            CutStoreAsync(Seconds(0, 15), Seconds(3, 12)),
            RestoreAsync(Seconds(0, 20))
        );

        async Task KillInTurnAsync()
        {
            foreach (var kill in planned)
            {
                await KillAsync(kill);
            }
        }
    }

    private Kill PlanKill(int within) =>
        new(Seconds(0, within), Choose(KillSizes[_random.Next(KillSizes.Length)]), Seconds(0, 4));

    private async Task KillAsync(Kill kill)
    {
        await Task.Delay(kill.After);
        Tell($"kill -9 of {NamesOf(kill.Hosts)}, and a start after {kill.Pause.TotalSeconds:F0} s");
        await _cluster.StopInstancesAsync(Signals.Kill, kill.Hosts);
        await Task.Delay(kill.Pause);
        _cluster.StartInstances(kill.Hosts);
    }

    private async Task PartitionAsync(Host[] side, Func<Task> meanwhile)
    {
        Tell($"a partition cuts off {NamesOf(side)}");
        await PacketNetwork.LoseAsync(LinksBetween(side, _cluster.Hosts.Except(side)), meanwhile);
        Tell("the partition has ended");
    }

    private async Task CutStoreAsync(TimeSpan after, TimeSpan length)
    {
        await Task.Delay(after);
        Tell($"the members lose each other for {length.TotalSeconds:F0} s");
        var links = _cluster.Members.SelectMany(from => _cluster.Members.Except([from]), (from, to) => (from, to));
        await PacketNetwork.LoseAsync([.. links], () => Task.Delay(length), PeerPort);
    }

    private async Task RestoreAsync(TimeSpan after)
    {
        await Task.Delay(after);
        await ControlAsync("restore", Backup, "--yes", "--no-save");
    }

    /// <summary>Repeats a command until it succeeds, because the other faults can take the store's majority.</summary>
    private async Task ControlAsync(params string[] arguments)
    {
        string[] connection = [$"--endpoints={string.Join(',', _cluster.Endpoints)}", "--timeout=5"];
        ProgramResult? result = null;
        await Poll.UntilAsync(
            $"paxosctl {arguments[0]} succeeds",
            async () =>
            {
                result = await Programs.RunAsync(
                    Target.ControlProgram(),
                    [.. arguments, .. connection],
                    timeout: MaxWait
                );
                return result.ExitCode == 0;
            },
            MaxWait,
            () => $"{result}",
            PollInterval
        );
        Tell($"paxosctl {arguments[0]} has succeeded");
    }

    private async Task<List<string>> JudgeAsync(Task following)
    {
        Tell("the faults have ended");
        List<string> violations = [];

        // If all instances are in one cluster, there is no other. Otherwise a downed node may still be starting again.
        if (!await Poll.TryUntilAsync(_cluster.IsReadyAsync, Settling, PollInterval))
        {
            var up = await _cluster.ListUpNodesAsync();
            var count = FindClusters().Count(cluster => cluster.Overlaps(up));
            Tell($"after a minute, {up.Length} nodes are up in {count} clusters");
            violations.AddRange(count == 1 ? [] : [$"{count} clusters remain a minute after the faults"]);
            await _cluster.WaitReadyAsync();
        }

        Tell("all instances are in one cluster");
        var (since, present) = (Stopwatch.GetTimestamp(), await _cluster.ListUpNodesAsync());
        await WaitAsync("its singleton and all its shards work", IsWorking, following);
        var clusters = FindClusters();
        violations.AddRange(_leases.FindRivals(clusters));
        violations.AddRange(Confirmation.FindTwoOwners(Confirmation.ReadAll(_cluster.ReadLogs())));
        Tell(
            $"{violations.Count} violations; clusters formed: {clusters.Count}, changes of the holders: {_leases.Changes}, "
                + $"nodes downed: {_cluster.Downed}"
        );
        return violations;

        // The history must have come this far too.
        bool IsWorking() =>
            _leases.Holders.Overlaps(present)
            && Confirmation
                .ReadAll(_cluster.ReadLogs())
                .Where(one => one.HeldAt > since)
                .CountBy(one => one.Name)
                .Count()
                == HostedCluster.IdenticalShards + 1;
    }

    private List<HashSet<string>> FindClusters() => Sighting.FindClusters(Sighting.ReadAll(_cluster.ReadLogs()));

    private async Task WaitAsync(string what, Func<bool> condition, Task following)
    {
        // The history ends early only with an exception.
        var wait = Poll.UntilAsync(what, condition, MaxWait, () => $"the logs are in {_cluster.Folder}", PollInterval);
        await await Task.WhenAny(following, wait);
        Tell(what);
    }

    private Host[] Choose(int count) => [.. _cluster.Hosts.OrderBy(_ => _random.Next()).Take(count)];

    private TimeSpan Seconds(int min, int max) => TimeSpan.FromMilliseconds(_random.Next(1000 * min, 1000 * max));

    private void Tell(string text) => _output($"[{_clock.Elapsed:mm\\:ss}] {text}");

    private sealed record Kill(TimeSpan After, IReadOnlyList<Host> Hosts, TimeSpan Pause);
}
