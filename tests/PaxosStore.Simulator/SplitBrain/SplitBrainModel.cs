using PaxosStore.Node.Lifecycle.Fencing;

namespace PaxosStore.Simulator.SplitBrain;

/// <summary>
/// Enumerates all short histories of operators and faults over the product's <see cref="SplitBrainRules"/>, the
/// shortest first. <see cref="World"/> plays each step, and <see cref="Properties"/> judges the result.
/// </summary>
internal static class SplitBrainModel
{
    private const int A = 0;
    private const int B = 1;
    private const int C = 2;
    private const int Standby = 3;
    private const int Spare = 4;

    private static readonly (string Name, Func<World, bool> Apply)[] Steps = [.. ListFaults(), .. ListCommands()];

    /// <summary>Checks all histories with up to that many steps.</summary>
    /// <returns>The number of different states, and the first history that violates a property, or null.</returns>
    public static (int States, string? Violation) Check(SplitBrainRules rules, int maxSteps)
    {
        // Most disasters begin with an outage, so it costs no step.
        var outage = new World(rules, hasStandby: true);
        outage.StopFirstSite();
        List<(World World, string History)> frontier =
        [
            (new World(rules, hasStandby: true), "A, B and C vote, and S is their standby"),
            (new World(rules, hasStandby: false), "A, B and C vote, and S is their read replica"),
            (outage.Settle(), "A, B and C have lost their power, and S is their standby"),
        ];
        var seen = frontier.Select(start => start.World.GetKey()).ToHashSet();
        for (var length = 1; length <= maxSteps; length++)
        {
            List<(World, string)> next = [];
            foreach (var ((before, history), (name, apply)) in frontier.SelectMany(_ => Steps, (x, y) => (x, y)))
            {
                var world = before.Clone();
                try
                {
                    if (apply(world) && seen.Add(world.Settle().GetKey()) && length < maxSteps)
                    {
                        next.Add((world, $"{history}; {name}"));
                    }
                }
                catch (ViolationException e)
                {
                    return (seen.Count, $"{e.Message}, after: {history}; {name}");
                }
            }

            frontier = next;
        }

        return (seen.Count, null);
    }

    private static IEnumerable<(string, Func<World, bool>)> ListFaults()
    {
        yield return ("A, B and C lose their power", world => world.StopFirstSite());
        yield return ("all hosts start", world => world.StartAll());
        yield return ("the disk of A refuses writes", world => world.BreakDisk(A));
        foreach (var host in (int[])[A, C, Standby])
        {
            yield return ($"{World.NameOf(host)} stops", world => world.Stop(host));
            yield return ($"{World.NameOf(host)} starts", world => world.Start(host));
            yield return ($"{World.NameOf(host)} is cut off", world =>
                world.Cut((from, to) => from == host || to == host)
            );
        }

        yield return ("all links work", world => world.Cut((_, _) => false));
        yield return ("nobody can call S", world => world.Cut((_, to) => to == Standby));
        yield return ("S can call nobody", world => world.Cut((from, _) => from == Standby));
        yield return ("only A has a link to S", world =>
            world.Cut((x, y) => (x, y) is (Standby, > A) or (> A, Standby))
        );
        yield return ("A loses its disk, and bootstraps", world => world.Bootstrap(A, Clock.Right));
        yield return ("A loses its disk and its time, and bootstraps", world => world.Bootstrap(A, Clock.Behind));
    }

    private static IEnumerable<(string, Func<World, bool>)> ListCommands()
    {
        foreach (var host in (int[])[C, Standby])
        {
            var name = World.NameOf(host);
            yield return ($"{name} is recovered", world => world.Recover(host, Clock.Right, isForced: false));
            yield return ($"{name} is recovered in the past", world =>
                world.Recover(host, Clock.Behind, isForced: false)
            );
            yield return ($"{name} is removed", world => world.Remove(host));
        }

        yield return ("S is recovered in the future", world => world.Recover(Standby, Clock.Ahead, isForced: false));
        yield return ("S is recovered by force", world => world.Recover(Standby, Clock.Right, isForced: true));
        foreach (var host in (int[])[Standby, Spare])
        {
            yield return ($"the first backup replaces on {World.NameOf(host)}", world => world.Restore(host, true));
            yield return ($"the first backup is copied to {World.NameOf(host)}", world => world.Restore(host, false));
        }

        foreach (var host in (int[])[A, B])
        {
            yield return ($"{World.NameOf(host)} joins the newest cluster", world => world.Join(host));
        }

        foreach (var host in (int[])[A, Standby])
        {
            yield return ($"{World.NameOf(host)} gets its previous disk back", world => world.TakeBack(host));
        }

        yield return ("the newest cluster forgets its former members", world => world.Forget());
        yield return ("A starts without the standby", world => world.Override(A));
    }
}
