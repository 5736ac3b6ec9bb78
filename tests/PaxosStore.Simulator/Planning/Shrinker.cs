namespace PaxosStore.Simulator;

/// <summary>
/// Minimizes a failing plan. Removes faults and client steps while the same invariant still fails (delta debugging;
/// Zeller and Hildebrandt 2002), then disables network faults and simplifies other settings.
/// </summary>
internal sealed class Shrinker
{
    private readonly Func<Plan, string?> _invariantOf;
    private readonly int _maxRuns;
    private readonly string _invariant;

    /// <param name="plan">A plan that fails.</param>
    /// <param name="invariantOf">Runs a plan and returns the invariant that fails, or null.</param>
    /// <param name="maxRuns">The maximum number of runs.</param>
    public Shrinker(Plan plan, Func<Plan, string?> invariantOf, int maxRuns = 5_000)
    {
        _invariantOf = invariantOf;
        _maxRuns = maxRuns;
        _invariant = invariantOf(plan) ?? throw new ArgumentException("nothing fails in this plan", nameof(plan));
        Shortest = plan;
    }

    public Plan Shortest { get; private set; }

    public int Runs { get; private set; } = 1;

    /// <summary>Returns the shortest plan found that fails in the same way.</summary>
    public Plan Shrink()
    {
        Plan before;
        do
        {
            before = Shortest;
            Reduce(p => p.Steps ?? [], (p, steps) => p with { Steps = steps });
            Reduce(p => p.Faults, (p, faults) => p with { Faults = faults });
            foreach (var simplify in Simplifications())
            {
                Try(simplify(Shortest));
            }
        } while (Runs < _maxRuns && before != Shortest);
        return Shortest;
    }

    /// <summary>Removes progressively smaller chunks of a list.</summary>
    private void Reduce<T>(Func<Plan, List<T>> list, Func<Plan, List<T>, Plan> with)
    {
        for (var parts = 1; list(Shortest).Count > 0; parts = Math.Min(parts * 2, list(Shortest).Count))
        {
            var size = (list(Shortest).Count + parts - 1) / parts;
            for (var at = 0; at < list(Shortest).Count && Runs < _maxRuns; )
            {
                var all = list(Shortest);
                List<T> rest = [.. all.Take(at), .. all.Skip(at + size)];
                if (!Try(with(Shortest, rest)))
                {
                    at += size;
                }
            }

            if (size == 1 || Runs >= _maxRuns)
            {
                return;
            }
        }
    }

    private static IEnumerable<Func<Plan, Plan>> Simplifications() =>
        [
            p => p with { Drop = 0 },
            p => p with { Duplicate = 0 },
            p => p with { Tail = 0 },
            p => p.NonVoting == 0 ? p : p with { NonVoting = 0 },
            p => p.Extras.SnapshotEvery == 0 ? p : p with { Extras = p.Extras with { SnapshotEvery = 0 } },
            p => p.Steps is null && p.Clients > 1 ? p with { Clients = p.Clients - 1 } : p,
            p =>
                p.Faults switch
                {
                    [] => p with { FaultsEnd = p.FaultsEnd / 2 },
                    [.., var last] when last.At * 2 < p.FaultsEnd => p with { FaultsEnd = p.FaultsEnd * 3 / 4 },
                    _ => p,
                },
        ];

    private bool Try(Plan plan)
    {
        if (plan == Shortest || Runs >= _maxRuns)
        {
            return false;
        }

        Runs++;
        if (_invariantOf(plan) != _invariant)
        {
            return false;
        }

        Shortest = plan;
        return true;
    }
}
