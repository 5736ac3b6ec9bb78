using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing;

/// <summary>
/// Runs Debian's ZooKeeper as a single server on a free port in a temporary folder. Disposal kills the process and
/// deletes the folder.
/// </summary>
public sealed class RealZooKeeper : IAsyncDisposable
{
    private const string Jar = "/usr/share/java/zookeeper.jar";
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(90);

    private readonly BackgroundProcess _process;
    private readonly string _folder;

    private RealZooKeeper(BackgroundProcess process, string folder, int port)
    {
        _process = process;
        _folder = folder;
        Port = port;
    }

    /// <summary>Gets the port for clients, on loopback.</summary>
    public int Port { get; }

    /// <summary>Gets the directory with the snapshots and logs.</summary>
    public string DataDirectory => _folder;

    /// <summary>Skips or fails the test if the server is not installed.</summary>
    public static void Require()
    {
        Programs.Require("java");
        Programs.Require(Jar);
    }

    /// <summary>
    /// Starts ZooKeeper with TTL nodes and all four-letter commands enabled, and waits until it serves requests. The
    /// server does not sync its log, so it is unsuitable for benchmarks.
    /// </summary>
    /// <param name="tickMs">The tick time in milliseconds. Session timeouts range from 2 to 20 ticks.</param>
    /// <param name="properties">Java system properties, such as <c>zookeeper.enforceQuota=true</c>.</param>
    public static async Task<RealZooKeeper> StartAsync(int tickMs = 2000, params string[] properties)
    {
        var port = FreePorts.One();
        var folder = Directory.CreateTempSubdirectory("paxosstore-zookeeper-").FullName;
        var file = Path.Combine(folder, "zoo.cfg");
        await File.WriteAllLinesAsync(
            file,
            [
                $"tickTime={tickMs}",
                $"dataDir={folder}",
                $"clientPort={port}",
                "clientPortAddress=127.0.0.1",
                "maxClientCnxns=0",
                "4lw.commands.whitelist=*",
                "admin.enableServer=false",
                "forceSync=no",
                "preAllocSize=1024",
            ]
        );
        string[] arguments =
        [
            "-Xmx256m",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "-XX:-UsePerfData",
            "-Dfile.encoding=UTF-8",
            "-Dzookeeper.extendedTypesEnabled=true",
            .. properties.Select(p => "-D" + p),
            "-cp",
            Jar,
            "org.apache.zookeeper.server.ZooKeeperServerMain",
            file,
        ];
        var process = new BackgroundProcess(Path.Combine(folder, "log"), ["java", .. arguments]);
        var server = new RealZooKeeper(process, folder, port);
        var hasEndedOrServes = await Poll.TryUntilAsync(
            async () => server._process.HasExited || await server.IsServingAsync(),
            StartTimeout,
            TimeSpan.FromMilliseconds(100)
        );
        if (hasEndedOrServes && !server._process.HasExited)
        {
            return server;
        }

        var log = process.Log;
        await server.DisposeAsync();
        throw new InvalidOperationException($"ZooKeeper ended or did not serve within {StartTimeout}:\n{log}");
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _process.StopAsync(Signals.Kill);
        _process.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    private async Task<bool> IsServingAsync()
    {
        try
        {
            // A server that is still starting may leave the connection open.
            return await ZkClient.WordAsync(Port, "isro").WaitAsync(TimeSpan.FromSeconds(1)) == "rw";
        }
        catch (Exception e) when (e is IOException or TimeoutException)
        {
            return false;
        }
    }
}
