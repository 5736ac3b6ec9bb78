namespace PaxosStore.Simulator;

/// <summary>The result of a run.</summary>
internal sealed record Outcome(ulong Seed, ulong Hash, Counters Counters, string? Invariant, string? Detail)
{
    public bool Failed => Invariant is not null;
}

/// <summary>The execution of one plan.</summary>
internal interface IRun
{
    Counters Counters { get; }

    /// <summary>Gets the virtual time in microseconds.</summary>
    long Now { get; }

    /// <exception cref="ViolationException">An invariant has failed.</exception>
    void Run();
}

/// <summary>Runs seeds.</summary>
internal static class Runner
{
    public static Outcome Run(ulong seed, Defects? defects = null, Action<string>? line = null, bool whole = false) =>
        Run(whole ? Plan.FullSystemFromSeed(seed) : Plan.FromSeed(seed), defects, line);

    public static Outcome Run(Plan plan, Defects? defects = null, Action<string>? line = null)
    {
        var seed = plan.Seed;
        var trace = new Trace(line);
        defects ??= Defects.None;
        IRun simulation =
            seed >= FullSystem.QuotaRun.First ? new FullSystem.QuotaRun(seed, trace)
            : plan.Story == Story.None ? new Simulation(plan, defects, trace)
            : new Stories.StoryRun(plan, defects, trace);
        try
        {
            simulation.Run();
            return new Outcome(seed, trace.Hash, simulation.Counters, null, null);
        }
        catch (GuaranteeEndedException x)
        {
            line?.Invoke($"{simulation.Now, 9} {x.Message}");
            return new Outcome(seed, trace.Hash, simulation.Counters, null, null);
        }
        catch (ViolationException x)
        {
            line?.Invoke($"{simulation.Now, 9} VIOLATION {x.Message}");
            return new Outcome(seed, trace.Hash, simulation.Counters, x.Invariant, x.Message);
        }
        catch (Exception x)
            when (x
                    is InvalidOperationException
                        or ArgumentException
                        or KeyNotFoundException
                        or FormatException
                        or NullReferenceException
                        or Kv.Primitives.KvException
            )
        {
            // A node must not throw these exceptions: in production they would terminate the process.
            line?.Invoke($"{simulation.Now, 9} EXCEPTION {x}");
            return new Outcome(
                seed,
                trace.Hash,
                simulation.Counters,
                "exception",
                $"{x.GetType().Name}: {x.Message} {x.StackTrace?.Split('\n')[0].Trim()}"
            );
        }
    }

    /// <summary>
    /// Returns the outcome of the first failing seed among <paramref name="count"/>, or null when none fails.
    /// </summary>
    public static Outcome? FirstFailure(Defects defects, ulong from, ulong count, bool whole = false)
    {
        for (var seed = from; seed < from + count; seed++)
        {
            if (Run(seed, defects, whole: whole) is { Failed: true } outcome)
            {
                return outcome;
            }
        }

        return null;
    }

    /// <summary>
    /// Returns a report on a failed seed: its plan, the last lines of its trace, and the command that replays it.
    /// </summary>
    public static string Report(Outcome outcome, bool whole = false, int lines = 60)
    {
        var last = new Queue<string>();
        var plan = whole ? Plan.FullSystemFromSeed(outcome.Seed) : Plan.FromSeed(outcome.Seed);
        Run(plan, null, text =>
        {
            if (last.Count == lines)
            {
                last.Dequeue();
            }

            last.Enqueue(text);
        });
        return $"""
            FAILED seed {outcome.Seed}: {outcome.Detail}
            {plan}
            last {last.Count} lines of the trace:
            {string.Join(Environment.NewLine, last)}
            replay: dotnet run -c Release --project tests/PaxosStore.Simulator -- {(
                whole ? "--whole " : ""
            )}--seed {outcome.Seed} --trace
            """;
    }
}
