using System.Diagnostics;
using PaxosStore.Testing.Blackbox;

namespace PaxosStore.Tools.Campaign;

/// <summary>Performs black-box runs with consecutive seeds until the time limit or run count is reached.</summary>
internal sealed class BlackboxCampaign(Options options)
{
    private readonly BlackboxTally _tally = new();

    /// <summary>Runs the campaign. Returns true if at least one run passed and none failed.</summary>
    public async Task<bool> RunAsync()
    {
        foreach (var missing in BlackboxRun.Missing)
        {
            Console.WriteLine($"skipped on this machine: {missing}");
        }

        var clock = Stopwatch.StartNew();
        foreach (var plan in GeneratePlans(clock))
        {
            var begun = clock.Elapsed;
            var run = new BlackboxTally();
            var outcome = await BlackboxRun.RunAsync(plan, Settings(options));
            _tally.Add(outcome);
            run.Add(outcome);
            Results.Add(run.Result((clock.Elapsed - begun).TotalSeconds));
            Console.WriteLine(FormatLine(outcome, _tally));
            foreach (var finding in outcome.Findings.Take(10))
            {
                Console.WriteLine($"    {finding.Split('\n')[0]}");
            }

            if (outcome.Directory is not null)
            {
                Console.WriteLine(
                    $"    files in {outcome.Directory}; repeat with: scripts/campaign.sh blackbox --plan "
                        + $"{outcome.Directory}/plan.json"
                );
            }
        }

        Console.WriteLine(_tally);
        return _tally.Failed == 0 && _tally.Passed > 0;
    }

    /// <summary>Returns the options of each run.</summary>
    public static RunOptions Settings(Options options) =>
        new() { KeepAll = options.Keep, Failures = Path.Combine(Results.Folder, "failures") };

    private IEnumerable<RunPlan> GeneratePlans(Stopwatch clock)
    {
        if (options.Plan is { } file)
        {
            yield return RunPlan.FromJson(File.ReadAllText(file));
            yield break;
        }

        // Derive the default seed from the time, so that campaigns rarely overlap.
        var first = options.Seed ?? (int)(DateTimeOffset.UtcNow.ToUnixTimeSeconds() % 1_000_000_000);
        var runs = options.Runs ?? (options.Time is null ? 1 : int.MaxValue);
        for (var i = 0; i < runs && clock.Elapsed < (options.Time ?? TimeSpan.MaxValue); i++)
        {
            yield return options.IsAkka
                ? BlackboxRun.AkkaPlanOf(first + i)
                : BlackboxRun.PlanOf(first + i, options.Journal);
        }
    }

    private static string RequiredWorkNote(RunOutcome run) =>
        run.Verdict == RunVerdict.Invalid
            ? $" (needs {RunOptions.MinOperations} replies, and one for each kind of client)"
            : "";

    private static string FormatLine(RunOutcome run, BlackboxTally tally) =>
        $"seed {run.Plan.Seed}: {run.Verdict.ToString().ToUpperInvariant()} {run.Plan.Nodes} members, "
        + $"{run.Acknowledged} of {run.Operations} answered, {run.Rate:F0}/s before{RequiredWorkNote(run)}, "
        + $"{string.Join(", ", run.Clients.Select(c => $"{c.Key} {c.Value.Acknowledged}"))}, "
        + $"{run.Clients.Values.Sum(c => c.Locks)} locks, {run.Clients.Values.Sum(c => c.Sessions)} sessions, "
        + $"{run.WatchEvents} events, {run.LeaderChanges} leader changes, {run.Seconds:F0} s; "
        + $"{string.Join("; ", run.Plan.Faults)}{(run.Plan.CompactEvery > 0 ? "; compaction" : "")} | "
        + $"{tally.Passed} passed, {tally.Failed} failed, {tally.Invalid} invalid";
}
