using PaxosStore.Node.Lifecycle.Fencing;

namespace PaxosStore.Simulator.SplitBrain;

/// <summary>
/// Enumerates all short histories of operators and faults over the product's <see cref="SplitBrainRules"/>, the
/// shortest first. <see cref="Deployment"/> plays each step, and <see cref="Properties"/> judges the result.
/// </summary>
internal static class SplitBrainModel
{
    private const int A = 0;
    private const int B = 1;
    private const int C = 2;
    private const int Standby = 3;
    private const int Spare = 4;

    private static readonly (string Name, Func<Deployment, bool> Apply)[] Steps = [.. ListFaults(), .. ListCommands()];

    /// <summary>Checks all histories with up to that many steps.</summary>
    /// <returns>The number of different states, and the first history that violates a property, or null.</returns>
    public static (int States, string? Violation) Check(SplitBrainRules rules, int maxSteps)
    {
        // Most disasters begin with an outage, so it costs no step.
        var outage = new Deployment(rules, hasStandby: true);
        outage.StopFirstSite();
        List<(Deployment Deployment, string History)> frontier =
        [
            (new Deployment(rules, hasStandby: true), "A, B and C vote, and S is their standby"),
            (new Deployment(rules, hasStandby: false), "A, B and C vote, and S is their read replica"),
            (outage.Settle(), "A, B and C have lost their power, and S is their standby"),
        ];
        var seen = frontier.Select(start => start.Deployment.GetKey()).ToHashSet();
        for (var length = 1; length <= maxSteps; length++)
        {
            List<(Deployment, string)> next = [];
            foreach (var ((before, history), (name, apply)) in frontier.SelectMany(_ => Steps, (x, y) => (x, y)))
            {
                var deployment = before.Clone();
                try
                {
                    if (apply(deployment) && seen.Add(deployment.Settle().GetKey()) && length < maxSteps)
                    {
                        next.Add((deployment, $"{history}; {name}"));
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

    private static IEnumerable<(string, Func<Deployment, bool>)> ListFaults()
    {
        yield return ("A, B and C lose their power", deployment => deployment.StopFirstSite());
        yield return ("all hosts start", deployment => deployment.StartAll());
        yield return ("the disk of A refuses writes", deployment => deployment.BreakDisk(A));
        foreach (var host in (int[])[A, C, Standby])
        {
            yield return ($"{Deployment.NameOf(host)} stops", deployment => deployment.Stop(host));
            yield return ($"{Deployment.NameOf(host)} starts", deployment => deployment.Start(host));
            yield return ($"{Deployment.NameOf(host)} is cut off", deployment =>
                deployment.Cut((from, to) => from == host || to == host)
            );
        }

        yield return ("all links work", deployment => deployment.Cut((_, _) => false));
        yield return ("nobody can call S", deployment => deployment.Cut((_, to) => to == Standby));
        yield return ("S can call nobody", deployment => deployment.Cut((from, _) => from == Standby));
        yield return ("only A has a link to S", deployment =>
            deployment.Cut((x, y) => (x, y) is (Standby, > A) or (> A, Standby))
        );
        yield return ("A loses its disk, and bootstraps", deployment => deployment.Bootstrap(A, Clock.Right));
        yield return ("A loses its disk and its time, and bootstraps", deployment =>
            deployment.Bootstrap(A, Clock.Behind)
        );
    }

    private static IEnumerable<(string, Func<Deployment, bool>)> ListCommands()
    {
        foreach (var host in (int[])[C, Standby])
        {
            var name = Deployment.NameOf(host);
            yield return ($"{name} is recovered", deployment => deployment.Recover(host, Clock.Right, isForced: false));
            yield return ($"{name} is recovered in the past", deployment =>
                deployment.Recover(host, Clock.Behind, isForced: false)
            );
            yield return ($"{name} is removed", deployment => deployment.Remove(host));
        }

        yield return ("S is recovered in the future", deployment =>
            deployment.Recover(Standby, Clock.Ahead, isForced: false)
        );
        yield return ("S is recovered by force", deployment =>
            deployment.Recover(Standby, Clock.Right, isForced: true)
        );
        foreach (var host in (int[])[Standby, Spare])
        {
            yield return ($"the first backup replaces on {Deployment.NameOf(host)}", deployment =>
                deployment.Restore(host, true)
            );
            yield return ($"the first backup is copied to {Deployment.NameOf(host)}", deployment =>
                deployment.Restore(host, false)
            );
        }

        foreach (var host in (int[])[A, B])
        {
            yield return ($"{Deployment.NameOf(host)} joins the newest cluster", deployment => deployment.Join(host));
        }

        foreach (var host in (int[])[A, Standby])
        {
            yield return ($"{Deployment.NameOf(host)} gets its previous disk back", deployment =>
                deployment.TakeBack(host)
            );
        }

        yield return ("the newest cluster forgets its former members", deployment => deployment.Forget());
        yield return ("A starts without the standby", deployment => deployment.Override(A));
    }
}
