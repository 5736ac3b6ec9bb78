using PaxosStore.Testing;
using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.Processes;

namespace PaxosStore.AkkaNet.Tests.Samples;

/// <summary>One process of a sample. It gets only addresses, customers and a log level, and no settings.</summary>
internal sealed class SampleNode(string sample, string name, string directory) : IDisposable
{
    private static readonly string[] JoinMessages = ["Welcome from", "is JOINING itself"];

    private BackgroundProcess? _process;
    private int _earlierLog;

    public string Name => name;

    public int Port { get; } = FreePorts.One();

    /// <summary>The port on which an embedded member listens for its peers.</summary>
    public int PeerPort { get; } = FreePorts.One();

    /// <summary>The URL on which an embedded member serves the test.</summary>
    public string ClientUrl { get; } = $"http://127.0.0.1:{FreePorts.One()}";

    public string Address => $"akka.tcp://shop@127.0.0.1:{Port}";

    public string[] Arguments { get; set; } = [];

    public bool IsRunning => _process is { HasExited: false };

    /// <summary>The output of all processes that this node has run.</summary>
    public string Log => _process?.Log ?? "";

    /// <summary>Whether the running process has joined a cluster, or started one.</summary>
    public bool HasJoined => IsRunning && JoinMessages.Any(Log[_earlierLog..].Contains);

    // All nodes share the loopback address, so the packet filter tells them apart by their group.
    private string Group => $"{Port}";

    public static string AssemblyOf(string sample)
    {
        var configuration = Repository.Configuration;
        return Path.Combine(Repository.Root, "samples", sample, "bin", configuration, "net10.0", $"{sample}.dll");
    }

    public void Start()
    {
        string[] wrapper = FaultTools.Sandbox ? ["setpriv", "--clear-groups", "--regid", Group] : [];

        // No message reaches a subscription after the first start, so only the store can bring it back.
        string[] customers = _process is null ? [$"--Subscribe={string.Join(',', Subscriptions.Customers)}"] : [];
        _process?.Dispose();
        _earlierLog = Log.Length;
        _process = new BackgroundProcess(
            Path.Combine(directory, $"{name}.log"),
            [
                .. wrapper,
                "dotnet",
                AssemblyOf(sample),
                $"--Port={Port}",
                "--Logging:LogLevel:Default=Information",
                .. customers,
                .. Arguments,
            ]
        );
    }

    public void Signal(int signal) => _process!.Signal(signal);

    public void Kill() => _process?.Kill();

    /// <summary>Drops the packets of this node's connections to another node, or lets them pass again.</summary>
    public async Task FilterAsync(SampleNode other, bool isCut)
    {
        Assert.True(FaultTools.Sandbox, "Partitions need the sandbox. Run tests/System/akka-faults.sh.");
        foreach (var port in (int[])[other.Port, other.PeerPort])
        {
            var rule = $"OUTPUT -p tcp --dport {port} -m owner --gid-owner {Group} -j DROP";
            var result = await Programs.RunAsync("iptables", ["-w", isCut ? "-A" : "-D", .. rule.Split(' ')]);
            Assert.True(result.ExitCode == 0, result.ToString());
        }
    }

    public void Dispose() => _process?.Dispose();

    public override string ToString() => name;
}
