using System.Diagnostics;
using Npgsql;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Compares the queries by tag and over all events with those of Akka.Persistence.Sql on PostgreSQL.</summary>
internal static class ProjectionBenchmark
{
    /// <summary>Prints the report. A query that misses or repeats an event ends the run with an exception.</summary>
    /// <param name="rounds">The number of runs of each system.</param>
    public static async Task<int> RunAsync(int rounds)
    {
        if (!Directory.Exists(PostgresServer.Binaries))
        {
            throw new FileNotFoundException("PostgreSQL is not installed; run scripts/install-test-tools.sh");
        }

        List<(bool IsOurs, string Row, double Value)> figures = [];
        var clock = Stopwatch.StartNew();
        for (var round = 1; round <= rounds; round++)
        {
            // The order alternates, so that a drift of the machine's speed affects both systems alike.
            foreach (var isOurs in (bool[])[round % 2 == 1, round % 2 == 0])
            {
                var run = new ProjectionRun(
                    (row, value) =>
                    {
                        figures.Add((isOurs, row, value));
                        var system = isOurs ? "PaxosStore" : "SQL";
                        Console.Error.WriteLine(
                            $"[{clock.Elapsed:mm\\:ss}] round {round}, {system}, {row}: {value:N1}"
                        );
                    }
                );
                await (isOurs ? RunOnMembersAsync(run) : RunOnPostgresAsync(run));
            }
        }

        var table = new Table<string>("row", [.. figures.Select(figure => figure.Row).Distinct()])
            .Add("SQL", "N0", row => Median(false, row))
            .Add("PaxosStore", "N0", row => Median(true, row))
            .Add("ratio", "F2", row => Median(true, row) / Median(false, row));
        Console.WriteLine(
            $"Three members beside Akka.Persistence.Sql with its defaults on one PostgreSQL, on "
                + $"{Environment.ProcessorCount} cores.\nThe median of {rounds} in each cell. The ratio is "
                + $"PaxosStore's figure divided by that of SQL.\n\n{table}"
        );
        return 0;

        double Median(bool isOurs, string row)
        {
            var values = figures.Where(f => f.IsOurs == isOurs && f.Row == row).Select(f => f.Value);
            return values.Order().ElementAt(rounds / 2);
        }
    }

    private static async Task RunOnMembersAsync(ProjectionRun run)
    {
        var system = new PaxosStoreSystem("PaxosStore", Target.PaxosStore.Executable, "etcd");
        using var cluster = new BenchmarkCluster(system, new EtcdApi(security: null), size: 3);
        await cluster.StartAsync();
        var plugins = AkkaPlugins.Ours(cluster.Members.Select(member => $"http://127.0.0.1:{member.ClientPort}"));
        await run.MeasureAsync(() => Task.FromResult(plugins), afterLoad: () => Task.CompletedTask);
    }

    private static async Task RunOnPostgresAsync(ProjectionRun run)
    {
        var postgres = new PostgresServer { SharedBuffers = "128MB" };
        try
        {
            await postgres.InitializeAsync();
            var connection = "";

            // A database that has run for a while has statistics, and without them PostgreSQL plans the queries badly.
            await run.MeasureAsync(
                async () => AkkaPlugins.Sql(connection = await postgres.NewDatabaseAsync()),
                afterLoad: () =>
                    postgres.ExecuteAsync(new NpgsqlConnectionStringBuilder(connection).Database!, "ANALYZE")
            );
        }
        finally
        {
            await postgres.DisposeAsync();
        }
    }
}
