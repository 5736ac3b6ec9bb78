using PaxosStore.Testing;
using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.Campaign;

/// <summary>
/// Verifies that black-box runs detect deliberate bugs. Patches and builds a copy of the sources, then runs it until a
/// checker reports a violation. Skips seeds whose faults cannot expose the bug.
/// </summary>
internal sealed class BrokenBuilds(Options options)
{
    private const int DefaultRuns = 20;

    /// <summary>Tests each deliberate bug. Returns true if all were detected.</summary>
    public async Task<bool> RunAsync()
    {
        var bugs = InjectedBug.All.Where(bug => options.Name is null || bug.Name == options.Name).ToArray();
        if (bugs.Length == 0)
        {
            throw new FormatException(
                $"unknown bug '{options.Name}'; choose one of "
                    + $"{string.Join(", ", InjectedBug.All.Select(m => m.Name))}"
            );
        }

        var survivors = 0;
        var folder = Directory.CreateTempSubdirectory("broken-").FullName;
        try
        {
            await CopySourcesAsync(folder);
            foreach (var bug in bugs)
            {
                var result = await CatchAsync(bug, folder);
                Results.Add(result);
                Console.WriteLine(
                    result.CaughtBy is null
                        ? $"{result.Name}: SURVIVED {result.Runs} runs"
                        : $"{result.Name}: caught by {result.CaughtBy} in run {result.Runs}"
                );
                survivors += result.CaughtBy is null ? 1 : 0;
            }
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }

        return survivors == 0;
    }

    private async Task<BrokenResult> CatchAsync(InjectedBug bug, string folder)
    {
        var name = bug.Name;
        var build = await BuildAsync(bug, folder);
        var runs = options.Runs ?? DefaultRuns;
        var result = new BrokenResult(Results.Stamp(), name, bug.Description, null, runs);
        var plans = Enumerable
            .Range(options.Seed ?? 1, 1_000_000)
            .Select(seed =>
                bug.IsInApplication ? BlackboxRun.AkkaPlanOf(seed) : BlackboxRun.PlanOf(seed, JournalChoice.Files)
            )
            .Where(p => Fits(p, bug.Faults));
        foreach (var (plan, run) in plans.Take(runs).Select((p, i) => (p, i + 1)))
        {
            var settings = BlackboxCampaign.Settings(options) with
            {
                Failures = Path.Combine(Results.Folder, "broken", name),
                Build = build,
            };
            var outcome = await BlackboxRun.RunAsync(plan, settings);
            Console.WriteLine(
                $"{name}, run {run}, seed {plan.Seed}: {outcome.Verdict} "
                    + $"{(outcome.Findings.Count > 0 ? outcome.Findings[0].Split('\n')[0] : "")}"
            );
            var checkers = FindCheckers(outcome, bug);
            if (outcome.Verdict != RunVerdict.Failed || checkers.Count == 0)
            {
                continue;
            }

            result = result with { CaughtBy = string.Join(", ", checkers), Runs = run };
            break;
        }

        return result;
    }

    private static bool Fits(RunPlan plan, string wanted) =>
        wanted == "any"
        || wanted.Split(", ").Any(w => plan.Faults.Any(f => f.Kind == w || $"{f.Kind} {f.Target}" == w));

    // An overloaded machine also causes timeouts, which can stop a node. Both count only for a bug that can cause them.
    private static List<string> FindCheckers(RunOutcome outcome, InjectedBug bug) =>
        [
            .. outcome
                .Findings.Select(finding => finding.Split(':')[0])
                .Distinct()
                .Where(checker => checker is not ("liveness" or "node") || bug.BreaksLiveness),
        ];

    /// <summary>Copies the sources that git tracks.</summary>
    private static Task CopySourcesAsync(string folder) =>
        ExecuteAsync(
            "sh",
            ["-c", $"git ls-files src '*.props' global.json LICENSE | tar cf - -T - | tar xf - -C '{folder}'"],
            Repository.Root
        );

    /// <summary>Returns a copy of the server or of the application, in which one assembly has the bug.</summary>
    private static async Task<string> BuildAsync(InjectedBug bug, string folder)
    {
        var program = (bug.IsInApplication ? Target.Application : Target.Managed).Executable;
        await ExecuteAsync("sh", ["-c", $"rm -rf out && cp -r '{Path.GetDirectoryName(program)}' out"], folder);
        var (file, broken) = bug.ApplyTo(folder);
        var original = await File.ReadAllTextAsync(file);
        await File.WriteAllTextAsync(file, broken);
        await ExecuteAsync(
            "dotnet",
            [
                "build",
                "-c",
                "Release",
                "-f",
                "net10.0",
                $"src/{bug.Project}",
                "-o",
                "built",
                "--nologo",
                "-v",
                "q",
                "-nodeReuse:false",
                "-p:RunAnalyzers=false",
            ],
            folder
        );
        var assembly = bug.Project + ".dll";
        File.Copy(Path.Combine(folder, "built", assembly), Path.Combine(folder, "out", assembly), overwrite: true);
        await File.WriteAllTextAsync(file, original);
        return Path.Combine(folder, "out", Path.GetFileName(program));
    }

    private static async Task ExecuteAsync(string program, string[] arguments, string directory)
    {
        var result = await Programs.RunAsync(
            program,
            arguments,
            timeout: TimeSpan.FromMinutes(30),
            directory: directory
        );
        result.EnsureSuccess();
    }
}
