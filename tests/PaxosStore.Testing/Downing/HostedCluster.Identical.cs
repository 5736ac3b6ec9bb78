using System.Net.Http.Json;
using PaxosStore.Client;
using PaxosStore.Testing.Processes;
using Host = PaxosStore.Testing.Downing.PacketNetwork.Host;

namespace PaxosStore.Testing.Downing;

// Instances that share one configuration, and have no seed nodes. The first three hosts are the store's members,
// because the configuration names them, and all others are its clients.
internal sealed partial class HostedCluster
{
    public const int IdenticalShards = 4;

    private const string DataDirectory = "store";

    /// <summary>Gets all hosts of identical instances. <see cref="Nodes"/> has those that run.</summary>
    public IReadOnlyList<Host> Hosts { get; private set; } = [];

    public string[] Endpoints => [.. Members.Select(ClientUrlOf)];

    /// <summary>
    /// Creates the hosts for identical instances, and starts none. The files stay unless a run has passed.
    /// </summary>
    public static async Task<HostedCluster> PrepareIdenticalAsync(int hosts)
    {
        Target.Application.RequirePresent();
        var cluster = new HostedCluster(await PacketNetwork.CreateAsync(), usesResolver: false) { KeepsFiles = true };
        cluster.Hosts = await cluster.AddHostsAsync("n", hosts);
        cluster.Members = [.. cluster.Hosts.Take(3)];
        return cluster;
    }

    public PaxosStoreClient CreateClient() => new(Endpoints);

    /// <summary>Returns what all instances have logged, also those that have stopped.</summary>
    public IEnumerable<string> ReadLogs() => Hosts.Select(LogOf).Where(File.Exists).SelectMany(File.ReadLines);

    /// <summary>
    /// Starts instances. They differ only in what a host gives them: its name, its address and its disk.
    /// </summary>
    public void StartInstances(params IReadOnlyList<Host> hosts)
    {
        foreach (var host in hosts)
        {
            string[] command =
            [
                .. host.Enter,
                .. (string[])["unshare", "--uts", "sh", "-ec", "hostname \"$0\"; exec \"$@\"", host.Name],
                .. ApplicationOn(host),
                $"--app-shards={IdenticalShards}",
                "--app-diaries=true",
                $"--data-dir={DataDirectory}",
                "--listen-client-urls=http://0.0.0.0:2379",
                "--listen-peer-urls=http://0.0.0.0:2380",
                InitialCluster,
            ];
            var disk = Directory.CreateDirectory(Path.Combine(Folder, host.Name));
            _processes[host] = new BackgroundProcess(LogOf(host), command, disk.FullName);
        }

        Nodes = [.. Nodes.Union(hosts)];
    }

    /// <summary>
    /// Stops instances at the same moment. Throws if one has exited by itself, or does not stop cleanly.
    /// </summary>
    public async Task StopInstancesAsync(int signal, params IReadOnlyList<Host> hosts)
    {
        ThrowIfAnyHasExited();
        Nodes = [.. Nodes.Except(hosts)];
        await Task.WhenAll(hosts.Select(host => _processes[host].StopAsync(signal))).WaitAsync(MaxWait);
        foreach (var host in hosts)
        {
            _processes.Remove(host, out var stopped);
            using var process = stopped!;
            Assert.True(signal == Signals.Kill || process.ExitCode == 0, $"{LogOf(host)} ends in {process.ExitCode}");
        }
    }

    public void EraseDisk(Host host) =>
        Directory.Delete(Path.Combine(Folder, host.Name, DataDirectory), recursive: true);

    /// <summary>Returns whether the running instances are one cluster at rest, and three members have a vote.</summary>
    public Task<bool> IsReadyAsync()
    {
        ThrowIfAnyHasExited();
        return IsWholeAsync();
    }

    public Task WaitReadyAsync() =>
        Poll.UntilAsync(
            "all instances are in one Akka cluster, and all members vote",
            IsReadyAsync,
            MaxWait,
            () => $"the logs are in {Folder}",
            interval: TimeSpan.FromMilliseconds(500)
        );

    /// <summary>Returns the names of the nodes that take themselves for members of a cluster.</summary>
    public async Task<string[]> ListUpNodesAsync() =>
        [
            .. (await Task.WhenAll(Nodes.Select(node => AskAsync<string[]>(node, FacadeProtocol.SelfPath)))).SelectMany(
                names => names ?? []
            ),
        ];

    /// <summary>Sends a text to an entity through a node. Returns null without an acknowledgement.</summary>
    public async Task<DiaryAnswer?> AppendAsync(Host node, DiaryCall call)
    {
        try
        {
            using var response = await _http.PostAsJsonAsync(UrlOf(node, FacadeProtocol.DiaryPath), call);
            return await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<DiaryAnswer>();
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            // The node is stopping.
            return null;
        }
    }

    public async Task<string[]> ReadDiaryAsync(string id)
    {
        string[]? events = null;
        await Poll.UntilAsync($"the events of {id} are read", async () =>
            (events = await AskAsync<string[]>(Nodes[0], $"{FacadeProtocol.DiaryPath}/{id}")) is not null
        );
        return events!;
    }

    private void ThrowIfAnyHasExited() =>
        Assert.All(Nodes, node => Assert.False(_processes[node].HasExited, $"{LogOf(node)} ends in an exit"));
}
