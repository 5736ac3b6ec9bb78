using PaxosStore.Simulator.FullSystem;

namespace PaxosStore.Simulator;

/// <summary>
/// Minimizes a failing plan. Ends the faults earlier, removes faults and client steps (delta debugging; Zeller and
/// Hildebrandt 2002), and gives settings their defaults, while the same invariant still fails.
/// </summary>
internal sealed class Shrinker
{
    private static readonly Plan Defaults = new();

    private static readonly Func<Plan, Plan>[] Simplifications =
    [
        p => p with { AwaitsContainers = false },
        p => p with { Drop = 0, Duplicate = 0, Tail = 0, TailMean = Defaults.TailMean },
        p => p with { FactDelay = 0 },
        p => p with { Drop = 0 },
        p => p with { Duplicate = 0 },
        p => p with { Tail = 0 },
        p => p with { DiskFactors = null, Delays = null, ClockRates = null },
        p => p with { Origin = 0, DivergingNode = null, BatchShare = null, RequestTimeout = Defaults.RequestTimeout },
        // The checks of load and of sized disks depend on these settings.
        p => p is { Load: Load.None, Disks: null, FileDisks: null } ? p with { Options = Defaults.Options } : p,
        p => p is { Load: Load.None, Disks: null, FileDisks: null } ? p with { SnapshotEvery = 0 } : p,
        p => p.Load == Load.None ? p with { Bandwidths = null } : p,
        p => p.Steps is null && p.Clients > 1 ? p with { Clients = p.Clients - 1 } : p,
        p => p.NonVoting > 0 && !NamesNode(p, p.Nodes - 1) ? p with { NonVoting = p.NonVoting - 1 } : p,
    ];

    private readonly Func<Plan, string?> _invariantOf;
    private readonly int _maxRuns;
    private readonly string _invariant;
    private readonly List<Plan> _found;
    private CancellationToken _stop;

    /// <param name="plan">A plan that fails.</param>
    /// <param name="invariantOf">Runs a plan and returns the invariant that fails, or null.</param>
    /// <param name="maxRuns">The maximum number of runs.</param>
    public Shrinker(Plan plan, Func<Plan, string?> invariantOf, int maxRuns = 5_000)
    {
        _invariantOf = invariantOf;
        _maxRuns = maxRuns;
        _invariant = invariantOf(plan) ?? throw new ArgumentException("nothing fails in this plan", nameof(plan));
        _found = [plan];
    }

    /// <summary>Gets the plans that fail in the same way, from the given one to the shortest.</summary>
    public IReadOnlyList<Plan> Found => _found;

    public int Runs { get; private set; } = 1;

    private Plan Shortest => _found[^1];

    private bool MayRun => Runs < _maxRuns && !_stop.IsCancellationRequested;

    /// <summary>Returns the shortest plan found that fails in the same way, at the latest when told to stop.</summary>
    public Plan Shrink(CancellationToken stop = default)
    {
        _stop = stop;
        Plan before;
        do
        {
            before = Shortest;
            EndEarlier();
            Reduce(p => p.Faults, (p, faults) => p with { Faults = faults });
            foreach (var simplify in Simplifications)
            {
                Try(simplify(Shortest));
            }

            ReduceGroups(step => step.Client);
            ReduceGroups(step => step.Kind);
            Reduce(p => p.Steps ?? [], (p, steps) => p with { Steps = steps });
        } while (MayRun && before != Shortest);
        return Shortest;
    }

    private static bool NamesNode(Plan plan, int node) =>
        plan.Faults.Any(fault => fault.Node == node) || plan.Core?.Contains(node) == true;

    /// <summary>Ends the faults at a time, and drops the faults and steps that can't have begun by then.</summary>
    private static Plan EndAt(Plan plan, long end) =>
        plan with
        {
            FaultsEnd = end,
            Faults = [.. plan.Faults.Where(fault => fault.At <= end)],
            Steps = plan.Steps?.GroupBy(step => step.Client).SelectMany(steps => TakeUntil(steps, end)).ToList(),
        };

    private static IEnumerable<Step> TakeUntil(IEnumerable<Step> steps, long end)
    {
        var at = 0L;
        return steps.TakeWhile(step => (at += step.Think) <= end);
    }

    /// <summary>
    /// Bisects the end of the faults. It comes first, because it changes nothing that precedes the new end, and makes
    /// all further runs shorter.
    /// </summary>
    private void EndEarlier()
    {
        for (var tooEarly = 0L; Shortest.FaultsEnd - tooEarly > Plan.ElectionTimeout; )
        {
            var end = (tooEarly + Shortest.FaultsEnd) / 2;
            if (!Try(EndAt(Shortest, end)))
            {
                tooEarly = end;
            }
        }
    }

    /// <summary>Removes all steps that have something in common at once, the most numerous first.</summary>
    private void ReduceGroups<T>(Func<Step, T> keyOf)
    {
        foreach (var group in (Shortest.Steps ?? []).GroupBy(keyOf).OrderByDescending(group => group.Count()))
        {
            Try(Shortest with { Steps = [.. Shortest.Steps!.Except(group)] });
        }
    }

    /// <summary>Removes progressively smaller chunks of a list.</summary>
    private void Reduce<T>(Func<Plan, IReadOnlyList<T>> list, Func<Plan, List<T>, Plan> with)
    {
        for (var parts = 1; list(Shortest).Count > 0; parts = Math.Min(parts * 2, list(Shortest).Count))
        {
            var size = (list(Shortest).Count + parts - 1) / parts;
            for (var at = 0; at < list(Shortest).Count && MayRun; )
            {
                var all = list(Shortest);
                List<T> rest = [.. all.Take(at), .. all.Skip(at + size)];
                if (!Try(with(Shortest, rest)))
                {
                    at += size;
                }
            }

            if (size == 1 || !MayRun)
            {
                return;
            }
        }
    }

    private bool Try(Plan plan)
    {
        if (plan == Shortest || !MayRun)
        {
            return false;
        }

        Runs++;
        if (_invariantOf(plan) != _invariant)
        {
            return false;
        }

        _found.Add(plan);
        return true;
    }
}
