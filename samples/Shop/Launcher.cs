using System.Diagnostics;
using System.Net.NetworkInformation;
using System.Runtime.InteropServices;

namespace Shop;

/// <summary>Runs three nodes and restarts each when it exits, as systemd or Kubernetes would.</summary>
internal static class Launcher
{
    // Long enough to watch the other nodes take over.
    private static readonly TimeSpan RestartDelay = TimeSpan.FromSeconds(30);

    // A random start lets several samples run on one machine.
    private static int _lastPort = Random.Shared.Next(5000, 9900);

    public static IReadOnlyList<string> Names { get; } = ["a", "b", "c"];

    public static int FindPort()
    {
        var taken = IPGlobalProperties
            .GetIPGlobalProperties()
            .GetActiveTcpListeners()
            .Select(listener => listener.Port);
        _lastPort = Enumerable.Range(_lastPort + 1, 1000).Except(taken).First();
        return _lastPort;
    }

    /// <summary>Runs the nodes until Ctrl+C or SIGTERM.</summary>
    public static async Task RunAsync(Func<string, string[]> argumentsOf)
    {
        using var stop = new CancellationTokenSource();
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
        Console.WriteLine("Kill or pause a node, and watch the others take over. Ctrl+C ends the sample.");
        await Task.WhenAll(Names.Select(name => SuperviseAsync(name, argumentsOf(name), stop.Token)));

        void Stop(PosixSignalContext signal)
        {
            signal.Cancel = true;
            stop.Cancel();
        }
    }

    private static async Task SuperviseAsync(string name, string[] arguments, CancellationToken stop)
    {
        string[] command = [typeof(Launcher).Assembly.Location, $"--Port={FindPort()}", .. arguments];

        // Only the first start names the customers. After that, their subscriptions return from the store.
        string[] customers = ["--Subscribe=ann,bob"];
        while (!stop.IsCancellationRequested)
        {
            var start = new ProcessStartInfo("dotnet", [.. command, .. customers]) { RedirectStandardOutput = true };
            customers = [];
            using var node = Process.Start(start)!;
            using var kill = stop.Register(node.Kill);
            Console.WriteLine($"[{name}] started as process {node.Id}");
            while (await node.StandardOutput.ReadLineAsync(CancellationToken.None) is { } line)
            {
                Console.WriteLine($"[{name}] {line}");
            }

            await node.WaitForExitAsync(CancellationToken.None);
            Console.WriteLine($"[{name}] exited");
            await Task.Delay(RestartDelay, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
