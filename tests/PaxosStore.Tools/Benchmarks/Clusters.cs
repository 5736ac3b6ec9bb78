using System.Diagnostics;
using System.Net.NetworkInformation;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>A temporary three-node cluster on the default ports.</summary>
internal abstract class BenchmarkCluster(string name)
{
    public static readonly IReadOnlyList<int> ClientPorts = [2379, 22379, 32379];

    public string Name => name;

    /// <summary>Throws if a client port is in use.</summary>
    public static void RequirePorts()
    {
        var taken = ClientPorts.Where(IsTaken).ToArray();
        if (taken.Length > 0)
        {
            throw new InvalidOperationException(
                $"port {string.Join(", ", taken)} is already in use; stop that server first (scripts/cluster.sh down)"
            );
        }
    }

    /// <summary>Starts a fresh cluster.</summary>
    public async Task UpAsync()
    {
        await StartAsync();
        await WaitServingAsync();
    }

    /// <summary>Stops the cluster and deletes its data.</summary>
    public abstract Task DownAsync();

    protected abstract Task StartAsync();

    /// <summary>Returns the resident memory of all nodes.</summary>
    public double ResidentMegabytes() => Pids().Sum(pid => ReadResidentMegabytes(pid));

    protected abstract IEnumerable<int> Pids();

    protected virtual async Task WaitServingAsync()
    {
        var stopwatch = Stopwatch.StartNew();
        foreach (var port in ClientPorts)
        {
            using var channel = GrpcChannel.ForAddress($"http://127.0.0.1:{port}");
            var kv = new KV.KVClient(channel);
            while (true)
            {
                try
                {
                    await kv.RangeAsync(
                        new RangeRequest { Key = ByteString.CopyFromUtf8("ready?") },
                        deadline: Deadline.After(TimeSpan.FromSeconds(2))
                    );
                    break;
                }
                catch (RpcException) when (stopwatch.Elapsed < TimeSpan.FromSeconds(60))
                {
                    await Task.Delay(100);
                }
            }
        }
    }

    private static bool IsTaken(int port) =>
        IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Any(l => l.Port == port);

    private static double ReadResidentMegabytes(int pid)
    {
        if (!Directory.Exists($"/proc/{pid}"))
        {
            throw new InvalidOperationException($"the node with process id {pid} died under load");
        }

        var line = File.ReadLines($"/proc/{pid}/status").First(l => l.StartsWith("VmRSS:", StringComparison.Ordinal));
        return long.Parse(line.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries)[1]) / 1024.0;
    }
}

/// <summary>A real etcd.</summary>
internal sealed class EtcdCluster() : ReferenceCluster("etcd")
{
    protected override string[] PrepareCommandLine(int i, string directory)
    {
        var members = string.Join(',', ClientPorts.Select((p, j) => $"e{j}=http://127.0.0.1:{p + 1}"));
        string client = $"http://127.0.0.1:{ClientPorts[i]}",
            peer = $"http://127.0.0.1:{ClientPorts[i] + 1}";
        return
        [
            "etcd",
            "--name",
            $"e{i}",
            "--data-dir",
            directory,
            "--listen-client-urls",
            client,
            "--advertise-client-urls",
            client,
            "--listen-peer-urls",
            peer,
            "--initial-advertise-peer-urls",
            peer,
            "--initial-cluster",
            members,
            "--quota-backend-bytes",
            "8589934592",
        ];
    }
}

/// <summary>Runs Debian's ZooKeeper with the default heap size of its start script.</summary>
internal sealed class ZooKeeperCluster() : ReferenceCluster("zookeeper")
{
    protected override string[] PrepareCommandLine(int i, string directory)
    {
        var file = Path.Combine(Directory.CreateDirectory(directory).FullName, "zoo.cfg");
        File.WriteAllText(Path.Combine(directory, "myid"), $"{i + 1}");
        File.WriteAllLines(
            file,
            [
                "tickTime=2000",
                "initLimit=10",
                "syncLimit=5",
                "maxClientCnxns=0",
                "admin.enableServer=false",
                $"dataDir={directory}",
                $"clientPort={ZooKeeperLoad.Ports[i]}",
                "clientPortAddress=127.0.0.1",
                .. ClientPorts.Select((p, j) => $"server.{j + 1}=127.0.0.1:{p}:{p + 1}"),
            ]
        );
        return
        [
            "java",
            "-Xmx1000m",
            "-cp",
            "/usr/share/java/zookeeper.jar",
            "org.apache.zookeeper.server.quorum.QuorumPeerMain",
            file,
        ];
    }

    protected override Task WaitServingAsync() => ZooKeeperLoad.WaitServingAsync();
}

/// <summary>Runs a three-node etcd or ZooKeeper cluster for comparison.</summary>
internal abstract class ReferenceCluster(string name) : BenchmarkCluster(name)
{
    private readonly List<Process> _nodes = [];
    private string _directory = "";

    /// <summary>Returns the command line of a node.</summary>
    protected abstract string[] PrepareCommandLine(int i, string directory);

    protected override Task StartAsync()
    {
        _directory = Directory.CreateTempSubdirectory($"bench-{Name}-").FullName;
        for (var i = 0; i < ClientPorts.Count; i++)
        {
            _nodes.Add(
                Process.Start(
                    "/bin/sh",
                    [
                        "-c",
                        "exec \"$@\" >/dev/null 2>&1",
                        Name,
                        .. PrepareCommandLine(i, Path.Combine(_directory, $"{i}")),
                    ]
                )
            );
        }

        return Task.CompletedTask;
    }

    public override async Task DownAsync()
    {
        foreach (var node in _nodes)
        {
            node.Kill();
            await node.WaitForExitAsync();
            node.Dispose();
        }

        _nodes.Clear();
        Directory.Delete(_directory, recursive: true);
    }

    protected override IEnumerable<int> Pids() => _nodes.Select(n => n.Id);
}

/// <summary>A PaxosStore cluster that is started and stopped by shell commands.</summary>
internal sealed class ScriptedPaxosStoreCluster(string up, string down) : BenchmarkCluster("paxosstore")
{
    protected override Task StartAsync() => RunAsync(up);

    public override Task DownAsync() => RunAsync(down);

    protected override IEnumerable<int> Pids()
    {
        var directory = Environment.GetEnvironmentVariable("PAXOSSTORE_DIR") ?? Path.Combine(".data", "cluster");
        return Directory.Exists(directory)
            ? Directory.GetFiles(directory, "n*.pid").Select(f => int.Parse(File.ReadAllText(f)))
            : [];
    }

    private static async Task RunAsync(string command)
    {
        using var process = Process.Start("/bin/sh", ["-c", command + " >&2"]);
        await process.WaitForExitAsync();
        if (process.ExitCode != 0)
        {
            throw new InvalidOperationException($"\"{command}\" exited with code {process.ExitCode}");
        }
    }
}

/// <summary>Deadlines for calls.</summary>
internal static class Deadline
{
    public static DateTime After(TimeSpan limit) => TimeProvider.System.GetUtcNow().UtcDateTime + limit;
}
