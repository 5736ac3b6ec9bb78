using System.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Measures how long an Akka application lacks its singleton and shards after a fault of their node.</summary>
internal static class TakeoverBenchmark
{
    private const int Shards = 12;
    private const string Resolver = "akka";

    // Both sides of such a partition keep their sessions, so the nodes wait as long as Akka's resolver would.
    private const double AimWithLivingSides = 30;

    private static readonly string[] Faults = ["kill", "pause", "partition", "deploy"];
    private static readonly string[] Stores = ["separate", "embedded"];

    private static readonly Setting[] Settings =
    [
        new("default", "`WithPaxosFailover()`", Aim: 12),
        new("5", "`WithPaxosFailover(5 s)`", Aim: 7),
        new(Resolver, "Akka's resolver", Aim: double.PositiveInfinity),
    ];

    /// <summary>Prints the report. Returns 1 if a takeover has missed its aim, or two owners were confirmed.</summary>
    /// <param name="rounds">The number of measurements in each cell.</param>
    /// <param name="loads">The rows, as <c>STORE:FAULT</c> with commas between them; null for all.</param>
    public static async Task<int> RunAsync(int rounds, string? loads)
    {
        Row[] all = [.. Stores.SelectMany(_ => Faults, (store, fault) => new Row(store, fault))];
        var rows = loads?.Split(',').Select(name => Find(all, name)).ToArray() ?? all;
        var times = new List<(Row Row, Setting Setting, double Singleton, double All)>();
        var errors = new List<string>();
        var clock = Stopwatch.StartNew();
        for (var round = 1; round <= rounds; round++)
        {
            foreach (var (row, setting) in rows.SelectMany(_ => Settings, (row, setting) => (row, setting)))
            {
                var (singleton, shards) = await MeasureAsync(row, setting, errors);
                var whole = Math.Max(singleton, shards);
                var line = $"{row}, {setting.Title}: the singleton after {singleton:F1} s, all after {whole:F1} s";
                await Console.Error.WriteLineAsync($"[{clock.Elapsed:mm\\:ss}] round {round}, {line}");
                times.Add((row, setting, singleton, whole));
                var aim = row is ("separate", "partition") ? Math.Max(setting.Aim, AimWithLivingSides) : setting.Aim;
                errors.AddRange(whole > aim ? [$"{line}; the aim is {aim} s"] : []);
            }
        }

        var table = new Table<Row>("store and fault", rows);
        foreach (var setting in Settings)
        {
            table.Add(setting.Title, "F1", row =>
                times.Where(time => time.Row == row && time.Setting == setting).Max(time => time.All)
            );
        }

        Console.WriteLine(
            $"Seconds from a fault of the singleton's node until the singleton and all {Shards} shards write again. "
                + $"Three nodes\non {Environment.ProcessorCount} cores; the slowest of {rounds} in each cell.\n"
        );
        Console.WriteLine($"{table}\n");
        errors.ForEach(error => Console.WriteLine($"- {error}"));
        return errors.Count == 0 ? 0 : 1;
    }

    private static Row Find(Row[] rows, string name) =>
        Array.Find(rows, row => row.ToString() == name)
        ?? throw new FormatException($"'{name}' is none of {string.Join(", ", rows.AsEnumerable())}");

    private static async Task<(double Singleton, double Shards)> MeasureAsync(
        Row row,
        Setting setting,
        List<string> errors
    )
    {
        await using var store = row.Store == "separate" ? await TestCluster.StartAsync("takeover") : null;
        await using var application = new AkkaApplication(store, setting.Flag, Shards);
        await application.StartAsync();

        if (row.Fault == "deploy")
        {
            await application.RestartInTurnAsync();
        }
        else
        {
            // The fault must hit any moment between two renewals, and between two heartbeats.
            await Task.Delay(TimeSpan.FromSeconds(1 + (2 * Random.Shared.NextDouble())));
        }

        var victim = application.OwnerOf(Confirmation.Singleton);
        var nodes = application.Processes.Members;
        var since = Stopwatch.GetTimestamp();
        Action<MemberProcess> inject = row.Fault switch
        {
            "kill" or "deploy" => node => node.Kill(),
            "pause" => node => node.Pause(),
            _ => application.Isolate,
        };
        inject(victim);
        var (singleton, shards) = await application.WaitWritingAsync(nodes.Remove(victim), since);
        errors.AddRange(Confirmation.FindTwoOwners(nodes.SelectMany(AkkaNodes.ReadConfirmations)));
        return (singleton.TotalSeconds, shards.TotalSeconds);
    }

    private sealed record Setting(string Flag, string Title, double Aim);

    private sealed record Row(string Store, string Fault)
    {
        public override string ToString() => $"{Store}:{Fault}";
    }
}
