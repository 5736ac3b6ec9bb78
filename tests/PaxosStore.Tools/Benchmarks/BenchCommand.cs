using System.CommandLine;
using System.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Measures the systems in turn with one profile, and prints the report.</summary>
internal static class BenchCommand
{
    private const string Description = """
        Compares PaxosStore with etcd 3.5, Consul or ZooKeeper on this Linux machine. Prints Markdown tables.

        scripts/bench.sh builds the server of this working tree, as a native executable if there is a linker, and runs
        this command. PAXOSTEST_SERVER names another build.

        Examples:
          scripts/bench.sh --profile kubernetes                             a large Kubernetes cluster
          scripts/bench.sh --profile kubernetes --objects 5000 --rounds 1   the same steps in a minute
          scripts/bench.sh --profile growth                                 100,000 keys beside a million
          scripts/bench.sh --profile takeover                               an Akka application loses a node
          sudo scripts/bench.sh --profile downing --loads embedded-3,all-8  it loses packets for 8 s
          scripts/bench.sh --profile projections --rounds 1                 Akka's queries by tag, beside SQL
          scripts/bench.sh --profile embedded                               beside DotNext; has its own --help
          scripts/bench.sh --profile survey --loads etcd,consul:catalog     CPU time of less common requests
          scripts/bench.sh --against consul                                 small requests
          scripts/bench.sh --loads put:100 --before old/paxosstore          the effect of a change
          scripts/bench.sh --loads put:100 --journals                       files, PostgreSQL and SQLite

        Beside etcd, both systems run as in production: with mutual TLS on all ports, and with users. Beside Consul and
        ZooKeeper, they run without.

        A failed request or a wrong reply appears in the report, and the exit code is then 1.

        Operations of the profiles local and zones, all with values of 256 bytes:
          etcd       put, range (linearizable), range-serializable, txn (compare and put), mixed (80% range, 20% put),
                     watch (put with 100 watchers), lease (grant and revoke), connect (a new connection with one
                     serializable range). Otherwise ten clients share a connection.
          consul     put, get-consistent, get-stale. Each client has its own connection and key.
          zookeeper  getData, setData, multi (a check and two setData), create (sequential). Each client has its own
                     session and znode.

        In these two profiles the everyday rows come first: the start, an idle cluster with a lease, 20 writes per
        second, and the first seconds at full speed.

        Each client waits for a reply before it sends its next request. The load generator shares the machine with the
        servers, so trust the ratios and the CPU time.
        """;

    public static Command Create()
    {
        var against = Flags.Choice(
            "--against",
            "The other system. scripts/install-test-tools.sh installs them.",
            "etcd",
            "consul",
            "zookeeper"
        );
        var profile = Flags.Choice(
            "--profile",
            """
            local: small requests to three members on the loopback interface.
            zones: the same with a round trip of about 1 ms between the members. Beside etcd only.
            kubernetes: three members load, list, count and update objects of 4 KB, serve watchers that resume,
              compact, renew leases and send a backup. Then a follower restarts after kill -9. Beside etcd only.
            growth: one member loads keys with values of 300 bytes, compacts, overwrites some, and restarts after a
              quiet time: first with a tenth of the keys, then with all. Beside etcd only.
            patroni: the CPU time and the writes of three members under three Patroni nodes, beside the same on etcd.
            projections: Akka's queries by tag and over all events, beside Akka.Persistence.Sql on PostgreSQL.
            survey: the CPU time of each kind of request, at a small and a large size. Its --loads are interfaces
              (etcd, http, consul, zookeeper, paxosctl, dotnet) or their parts, such as etcd:watches.
            takeover: the node of an Akka singleton is killed, paused, cut off, or killed just after a rolling deploy,
              beside Akka's own resolver. Its --loads are separate or embedded, a colon, and kill, pause, partition or
              deploy, such as embedded:kill.
            downing: the living Akka nodes that are downed for a passing fault, beside Akka's own resolver. It needs
              root, and half an hour. Its --loads are separate-3, embedded-3 or embedded-5, and faults such as all-8,
              one-4, from-15, pause-5, failover or restart.
            """,
            "local",
            "zones",
            "kubernetes",
            "growth",
            "patroni",
            "projections",
            "survey",
            "takeover",
            "downing"
        );
        var rounds = Flags.Count("--rounds", "Runs of each system. They take turns, and start with empty data.", 3);
        var seconds = new Option<double?>("--seconds")
        {
            Description = "Duration of each row (2; ZooKeeper 1.5; growth 10).",
        };
        var warmUp = new Option<double?>("--warm-up")
        {
            Description = "Seconds between the everyday and the warm rows (15).",
        };
        var loads = Flags.Text(
            "--loads",
            "LIST",
            """
            The warm rows, such as put:100,put:leader. Each is OPERATION:N for N clients spread over all members, or
            OPERATION:leader or OPERATION:follower for one client of that member.
            """
        );
        var keys = Flags.Count("--keys", "Final number of keys of the profile growth (1000000).");
        var objects = Flags.Count(
            "--objects",
            "Number of objects of the profile kubernetes (100000). Updates, watchers and leases grow with it."
        );
        var before = Flags.Text("--before", "FILE", "Also measures this other build: an executable or an assembly.");
        var charts = Flags.Text("--charts", "DIR", "Writes the ratios of speed to an SVG file in this directory.");
        var plain = new Option<bool>("--plain") { Description = "Runs without TLS and users, also beside etcd." };
        var journals = new Option<bool>("--journals")
        {
            Description = """
                Compares the journals of the managed build instead: PostgreSQL and SQLite beside files. The members
                share one PostgreSQL, whose CPU time and memory are not counted.
                """,
        };
        var command = new Command("bench", Description)
        {
            against,
            profile,
            rounds,
            seconds,
            warmUp,
            loads,
            keys,
            objects,
            before,
            charts,
            plain,
            journals,
        };
        command.SetAction(async parsed =>
        {
            switch (parsed.GetValue(profile))
            {
                case "takeover":
                    AllowOnly(rounds, loads);
                    return await TakeoverBenchmark.RunAsync(parsed.GetValue(rounds)!.Value, parsed.GetValue(loads));
                case "downing":
                    AllowOnly(loads);
                    return await DowningBenchmark.RunAsync(parsed.GetValue(loads));
                case "patroni":
                    AllowOnly(rounds);
                    return await PatroniBenchmark.RunAsync(parsed.GetValue(rounds)!.Value);
                case "projections":
                    AllowOnly(rounds);
                    return await ProjectionBenchmark.RunAsync(parsed.GetValue(rounds)!.Value);
                case "survey":
                    AllowOnly(rounds, loads);
                    return await SurveyBenchmark.RunAsync(parsed.GetValue(rounds)!.Value, parsed.GetValue(loads));
            }

            using var security = parsed.GetValue(against) == "etcd" && !parsed.GetValue(plain) ? new Security() : null;
            return await RunAsync(
                new Options
                {
                    Against = parsed.GetRequiredValue(against),
                    Profile = parsed.GetRequiredValue(profile),
                    Rounds = parsed.GetValue(rounds)!.Value,
                    Duration = ToDuration(parsed.GetValue(seconds)),
                    WarmUp = ToDuration(parsed.GetValue(warmUp)),
                    Loads = parsed.GetValue(loads),
                    Keys = parsed.GetValue(keys),
                    Objects = parsed.GetValue(objects),
                    Before = parsed.GetValue(before),
                    ComparesJournals = parsed.GetValue(journals),
                    Charts = parsed.GetValue(charts),
                    Security = security,
                }
            );

            void AllowOnly(params Option[] allowed)
            {
                var others = command.Options.Except([profile, .. allowed]);
                if (others.FirstOrDefault(option => parsed.GetResult(option) is { Implicit: false }) is { } extra)
                {
                    throw new FormatException($"the profile {parsed.GetValue(profile)} takes no {extra.Name}");
                }
            }
        });
        return command;
    }

    private static TimeSpan? ToDuration(double? seconds) =>
        seconds switch
        {
            null => null,
            > 0 and <= 3600 => TimeSpan.FromSeconds(seconds.Value),
            _ => throw new FormatException($"{seconds} is not a number of seconds above 0 and up to 3600"),
        };

    private static async Task<int> RunAsync(Options options)
    {
        var profile = SelectProfile(options);
        await using var postgres = options.ComparesJournals
            ? await Journals.StartAsync(JournalChoice.Postgres, members: 3)
            : null;
        var systems = postgres is null ? await SelectSystemsAsync(options) : SelectJournals(options, postgres);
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
        Console.Write(report.ToMarkdown(systems, options, results.Errors));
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

    private static async Task<Contestants> SelectSystemsAsync(Options options) =>
        new(
            await ReferenceSystem.FindAsync(options.Against),
            new PaxosStoreSystem("PaxosStore", Target.PaxosStore.Executable, options.Against),
            options.Before is null ? null : new PaxosStoreSystem("before", options.Before, options.Against)
        );

    private static Contestants SelectJournals(Options options, Journals postgres)
    {
        return options is { Profile: "local", Before: null, Charts: null }
            ? new(With("files", Journals.Files), With("PostgreSQL", postgres), With("SQLite", Journals.Sqlite))
            : throw new FormatException("--journals takes no --profile, --before or --charts");

        PaxosStoreSystem With(string name, Journals journals) =>
            new(name, Target.Managed.Executable, options.Against) { Journals = journals };
    }

    private static IProfile SelectProfile(Options options) =>
        (options.Profile, options.Against) switch
        {
            ("kubernetes" or "growth", _) when options.Loads is not null || options.WarmUp is not null =>
                throw new FormatException($"the profile {options.Profile} takes neither --loads nor --warm-up"),
            ("kubernetes", _) when options.Duration is not null => throw new FormatException(
                "the profile kubernetes takes no --seconds; shorten it with --objects"
            ),
            (not "growth", _) when options.Keys is not null => throw new FormatException(
                "--keys needs --profile growth"
            ),
            (not "kubernetes", _) when options.Objects is not null => throw new FormatException(
                "--objects needs --profile kubernetes"
            ),
            ("local", "etcd") => ThreeMemberProfile.Etcd(options),
            ("local", "consul") => ThreeMemberProfile.Consul(options),
            ("local", "zookeeper") => ThreeMemberProfile.ZooKeeper(options),
            ("zones", "etcd") => ThreeMemberProfile.Zones(options),
            ("kubernetes", "etcd") => new KubernetesProfile(options),
            ("growth", "etcd") => new GrowthProfile(options),
            _ => throw new FormatException(
                $"there is no comparison with '{options.Against}' in the profile '{options.Profile}'"
            ),
        };
}
