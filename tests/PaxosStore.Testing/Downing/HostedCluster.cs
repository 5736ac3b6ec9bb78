using System.Net.Http.Json;
using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Testing.Processes;
using Host = PaxosStore.Testing.Downing.PacketNetwork.Host;

namespace PaxosStore.Testing.Downing;

/// <summary>The cluster that meets a fault.</summary>
/// <param name="Nodes">The number of Akka nodes.</param>
/// <param name="IsEmbedded">Whether each node embeds a member. Otherwise three servers form the store.</param>
internal sealed record Deployment(int Nodes, bool IsEmbedded)
{
    public override string ToString() => $"{(IsEmbedded ? "embedded" : "separate")}-{Nodes}";
}

/// <summary>Nodes of <c>PaxosStore.Testing.Application</c> and their store, each on a host of its own.</summary>
internal sealed partial class HostedCluster : IAsyncDisposable
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(4);
    private static readonly TimeSpan MaxAnswerTime = TimeSpan.FromSeconds(2);

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = MaxAnswerTime };
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("downing-");
    private readonly Dictionary<Host, BackgroundProcess> _processes = [];
    private readonly PacketNetwork _network;
    private readonly bool _usesResolver;

    private HostedCluster(PacketNetwork network, bool usesResolver)
    {
        _network = network;
        _usesResolver = usesResolver;
    }

    public IReadOnlyList<Host> Nodes { get; private set; } = [];

    /// <summary>Gets the hosts of the store's members, which are the nodes if those embed them.</summary>
    public IReadOnlyList<Host> Members { get; private set; } = [];

    /// <summary>Gets or sets whether the logs stay after the disposal.</summary>
    public bool KeepsFiles { get; set; }

    public string Folder => _directory.FullName;

    /// <summary>Gets the number of nodes that have stopped because they were downed.</summary>
    public int Downed => Nodes.Count(node => File.ReadLines(LogOf(node)).Contains(FacadeProtocol.DownedLine));

    private string InitialCluster =>
        $"--initial-cluster={string.Join(',', Members.Select(member => $"{member.Name}=http://{member.Address}:2380"))}";

    /// <param name="deployment">The nodes and the store.</param>
    /// <param name="usesResolver">Whether the nodes use Akka's defaults, or else <c>WithPaxosFailover()</c>.</param>
    public static async Task<HostedCluster> StartAsync(Deployment deployment, bool usesResolver)
    {
        Target.Application.RequirePresent();
        var cluster = new HostedCluster(await PacketNetwork.CreateAsync(), usesResolver);
        try
        {
            cluster.Nodes = await cluster.AddHostsAsync("n", deployment.Nodes);
            cluster.Members = deployment.IsEmbedded ? cluster.Nodes : await cluster.AddHostsAsync("s", 3);
            foreach (var host in cluster.Members.Union(cluster.Nodes))
            {
                cluster.Start(host, seeds: cluster.Nodes);
            }

            await cluster.WaitWholeAsync();
            return cluster;
        }
        catch
        {
            cluster.KeepsFiles = true;
            await cluster.DisposeAsync();
            throw;
        }
    }

    public IEnumerable<Confirmation> ReadConfirmations() =>
        Nodes.SelectMany(node => Confirmation.ReadAll(File.ReadLines(LogOf(node))));

    public void Signal(Host host, int signal) => _processes[host].Signal(signal);

    /// <summary>Stops a process and starts it again, and waits until the store and the cluster are whole.</summary>
    public async Task RestartAsync(Host host, int signal)
    {
        using (var process = _processes[host])
        {
            await process.StopAsync(signal);
        }

        // A first seed node that gets no answer in time would form a second cluster.
        Start(host, seeds: [.. Nodes.Except([host])]);
        await WaitWholeAsync();
    }

    public async Task<Host> FindLeaderAsync()
    {
        var statuses = await Task.WhenAll(Members.Select(GetStatusAsync));
        return Members.Zip(statuses).First(member => member.Second?.Leader == member.Second?.Header.MemberId).First;
    }

    /// <summary>Returns whether each node sees all nodes up and reachable. It does not ask the store.</summary>
    public async Task<bool> IsReachableAsync() =>
        (await Task.WhenAll(Nodes.Select(node => AskAsync<int>(node, FacadeProtocol.ReachablePath)))).All(count =>
            count == Nodes.Count
        );

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _processes.Values)
        {
            process.Dispose();
        }

        _http.Dispose();
        await _network.DisposeAsync();
        if (!KeepsFiles)
        {
            _directory.Delete(recursive: true);
        }
    }

    private static string ClientUrlOf(Host member) => $"http://{member.Address}:2379";

    private static Uri UrlOf(Host node, string path) => new($"http://{node.Address}:8080{path}");

    private static string[] ApplicationOn(Host host) =>
        [
            .. Target.Application.Command,
            $"--app-host={host.Address}",
            "--app-driver-port=8080",
            "--app-akka-port=4053",
            "--app-public-port=4053",
        ];

    private static async Task<StatusResponse?> GetStatusAsync(Host member)
    {
        using var client = new MemberClient(member.Name, ClientUrlOf(member));
        try
        {
            await client.ReadRevisionAsync(MaxAnswerTime);
            return await client.Maintenance.StatusAsync(new(), deadline: MemberClient.Within(MaxAnswerTime));
        }
        catch (RpcException)
        {
            // The member is starting, or has no leader.
            return null;
        }
    }

    private string LogOf(Host host) => Path.Combine(Folder, $"{host.Name}.log");

    private async Task<List<Host>> AddHostsAsync(string prefix, int count)
    {
        List<Host> hosts = [];
        while (hosts.Count < count)
        {
            hosts.Add(await _network.AddHostAsync($"{prefix}{hosts.Count + 1}"));
        }

        return hosts;
    }

    private void Start(Host host, IEnumerable<Host> seeds)
    {
        string[] store = Members.Contains(host)
            ?
            [
                $"--name={host.Name}",
                $"--data-dir={Path.Combine(Folder, host.Name)}",
                $"--listen-client-urls={ClientUrlOf(host)}",
                $"--advertise-client-urls={ClientUrlOf(host)}",
                $"--listen-peer-urls=http://{host.Address}:2380",
                $"--initial-advertise-peer-urls=http://{host.Address}:2380",
                InitialCluster,
            ]
            : [$"--app-store={string.Join(',', Members.Select(ClientUrlOf))}"];
        string[] program = Nodes.Contains(host)
            ?
            [
                .. ApplicationOn(host),
                $"--app-seeds={string.Join(',', seeds.Select(seed => $"{seed.Address}:4053"))}",
                $"--app-failover={(_usesResolver ? "akka" : "default")}",
                "--app-shards=2",
            ]
            : Target.PaxosStore.Command;
        _processes[host] = new BackgroundProcess(LogOf(host), [.. host.Enter, .. program, .. store]);
    }

    private Task WaitWholeAsync() =>
        Poll.UntilAsync(
            "all members serve and vote, and all nodes are in one Akka cluster",
            IsWholeAsync,
            MaxWait,
            () => $"the logs are in {Folder}",
            interval: TimeSpan.FromMilliseconds(500)
        );

    private async Task<bool> IsWholeAsync()
    {
        var views = await Task.WhenAll(Nodes.Select(node => AskAsync<string[]>(node, FacadeProtocol.NodesPath)));
        return views.All(view => view?.Length == Nodes.Count)
            && (await Task.WhenAll(Members.Select(GetStatusAsync))).All(status => status is { IsLearner: false });
    }

    private async Task<T?> AskAsync<T>(Host node, string path)
    {
        try
        {
            return await _http.GetFromJsonAsync<T>(UrlOf(node, path));
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            // The node is down, paused or starting.
            return default;
        }
    }
}
