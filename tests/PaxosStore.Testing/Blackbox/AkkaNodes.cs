using System.Net.Http.Json;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>
/// The Akka cluster of a run whose members are embedded in <c>PaxosStore.Testing.Application</c>. The nodes reach each
/// other through the <see cref="PeerNetwork"/>, so that a partition cuts the Akka cluster as well as the store.
/// </summary>
internal sealed class AkkaNodes : IDisposable
{
    /// <summary>The prefix of the keys of downing, sessions and leases.</summary>
    public const string KeyPrefix = "akka/";

    public const string RemoteAnswers = "answers of another node's facade";
    public const string Downed = "Akka nodes downed";
    public const string Owners = "confirmed owners of the singleton and the shards";
    public const string Fenced = "former owners whose guarded write was refused";
    public const string PlainWorkers = "plain singletons, entities and daemons that worked";
    public const string PlainTakeovers = "those of them that worked on more than one node";

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly (int Driver, int Akka, int Public)[] _ports;

    public AkkaNodes(PeerNetwork network, int count) =>
        _ports = [
            .. Enumerable
                .Range(0, count)
                .Select(index =>
                {
                    var akka = FreePorts.One();
                    return (FreePorts.One(), akka, network.Proxy(akka, member => member.Name == NameOf(index)));
                }),
        ];

    public int Count => _ports.Length;

    public static string NameOf(int index) => $"n{index + 1}";

    /// <summary>Returns how often the downing provider has made a node stop.</summary>
    public static int CountDowned(TestCluster cluster) =>
        ReadLogs(cluster).Count(line => line == FacadeProtocol.DownedLine);

    /// <summary>Counts the work in the nodes' logs, and describes all that ran twice.</summary>
    public static IEnumerable<string> CheckWork(TestCluster cluster, FaultCounts counts)
    {
        var log = ReadLogs(cluster).ToList();
        var (confirmations, plain) = (Confirmation.ReadAll(log).ToList(), PlainWork.ReadAll(log).ToList());
        counts.Add(Owners, confirmations.DistinctBy(owner => (owner.Name, owner.Token)).Count());
        counts.Add(Fenced, log.Count(line => line == FacadeProtocol.FencedLine));
        counts.Add(PlainWorkers, plain.DistinctBy(work => work.Instance).Count());
        var names = cluster.Created.SelectMany(node => PlainWork.ReadAll(ReadLog(node)).DistinctBy(work => work.Name));
        counts.Add(PlainTakeovers, names.CountBy(work => work.Name).Count(nodes => nodes.Value > 1));
        return [.. Confirmation.FindTwoOwners(confirmations), .. PlainWork.FindOverlaps(plain)];
    }

    /// <summary>Returns each time that a singleton or shard of a node was confirmed as the owner.</summary>
    public static IEnumerable<Confirmation> ReadConfirmations(MemberProcess node) =>
        Confirmation.ReadAll(ReadLog(node));

    public Task<int> CountReachableAsync(int index) =>
        _http.GetFromJsonAsync<int>(UrlOf(index, FacadeProtocol.ReachablePath));

    public string[] FlagsOf(int index) =>
        [
            $"--app-driver-port={_ports[index].Driver}",
            $"--app-akka-port={_ports[index].Akka}",
            $"--app-public-port={_ports[index].Public}",
            $"--app-seeds={string.Join(',', _ports.Select(ports => $"127.0.0.1:{ports.Public}"))}",
        ];

    /// <summary>Lets a node send a request to a facade actor.</summary>
    public async Task<FacadeAnswer> CallAsync(int index, FacadeCall call)
    {
        using var limit = new CancellationTokenSource(call.Timeout + TimeSpan.FromSeconds(1));
        using var reply = await _http.PostAsJsonAsync(UrlOf(index, FacadeProtocol.CallPath), call, limit.Token);
        return (await reply.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<FacadeAnswer>(limit.Token))!;
    }

    /// <summary>Waits until all nodes are up in one Akka cluster, and the downing provider has recorded them.</summary>
    public Task WaitJoinedAsync(TestCluster cluster, TimeSpan limit) =>
        Poll.UntilAsync(
            "all nodes are in one Akka cluster",
            async () =>
            {
                var views = await Task.WhenAll(Enumerable.Range(0, Count).Select(ListNodesAsync));
                return views.All(view => view.Length == Count && view.SequenceEqual(views[0]));
            },
            limit,
            cluster.LogTails,
            interval: TimeSpan.FromMilliseconds(200)
        );

    public void Dispose() => _http.Dispose();

    private static IEnumerable<string> ReadLogs(TestCluster cluster) => cluster.Created.SelectMany(ReadLog);

    private static IEnumerable<string> ReadLog(MemberProcess node) =>
        node.WasStarted ? File.ReadLines(node.LogFile) : [];

    private Uri UrlOf(int index, string path) => new($"http://127.0.0.1:{_ports[index].Driver}{path}");

    private async Task<string[]> ListNodesAsync(int index)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(5));
        try
        {
            return (await _http.GetFromJsonAsync<string[]>(UrlOf(index, FacadeProtocol.NodesPath), limit.Token))!;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            // The node is down, is starting, or can't read the store.
            return [];
        }
    }
}
