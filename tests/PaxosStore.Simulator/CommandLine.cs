using System.CommandLine;
using System.Diagnostics;

namespace PaxosStore.Simulator;

/// <summary>The command line of the simulator.</summary>
internal static class CommandLine
{
    private const string Help = """
        Runs the protocol core (src/PaxosStore.Consensus) under seeded faults in virtual time, and checks its
        invariants after every event.

        A seed produces the same plan and trace on every machine. After a failure, the program prints the seed, its
        plan, the end of the trace and the command that replays it.
        Exit code: 0 no violation, 1 a violation or a surviving mutant, 2 usage error.

        Examples:
          dotnet run -c Release --project tests/PaxosStore.Simulator -- --seeds 1000000 --jobs 2
          dotnet run -c Release --project tests/PaxosStore.Simulator -- --seed 842 --trace
          dotnet run -c Release --project tests/PaxosStore.Simulator -- --whole --seeds 10000 --jobs 2
          dotnet run -c Release --project tests/PaxosStore.Simulator -- --whole --seed 7 \
            --mutant progress-ahead --shrink plan.json
          dotnet run -c Release --project tests/PaxosStore.Simulator -- --mutants --search --budget 20000
        """;

    private static readonly Option<ulong> Seeds = new("--seeds")
    {
        Description = "Runs this many seeds, up to the first failure.",
    };
    private static readonly Option<ulong> From = new("--from")
    {
        Description = "The first seed of --seeds or --search.",
    };
    private static readonly Option<int> Jobs = new("--jobs")
    {
        Description = "The number of threads.",
        DefaultValueFactory = _ => 1,
    };
    private static readonly Option<bool> Survey = new("--survey")
    {
        Description = "Continues after failures, and lists them by invariant.",
    };
    private static readonly Option<bool> Verify = new("--verify")
    {
        Description = "Repeats every 100th seed in another process, and compares the trace hashes.",
    };
    private static readonly Option<ulong?> Seed = new("--seed") { Description = "Runs one seed." };
    private static readonly Option<bool> PrintsTrace = new("--trace")
    {
        Description = "Prints every event of --seed or --plan.",
    };
    private static readonly Option<bool> Whole = new("--whole")
    {
        Description = "Also runs the state machine, leases, watches, users and facades.",
    };
    private static readonly Option<string> ShrinkTo = new("--shrink")
    {
        Description = "Shortens the plan of a failing --seed, and writes it to this file.",
    };
    private static readonly Option<string> PlanPath = new("--plan") { Description = "Runs the plan in this file." };
    private static readonly Option<string> MutantName = new("--mutant")
    {
        Description = "Injects this bug into --seed, or limits --mutants to it.",
    };
    private static readonly Option<bool> Mutants = new("--mutants")
    {
        Description = "Runs the injected bugs at their recorded seeds, and shows which check detects each.",
    };
    private static readonly Argument<string> OnlyMutant = new("mutant")
    {
        Description = "Limits --mutants to this one.",
        Arity = ArgumentArity.ZeroOrOne,
    };
    private static readonly Option<bool> Search = new("--search")
    {
        Description = "Searches a seed for each of --mutants that its recorded seed misses.",
    };
    private static readonly Option<ulong> Budget = new("--budget")
    {
        Description = "The number of seeds that --search tries.",
        DefaultValueFactory = _ => 100_000,
    };
    private static readonly Option<string> Record = new("--record")
    {
        Description = "Writes the seeds of --mutants to this file.",
    };
    private static readonly Option<ulong[]> Hash = new("--hash")
    {
        Description = "Prints the trace hash of each of these seeds.",
        AllowMultipleArgumentsPerToken = true,
    };

    public static int Run(string[] args)
    {
        var root = new RootCommand(Help)
        {
            Seeds,
            From,
            Jobs,
            Survey,
            Verify,
            Seed,
            PrintsTrace,
            Whole,
            ShrinkTo,
            PlanPath,
            MutantName,
            Mutants,
            OnlyMutant,
            Search,
            Budget,
            Record,
            Hash,
        };
        root.SetAction(Run);
        try
        {
            var parsed = root.Parse(args is [] ? ["--help"] : args);
            var exitCode = parsed.Invoke(new InvocationConfiguration { EnableDefaultExceptionHandler = false });
            return parsed.Errors.Count > 0 ? 2 : exitCode;
        }
        catch (FormatException x)
        {
            Console.Error.WriteLine(x.Message);
            Console.Error.WriteLine("try --help");
            return 2;
        }
    }

    private static int Run(ParseResult parsed)
    {
        if (parsed.GetValue(OnlyMutant) is { } word && (word.StartsWith('-') || !parsed.GetValue(Mutants)))
        {
            throw new FormatException($"unknown argument '{word}'");
        }

        if (parsed.GetValue(Hash) is [_, ..] seeds)
        {
            PrintHashes(seeds, parsed.GetValue(Whole));
            return 0;
        }

        if (parsed.GetValue(PlanPath) is { } file)
        {
            return RunOne(PlanFile.Read(file), parsed);
        }

        if (parsed.GetValue(Mutants))
        {
            return RunMutants(parsed);
        }

        if (parsed.GetValue(Seed) is { } seed)
        {
            return RunOne(seed, parsed);
        }

        return parsed.GetValue(Seeds) > 0
            ? RunBatch(parsed)
            : throw new FormatException("nothing to do: give --seeds, --seed, --plan or --mutants");
    }

    private static void PrintHashes(IReadOnlyList<ulong> seeds, bool whole)
    {
        foreach (var seed in seeds)
        {
            Console.WriteLine($"{seed} {Runner.Run(seed, whole: whole).Hash:x16}");
        }
    }

    private static int RunOne(ulong seed, ParseResult parsed)
    {
        var whole = parsed.GetValue(Whole) || (parsed.GetValue(MutantName) is { } named && Find(named).IsFullSystem);
        var plan = whole ? Plan.FullSystemFromSeed(seed) : Plan.FromSeed(seed);
        return parsed.GetValue(ShrinkTo) is { } file
            ? Shrink(plan, file, parsed.GetValue(MutantName))
            : RunOne(new PlanFile(plan, parsed.GetValue(MutantName), null), parsed);
    }

    private static int RunOne(PlanFile file, ParseResult parsed)
    {
        Console.WriteLine(file.Plan);
        var outcome = Runner.Run(
            file.Plan,
            DefectsOf(file.Mutant),
            parsed.GetValue(PrintsTrace) ? Console.WriteLine : null
        );
        Console.WriteLine(outcome.Counters);
        Console.WriteLine($"trace hash {outcome.Hash:x16}");
        Console.WriteLine(outcome.Failed ? $"FAILED {outcome.Detail}" : "no violation");
        return outcome.Failed ? 1 : 0;
    }

    private static int Shrink(Plan plan, string file, string? mutant)
    {
        var defects = DefectsOf(mutant);
        if (Runner.Run(plan, defects) is { Failed: false })
        {
            throw new FormatException($"seed {plan.Seed} does not fail: there is nothing to shrink");
        }

        var shrinker = new Shrinker(plan, p => Runner.Run(p, defects).Invariant);
        var shortest = shrinker.Shrink();
        var outcome = Runner.Run(shortest, defects);
        new PlanFile(shortest, mutant, outcome.Invariant).Write(file);
        Console.WriteLine(shortest);
        Console.WriteLine($"FAILED {outcome.Detail}");
        var faults = $"{shortest.Faults.Count} of {plan.Faults.Count} faults";
        var steps = $"{shortest.Steps?.Count ?? 0} of {plan.Steps?.Count ?? 0} steps";
        Console.WriteLine($"{faults} and {steps} are left after {shrinker.Runs} runs; replay: --plan {file}");
        return 1;
    }

    private static Defects DefectsOf(string? mutant) => mutant is null ? Defects.None : Find(mutant).Defects;

    internal static Mutant Find(string name) =>
        Mutant.All.FirstOrDefault(m => m.Name == name)
        ?? throw new FormatException(
            $"no mutant '{name}'; there are: {string.Join(", ", Mutant.All.Select(m => m.Name))}"
        );

    private static int RunMutants(ParseResult parsed)
    {
        var survivors = 0;
        var seeds = new List<string>();
        Console.WriteLine("| mutant | source | bug | caught by | seed |");
        Console.WriteLine("|---|---|---|---|---|");
        foreach (
            var mutant in (parsed.GetValue(OnlyMutant) ?? parsed.GetValue(MutantName)) is { } name
                ? [Find(name)]
                : Mutant.All.Where(m => m.IsFullSystem || !parsed.GetValue(Whole))
        )
        {
            var known = Mutant.KnownSeeds.GetValueOrDefault(mutant.Name);
            var caught = Runner.FirstFailure(mutant.Defects, known, 200, mutant.IsFullSystem);
            if (parsed.GetValue(Search))
            {
                caught ??= Runner.FirstFailure(
                    mutant.Defects,
                    parsed.GetValue(From),
                    parsed.GetValue(Budget),
                    mutant.IsFullSystem
                );
            }

            if (caught is null)
            {
                survivors++;
            }
            else
            {
                seeds.Add($"{mutant.Name} {caught.Seed}");
            }

            var found = caught is null ? "**survived** | " : $"{caught.Invariant} | {caught.Seed}";
            Console.WriteLine($"| {mutant.Name} | {mutant.Source}, {mutant.Seen} | {mutant.What} | {found} |");
        }

        if (parsed.GetValue(Record) is { } file)
        {
            File.WriteAllLines(file, seeds);
        }

        Console.WriteLine();
        Console.WriteLine(survivors == 0 ? "every mutant was caught" : $"{survivors} mutants survived");
        return survivors == 0 ? 0 : 1;
    }

    private static int RunBatch(ParseResult parsed)
    {
        var clock = Stopwatch.StartNew();
        var batch = new Batch(
            parsed.GetValue(From),
            parsed.GetValue(Seeds),
            Math.Clamp(parsed.GetValue(Jobs), 1, 256),
            parsed.GetValue(Survey),
            parsed.GetValue(Whole)
        );
        using (new Timer(_ => Console.WriteLine(FormatProgress(batch, clock)), null, 10_000, 10_000))
        {
            batch.Run();
        }

        Console.WriteLine(batch.Totals());
        Console.WriteLine(FormatProgress(batch, clock));
        if (parsed.GetValue(Survey))
        {
            List(batch.Failures);
        }
        else
        {
            foreach (var failure in batch.Failures)
            {
                Console.WriteLine(Runner.Report(failure, parsed.GetValue(Whole)));
            }
        }

        if (batch.Failures.Count > 0)
        {
            return 1;
        }

        if (parsed.GetValue(Verify) && !Verification.Check(batch.Hashes, parsed.GetValue(Whole)))
        {
            return 1;
        }

        Console.WriteLine("no violation");
        return 0;
    }

    private static void List(IEnumerable<Outcome> failures)
    {
        foreach (var kind in failures.GroupBy(f => f.Invariant).OrderByDescending(k => k.Count()))
        {
            Console.WriteLine($"{kind.Count()} x {kind.Key}");
            foreach (var failure in kind.OrderBy(f => f.Seed).Take(5))
            {
                Console.WriteLine($"    seed {failure.Seed}: {failure.Detail}");
            }
        }
    }

    private static string FormatProgress(Batch batch, Stopwatch clock)
    {
        var done = batch.Done;
        var seconds = clock.Elapsed.TotalSeconds;
        return $"{done:N0} of {batch.Count:N0} seeds, {done / seconds:N0} seeds/s on {batch.Jobs} thread(s), "
            + $"{seconds:N0} s";
    }
}
