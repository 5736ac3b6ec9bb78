using System.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Differential;

namespace PaxosStore.Tools.Differential;

/// <summary>
/// Runs each kind of comparison with consecutive seeds until the requested number of operations is reached.
/// </summary>
internal sealed class DifferentialCampaign(Options options)
{
    // The number of operations of each kind per seed.
    private static readonly (string Kind, int Operations)[] Parts =
    [
        ("grpc", 3000),
        ("json", 1000),
        ("auth", 600),
        ("json-auth", 300),
        ("spelling", 500),
    ];

    private readonly Tally _tally = new();

    /// <summary>Runs the campaign. Returns true if no differences were found.</summary>
    public async Task<bool> RunAsync()
    {
        var stopwatch = Stopwatch.StartNew();
        for (var seed = options.Seed; _tally.Operations < options.Operations; seed++)
        {
            foreach (var (kind, perSeed) in Parts.Where(part => options.Kinds.Contains(part.Kind)))
            {
                foreach (var server in Targets())
                {
                    var operations = Math.Min(perSeed, options.Operations - _tally.Operations);
                    if (operations > 0)
                    {
                        await RunAsync(kind, seed, operations, server, stopwatch);
                    }
                }
            }
        }

        Console.Write(_tally.ToString());
        Console.WriteLine($"took {stopwatch.Elapsed:h\\:mm\\:ss}");
        return _tally.Differences == 0;
    }

    private IEnumerable<bool> Targets()
    {
        if (options.Api)
        {
            yield return false;
        }

        if (options.Server)
        {
            yield return true;
        }
    }

    private async Task RunAsync(string kind, int seed, int operations, bool server, Stopwatch stopwatch)
    {
        await using var etcd = await RealEtcd.StartAsync(
            overJson: kind is not ("grpc" or "auth"),
            "--bcrypt-cost",
            "4"
        );
        await using var target = server ? await Target.ServerAsync() : await Target.ApiAsync();
        var report = await (
            kind switch
            {
                "grpc" => new DifferentialRun(etcd.Endpoint, target.Endpoint, seed, operations).RunAsync(),
                "json" => new DifferentialRun(
                    etcd.Endpoint,
                    target.Endpoint,
                    seed,
                    operations,
                    overJson: true
                ).RunAsync(),
                "auth" => new AuthDifferentialRun(etcd.Endpoint, target.Endpoint, seed, operations).RunAsync(),
                "json-auth" => new AuthDifferentialRun(
                    etcd.Endpoint,
                    target.Endpoint,
                    seed,
                    operations,
                    overJson: true
                ).RunAsync(),
                _ => new JsonDifferentialRun(etcd.Endpoint, target.Endpoint, seed, operations).RunAsync(),
            }
        );
        _tally.Add(kind, report);
        var at = $"{stopwatch.Elapsed:h\\:mm\\:ss} {_tally.Operations, 7}/{options.Operations}";
        Console.WriteLine(
            $"{at}  seed {seed} {kind, -9} {target.Name, -6} {report.Operations, 5} operations, "
                + $"{report.Differences.Count} differences"
        );
        if (report.ReferenceLost is { } lost)
        {
            Console.WriteLine(
                $"    etcd {(etcd.HasExited ? "itself died" : "did not answer")} at {lost}; continuing with new servers"
            );
        }

        foreach (var difference in report.Differences)
        {
            Console.WriteLine($"  {kind}, {target.Name}: {difference}");
        }

        if (options.Verbose)
        {
            Console.Write(report.ToString());
        }
    }
}

/// <summary>The PaxosStore endpoint that is compared with etcd.</summary>
internal sealed record Target(string Name, string Endpoint, IAsyncDisposable Process) : IAsyncDisposable
{
    public static async Task<Target> ApiAsync()
    {
        var api = await ApiHost.StartAsync();
        return new Target("api", api.Endpoint, api);
    }

    /// <summary>Starts the server under test with the flags of etcd.</summary>
    public static async Task<Target> ServerAsync()
    {
        var server = await RealEtcd.StartAsync(Testing.Processes.Target.PaxosStore.Executable, ["--bcrypt-cost", "4"]);
        return new Target("server", server.Endpoint, server);
    }

    public ValueTask DisposeAsync() => Process.DisposeAsync();
}
