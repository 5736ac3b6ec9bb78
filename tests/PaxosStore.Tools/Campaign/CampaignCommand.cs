using System.CommandLine;
using System.CommandLine.Parsing;
using PaxosStore.Testing;
using PaxosStore.Testing.Blackbox;

namespace PaxosStore.Tools.Campaign;

/// <summary>The commands that search for violations and record the results.</summary>
internal static class CampaignCommand
{
    private const string Description = """
        Searches for violations, prints a summary, and appends the results to docs/evidence/campaigns.jsonl.

        Use scripts/campaign.sh. It builds the programs, publishes the server unless PAXOSTEST_SERVER names one, and
        enters the sandbox that packet loss and full disks need. A failed run saves its plan, history, logs, data
        and timeline.html in artifacts/campaign/failures.

        The script has one more campaign, which keeps one cluster for hours: see scripts/campaign.sh life --help.
        """;

    private static readonly Option<int?> Seed = new("--seed") { Description = "The first seed.", HelpName = "N" };
    private static readonly Option<int?> Runs = Flags.Count("--runs", "The number of runs. One takes 20 to 90 s.");
    private static readonly Option<bool> Keep = new("--keep") { Description = "Keeps the files of runs that passed." };
    private static readonly Option<int?> Jobs = Flags.Count("--jobs", "The simulator's threads.", 1);

    public static Command Create() =>
        new("campaign", Description)
        {
            Blackbox(),
            Akka(),
            Formation(),
            Simulate(),
            Nightly(),
            Broken(),
            Check(),
            Plan(),
            WriteReport(),
        };

    private static Command Blackbox()
    {
        var time = Time(ArgumentArity.ZeroOrOne);
        var plan = Flags.Text("--plan", "FILE", "Runs a saved plan, such as that of a failed run.");
        var journal = new Option<string>("--journal")
        {
            Description = """
                The journal of all runs; otherwise each seed chooses files or SQLite. PostgreSQL is shared, or each
                member has its own. It also restarts, drops its connections and fails over.
                """,
        }.AcceptOnlyFromAmong("files", "sqlite", "postgres", "postgres-each");
        var command = new Command("blackbox", "Runs real processes under faults.")
        {
            time,
            Seed,
            Runs,
            plan,
            journal,
            Keep,
        };
        command.SetAction(async parsed =>
        {
            var options = ReadOptions(parsed) with
            {
                Time = parsed.GetValue(time),
                Plan = parsed.GetValue(plan),
                Journal = parsed.GetValue(journal) is { } name ? Journals.Parse(name) : null,
            };
            return await new BlackboxCampaign(options).RunAsync() ? 0 : 1;
        });
        return command;
    }

    private static Command Akka()
    {
        var time = Time(ArgumentArity.ZeroOrOne);
        var command = new Command(
            "akka",
            "Runs the facade actor in an Akka cluster with embedded members under faults."
        )
        {
            time,
            Seed,
            Runs,
            Keep,
        };
        command.SetAction(async parsed =>
        {
            var options = ReadOptions(parsed) with { Time = parsed.GetValue(time), IsAkka = true };
            return await new BlackboxCampaign(options).RunAsync() ? 0 : 1;
        });
        return command;
    }

    private static Command Formation()
    {
        var runs = Flags.Count("--runs", "The number of runs. One takes about 2 minutes.", 20);
        var command = new Command(
            "formation",
            "Lets five identical Akka nodes form their cluster under faults. It needs root, and records no result."
        )
        {
            Seed,
            runs,
            Keep,
        };
        command.SetAction(async parsed =>
            await FormationCampaign.RunAsync(
                parsed.GetValue(Seed) ?? 1,
                parsed.GetValue(runs)!.Value,
                parsed.GetValue(Keep)
            )
                ? 0
                : 1
        );
        return command;
    }

    private static Command Simulate()
    {
        var time = Time(ArgumentArity.ExactlyOne);
        var command = new Command("sim", "Simulates new seeds: the whole store, then the protocol.") { time, Jobs };
        command.SetAction(async parsed =>
            await SimulatorCampaign.RunAsync(parsed.GetValue(time)!.Value, parsed.GetValue(Jobs)!.Value) ? 0 : 1
        );
        return command;
    }

    private static Command Nightly()
    {
        var time = Time(ArgumentArity.ZeroOrOne);
        var command = new Command("nightly", "Runs sim and blackbox for half the time (8h) each, then report.")
        {
            time,
            Jobs,
        };
        command.SetAction(async parsed =>
        {
            var half = (parsed.GetValue(time) ?? TimeSpan.FromHours(8)) / 2;
            var hasPassed = await SimulatorCampaign.RunAsync(half, parsed.GetValue(Jobs)!.Value);
            hasPassed &= await new BlackboxCampaign(new Options { Time = half }).RunAsync();
            Report.Write();
            return hasPassed ? 0 : 1;
        });
        return command;
    }

    private static Command Broken()
    {
        var name = new Argument<string?>("name") { Description = "One bug only.", Arity = ArgumentArity.ZeroOrOne };
        var command = new Command("broken", "Runs servers with injected bugs until each is detected.")
        {
            name,
            Seed,
            Runs,
            Keep,
        };
        command.SetAction(async parsed =>
            await new BrokenBuilds(ReadOptions(parsed) with { Name = parsed.GetValue(name) }).RunAsync() ? 0 : 1
        );
        return command;
    }

    private static Command Check()
    {
        var directory = new Argument<string>("directory");
        var command = new Command("check", "Checks the saved history of a run again.") { directory };
        command.SetAction(parsed =>
        {
            var findings = RunRecording.Check(parsed.GetRequiredValue(directory)).ToList();
            findings.ForEach(Console.WriteLine);
            Console.WriteLine(findings.Count == 0 ? "nothing found" : $"{findings.Count} findings");
            return findings.Count == 0 ? 0 : 1;
        });
        return command;
    }

    private static Command Plan()
    {
        var seed = new Option<int>("--seed") { Required = true };
        var command = new Command("plan", "Prints the plan of a seed.") { seed };
        command.SetAction(parsed => Console.WriteLine(BlackboxRun.PlanOf(parsed.GetValue(seed)).ToJson()));
        return command;
    }

    private static Command WriteReport()
    {
        var command = new Command("report", "Writes the figures of the last tested commit into the docs.");
        command.SetAction(_ => Report.Write());
        return command;
    }

    private static Options ReadOptions(ParseResult parsed) =>
        new()
        {
            Seed = parsed.GetValue(Seed),
            Runs = parsed.GetValue(Runs),
            Keep = parsed.GetValue(Keep),
        };

    private static Argument<TimeSpan?> Time(ArgumentArity arity) =>
        new("time")
        {
            Description = "A duration, such as 90s, 30m or 1h.",
            Arity = arity,
            CustomParser = ParseTime,
        };

    private static TimeSpan? ParseTime(ArgumentResult result)
    {
        var text = result.Tokens[0].Value;
        var time = GoSyntax.ParseDuration(text);
        if (time is not { Ticks: > 0 })
        {
            result.AddError($"'{text}' is not a duration; write 90s, 30m or 1h.");
        }

        return time;
    }
}
