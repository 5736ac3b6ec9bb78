using System.Diagnostics;
using PaxosStore.AkkaNet.Downing;
using PaxosStore.AkkaNet.Tests.Scenarios;
using PaxosStore.Testing.Processes;

namespace PaxosStore.AkkaNet.Tests.Samples;

/// <summary>Three processes of a sample, and the checks that must hold around each fault.</summary>
internal sealed class SampleCluster : IAsyncDisposable
{
    private const string BillingKey = "shop/billing";
    private const int LedgerKeys = 5;

    private static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(3);
    private static readonly KeyRange Ledger = KeyRange.Prefix("shop/");

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("paxosstore-shop-");
    private readonly Dictionary<Bytes, Holder> _holders = [];
    private readonly PaxosStoreClient _client;
    private long _checkedRevision;

    /// <param name="servers">The store, or null to run the sample with embedded members.</param>
    public SampleCluster(TestCluster? servers)
    {
        Servers = servers;
        Sample = servers is null ? "Shop.Embedded" : "Shop";
        Nodes = [.. "abc".Select(name => new SampleNode(Sample, $"{name}", _directory.FullName))];
        var endpoints = servers?.Members.Select(server => server.ClientUrl) ?? Nodes.Select(node => node.ClientUrl);
        _client = new PaxosStoreClient([.. endpoints]);
        foreach (var node in Nodes)
        {
            node.Arguments = servers is null ? MemberArguments(node) : [$"--Store={string.Join(',', endpoints)}"];
        }
    }

    public string Sample { get; }

    public TestCluster? Servers { get; }

    public SampleNode[] Nodes { get; }

    /// <summary>The nodes that must keep running. Every wait fails if one of them exits.</summary>
    public SampleNode[] Healthy { get; set; } = [];

    public int Writes { get; private set; }

    public int Handovers { get; private set; }

    public int Renewals { get; private set; }

    public async Task<SampleNode> SingletonHolderAsync()
    {
        var holder = HolderOf((await _client.GetAsync(BillingKey))!);
        return Nodes.Single(node => node.Address == holder.Node.ToString());
    }

    public async Task<SampleNode> EmbeddedLeaderAsync()
    {
        SampleNode? leader = null;
        await UntilAsync("the store has a leader", async () =>
        {
            foreach (var node in Nodes)
            {
                using var member = new PaxosStoreClient(node.ClientUrl);
                var status = await member.Maintenance.GetStatusAsync();
                leader = status.LeaderId == status.MemberId ? node : leader;
            }

            return leader is not null;
        });
        return leader!;
    }

    /// <summary>Waits until the store records exactly these nodes as the survivors.</summary>
    public Task AwaitRecordedAsync(SampleNode[] nodes) =>
        UntilAsync($"the survivors are {string.Join(' ', nodes.AsEnumerable())}", async () =>
        {
            var roster = await ReadRosterAsync();
            var expected = nodes.Select(node => $"127.0.0.1:{node.Port}").Order();
            return roster.Caller is null && roster.Survivors.Select(name => name.Split('#')[0]).SequenceEqual(expected);
        });

    public async Task<Roster> ReadRosterAsync() => (await ReadAsync()).Roster;

    /// <summary>Waits until these nodes write the singleton's key, and then until they write all keys.</summary>
    /// <returns>The clock's time at the end of each wait.</returns>
    public async Task<(TimeSpan Singleton, TimeSpan Shards)> AwaitWorkingAsync(SampleNode[] nodes, Stopwatch clock)
    {
        long? since = null;
        await UntilAsync("the singleton works", async () => await CountWrittenAsync(BillingKey) == 1);
        var singleton = clock.Elapsed;
        await UntilAsync("all shards work", async () => await CountWrittenAsync(Ledger) == LedgerKeys);
        return (singleton, clock.Elapsed);

        async Task<int> CountWrittenAsync(KeyRange keys)
        {
            var result = await _client.RangeAsync(Operation.Get(keys));
            since ??= result.Revision;
            return result.Entries.Count(entry =>
                entry.ModRevision > since && nodes.Any(node => node.Address == HolderOf(entry).Node.ToString())
            );
        }
    }

    /// <summary>Restarts nodes as a supervisor would, until all three form one working cluster.</summary>
    public async Task RecoverAsync()
    {
        await UntilAsync("all nodes form one cluster", async () =>
        {
            Array.ForEach([.. Nodes.Except(Healthy).Where(node => !node.IsRunning)], node => node.Start());
            if (!Nodes.All(node => node.HasJoined))
            {
                return false;
            }

            // The store admits only the sessions of one cluster.
            var reading = await ReadAsync();
            return reading.Sessions.Count == Nodes.Length
                && reading.Sessions.All(node => node.Value.IsAdmitted && reading.Roster.Survivors.Contains(node.Key));
        });
        Healthy = Nodes;
        await AwaitWorkingAsync(Nodes, Stopwatch.StartNew());
        await AwaitRecordedAsync(Nodes);
        await CheckLedgerAsync();
        await CheckSubscriptionsAsync();
    }

    public async Task UntilAsync(string what, Func<Task<bool>> condition)
    {
        PaxosStoreException? outage = null;
        await Poll.UntilAsync(
            what,
            HoldsAsync,
            MaxWait,
            () => $"The logs are in {_directory}. {outage}",
            TimeSpan.FromMilliseconds(250)
        );

        async Task<bool> HoldsAsync()
        {
            var exited = Healthy.FirstOrDefault(node => !node.IsRunning);
            Assert.True(exited is null, $"The healthy node {exited} has exited. The logs are in {_directory}.");
            try
            {
                return await condition();
            }
            catch (PaxosStoreException e) when (e.Error == StoreError.Unavailable)
            {
                outage = e;
                return false;
            }
        }
    }

    public void DeleteFiles()
    {
        Array.ForEach(Nodes, node => node.Kill());
        _directory.Delete(recursive: true);
    }

    public async ValueTask DisposeAsync()
    {
        Array.ForEach(Nodes, node => node.Dispose());
        _client.Dispose();
        await (Servers?.DisposeAsync() ?? ValueTask.CompletedTask);
    }

    private static Holder HolderOf(Entry entry)
    {
        var words = entry.Value.ToString().Split(' ');
        return new Holder(Address.Parse(words[1]), ActorUid: 0, long.Parse(words[0]));
    }

    private async Task<Reading> ReadAsync() =>
        (await new RosterStore(_client, "akka/clusters/shop/").ReadAsync(default, withAnswers: false, default)).Reading;

    // The store's history holds every write that the ledger has accepted.
    private async Task CheckLedgerAsync()
    {
        var last = (await _client.GetAsync(BillingKey))!.ModRevision;
        using var timeout = new CancellationTokenSource(MaxWait);
        await foreach (var change in _client.WatchAsync(Ledger, _checkedRevision + 1, timeout.Token))
        {
            var holder = HolderOf(change.Entry);
            var previous = _holders.GetValueOrDefault(change.Entry.Key, holder);
            Assert.True(
                holder == previous || holder.Token > previous.Token,
                $"{change.Entry.Key} accepted {holder} after {previous}."
            );
            _holders[change.Entry.Key] = holder;
            _checkedRevision = change.Entry.ModRevision;
            Handovers += holder == previous ? 0 : 1;
            Writes++;
            if (_checkedRevision >= last)
            {
                return;
            }
        }
    }

    private async Task CheckSubscriptionsAsync()
    {
        var before = new Subscriptions(Nodes);
        await UntilAsync("all subscriptions renew", () => Task.FromResult(new Subscriptions(Nodes).AreAhead(before)));
        var subscriptions = new Subscriptions(Nodes);
        subscriptions.AssertNothingIsLostOrDoubled();
        Renewals = subscriptions.Renewals;
    }

    private string[] MemberArguments(SampleNode node) =>
        [
            $"--PaxosStore:Name={node.Name}",
            $"--PaxosStore:DataDirectory={Path.Combine(_directory.FullName, node.Name)}",
            $"--PaxosStore:ListenClientUrl={node.ClientUrl}",
            .. Nodes.Select(member => $"--PaxosStore:Members:{member.Name}=http://127.0.0.1:{member.PeerPort}"),
        ];
}
