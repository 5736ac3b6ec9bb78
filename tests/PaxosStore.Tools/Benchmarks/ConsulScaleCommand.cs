using System.CommandLine;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>The command line of <see cref="ConsulScale"/>.</summary>
internal static class ConsulScaleCommand
{
    private const string Description = """
        Measures running Consul servers on this machine with many services, health checks and blocking queries.

        Set PAXOSSTORE_SERVER_DLL to the native server, which scripts/publish.sh builds.
        Start them with 'PAXOSSTORE_CONSUL=1 scripts/cluster.sh up 3', and name 127.0.0.1:8500 127.0.0.1:28500
        127.0.0.1:38500. The same command measures a real agent: 'consul agent -dev -log-level err'.
        """;

    public static Command Create()
    {
        var addresses = new Argument<string[]>("address")
        {
            Description = "host:port of the HTTP API of each server.",
            Arity = ArgumentArity.OneOrMore,
        };
        var services = Flags.Count("--services", "Services, each with a TCP check.", 10_000);
        var queries = Flags.Count("--queries", "Blocking queries, one per service.", 5_000);
        var changes = Flags.Count("--changes", "Updates of services.", 200);
        var seconds = Flags.Count("--seconds", "Duration of each CPU measurement.", 20);
        var interval = new Option<string>("--interval")
        {
            Description = "Interval of each check.",
            DefaultValueFactory = _ => "30s",
        };
        var command = new Command("consul-scale", Description)
        {
            addresses,
            services,
            queries,
            changes,
            seconds,
            interval,
        };
        command.SetAction(async parsed =>
        {
            using var run = new ConsulScale(parsed.GetRequiredValue(addresses), parsed.GetRequiredValue(interval));
            var duration = TimeSpan.FromSeconds(parsed.GetValue(seconds)!.Value);
            var serviceCount = parsed.GetValue(services)!.Value;
            await run.RegisterAsync(serviceCount);
            await run.MeasureRestAsync("checks only", duration);
            var waiting = await run.StartQueriesAsync(Math.Min(serviceCount, parsed.GetValue(queries)!.Value));
            await run.MeasureRestAsync("queries waiting", duration);
            await run.MeasureWakeUpAsync(waiting, parsed.GetValue(changes)!.Value);
        });
        return command;
    }
}
