using PaxosStore.Node;

namespace PaxosStore.Simulator;

/// <summary>The result of a run.</summary>
internal sealed record Outcome(Plan Plan, ulong Hash, Counters Counters, string? Invariant, string? Detail)
{
    public bool Failed => Invariant is not null;

    /// <summary>Gets the options that draw the plan again.</summary>
    public string Options => $"--world {Plan.World} --seed {Plan.Seed}";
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

/// <summary>Runs plans.</summary>
internal static class Runner
{
    /// <summary>The command that starts the simulator in the repository, up to its options.</summary>
    public const string Command = "dotnet run -c Release --project tests/PaxosStore.Simulator --";

    public static Outcome Run(
        Plan plan,
        Defects? defects = null,
        Action<string>? line = null,
        IRunObserver? observer = null
    )
    {
        var trace = new Trace(line);
        defects ??= Defects.None;
        IRun simulation =
            plan.IsQuotaRun ? new FullSystem.QuotaRun(plan.Seed, trace)
            : plan.IsNeighbourRun ? new FullSystem.NeighbourRun(plan.Seed, defects, trace)
            : plan.Story == Story.None ? new Simulation(plan, defects, trace) { Observer = observer }
            : new Stories.StoryRun(plan, defects, trace);
        try
        {
            simulation.Run();
            return new Outcome(plan, trace.Hash, simulation.Counters, null, null);
        }
        catch (GuaranteeEndedException x)
        {
            line?.Invoke($"{simulation.Now, 9} {x.Message}");
            return new Outcome(plan, trace.Hash, simulation.Counters, null, null);
        }
        catch (ViolationException x)
        {
            line?.Invoke($"{simulation.Now, 9} VIOLATION {x.Message}");
            return new Outcome(plan, trace.Hash, simulation.Counters, x.Invariant, x.Message);
        }
        catch (Exception x)
            when (x
                    is InvalidOperationException
                        or ArgumentException
                        or KeyNotFoundException
                        or FormatException
                        or NullReferenceException
                        or Kv.Primitives.KvException
                        or Node.Disk.Journal.JournalCorruptException
            )
        {
            // A node must not throw these exceptions: in production they would terminate the process.
            line?.Invoke($"{simulation.Now, 9} EXCEPTION {x}");
            return new Outcome(
                plan,
                trace.Hash,
                simulation.Counters,
                "exception",
                $"{x.GetType().Name}: {x.Message} {x.StackTrace?.Split('\n')[0].Trim()}"
            );
        }
    }

    /// <summary>
    /// Returns a report on a failed seed: its plan, the last lines of its trace, and the command that replays it.
    /// </summary>
    public static string Report(Outcome outcome, int lines = 60)
    {
        var last = new Queue<string>();
        Run(outcome.Plan, null, text =>
        {
            if (last.Count == lines)
            {
                last.Dequeue();
            }

            last.Enqueue(text);
        });
        return $"""
            FAILED seed {outcome.Plan.Seed}: {outcome.Detail}
            {outcome.Plan}
            last {last.Count} lines of the trace:
            {string.Join(Environment.NewLine, last)}
            replay: {Command} {outcome.Options} --trace
            """;
    }
}
