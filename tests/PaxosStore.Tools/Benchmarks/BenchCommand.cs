using System.Diagnostics;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Measures the systems in turn with one profile, and prints the report.</summary>
internal static class BenchCommand
{
    public static async Task<int> RunAsync(string[] arguments)
    {
        var options = Options.Parse(arguments);
        if (options.Help)
        {
            Console.WriteLine(Options.Usage);
            return 0;
        }

        var profile = SelectProfile(options);
        var systems = new Contestants(
            await ReferenceSystem.FindAsync(options.Against),
            new PaxosStoreSystem("PaxosStore", Target.PaxosStore.Executable, options.Against),
            options.Before is null ? null : new PaxosStoreSystem("before", options.Before, options.Against)
        );
        var charts = options.Charts is null ? null : Directory.CreateDirectory(options.Charts);

        var results = new Results();
        var stopwatch = Stopwatch.StartNew();
        await RunAsync("warming up the load generator", () => profile.RehearseAsync(systems.Reference, results));
        for (var round = 1; round <= options.Rounds; round++)
        {
            // The order alternates, so that a drift of the machine's speed affects all systems alike.
            foreach (var system in round % 2 == 1 ? systems.All : systems.All.Reverse())
            {
                await RunAsync($"round {round}, {system.Title}", () => profile.MeasureAsync(system, results));
            }
        }

        await Console.Error.WriteLineAsync($"[{stopwatch.Elapsed:mm\\:ss}] done");
        var report = profile.CreateReport(systems, results);
        Console.Write(report.ToMarkdown(systems, options.Rounds, results.Errors));
        if (charts is not null)
        {
            var name = options.Profile == "local" ? options.Against : $"{options.Against}-{options.Profile}";
            var path = Path.Combine(charts.FullName, $"{name}.svg");
            await File.WriteAllTextAsync(path, report.Chart.ToSvg());
            await Console.Error.WriteLineAsync($"wrote {path}");
        }

        return results.Errors.Count == 0 ? 0 : 1;

        // A failed run appears in the report and does not discard the other runs.
        async Task RunAsync(string title, Func<Task> run)
        {
            await Console.Error.WriteLineAsync($"[{stopwatch.Elapsed:mm\\:ss}] {title}");
            try
            {
                await run();
            }
            catch (Exception e) when (ClientApi.IsFailure(e))
            {
                results.AddError($"{title}: the run ended early: {e.Message}");
            }
        }
    }

    private static IProfile SelectProfile(Options options) =>
        (options.Profile, options.Against) switch
        {
            ("local", "etcd") => ThreeNodeProfile.Etcd(options),
            ("local", "consul") => ThreeNodeProfile.Consul(options),
            ("local", "zookeeper") => ThreeNodeProfile.ZooKeeper(options),
            ("zones", "etcd") => ThreeNodeProfile.Zones(options),
            ("million", "etcd") => new MillionKeysProfile(options),
            _ => throw new FormatException(
                $"there is no comparison with '{options.Against}' in the profile '{options.Profile}'"
            ),
        };
}
