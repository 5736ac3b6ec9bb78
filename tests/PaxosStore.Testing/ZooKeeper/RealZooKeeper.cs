using System.Collections.Concurrent;
using System.Diagnostics;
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

    private readonly ConcurrentQueue<string?> _output = new();
    private readonly Process _process;
    private readonly string _folder;

    private RealZooKeeper(Process process, string folder, int port)
    {
        _process = process;
        _folder = folder;
        Port = port;
        process.OutputDataReceived += (_, line) => _output.Enqueue(line.Data);
        process.ErrorDataReceived += (_, line) => _output.Enqueue(line.Data);
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
    }

    /// <summary>Gets the port for clients, on loopback.</summary>
    public int Port { get; }

    /// <summary>
    /// Returns the reason why ZooKeeper cannot run here, or null if it can. With <c>PAXOSSTORE_REQUIRE_ALL=1</c>,
    /// throws instead of returning a reason.
    /// </summary>
    public static string? GetSkipReason()
    {
        if (RealEtcd.Find("java") is not null && File.Exists(Jar))
        {
            return null;
        }

        const string reason = $"No java found on the PATH, or no {Jar}: run scripts/install-test-tools.sh.";
        return TestEnvironment.RequiresAll ? throw new InvalidOperationException(reason) : reason;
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
                "extendedTypesEnabled=true",
            ]
        );
        string[] arguments =
        [
            "-Xmx256m",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "-XX:-UsePerfData",
            "-Dfile.encoding=UTF-8",
            .. properties.Select(p => "-D" + p),
            "-cp",
            Jar,
            "org.apache.zookeeper.server.ZooKeeperServerMain",
            file,
        ];
        var start = new ProcessStartInfo(RealEtcd.Find("java")!, arguments)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        var server = new RealZooKeeper(
            Process.Start(start) ?? throw new InvalidOperationException("java did not start."),
            folder,
            port
        );
        var hasEndedOrServes = await Poll.TryUntilAsync(
            async () => server._process.HasExited || await server.IsServingAsync(),
            StartTimeout,
            TimeSpan.FromMilliseconds(100)
        );
        if (hasEndedOrServes && !server._process.HasExited)
        {
            return server;
        }

        await server.DisposeAsync();
        throw new InvalidOperationException(
            $"ZooKeeper ended or did not serve within {StartTimeout}:\n{string.Join('\n', server._output)}"
        );
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _process.Kill();
        await _process.WaitForExitAsync();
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
