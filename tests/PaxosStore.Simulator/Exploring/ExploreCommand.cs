using System.CommandLine;
using System.Diagnostics;

namespace PaxosStore.Simulator.Exploring;

/// <summary>The command that explores all states within small bounds.</summary>
internal static class ExploreCommand
{
    private const string Help = """
        Explores all states of the protocol core (src/PaxosStore.Consensus) within small bounds, breadth first.
        Covers lost and duplicated messages, all orders of messages and disk writes, and crashes at every point.
        Prints the shortest path to a violation.

        Exit code: 0 no violation, 1 a violation or a surviving mutant, 2 usage error,
        3 no violation, but the exploration is incomplete.
        """;

    public static System.CommandLine.Command Create()
    {
        var usual = new Bounds();
        var nodes = Bound("--nodes", "Voters", usual.Nodes, max: 3);
        var slots = Bound("--slots", "Slots", usual.Slots, max: 9);
        var ballots = Bound("--ballots", "Ballots", usual.Ballots, max: 9);
        var candidates = Bound("--candidates", "Members that may try to lead", usual.Candidates, max: 3);
        var commands = Bound("--commands", "Commands of clients", usual.Commands, max: 9);
        var crashes = Bound("--crashes", "Crashes", usual.Crashes, max: 9);
        var fetches = Bound("--fetches", "Fetches by learners", usual.Fetches, max: 9);
        var apart = new Option<bool>("--apart")
        {
            Description = "Delivers messages between the roles of one member as separate steps.",
        };
        var parts = new Option<bool>("--parts") { Description = "Sends promises in parts of one vote each." };
        var told = new Option<bool>("--told") { Description = "Reports votes to learners." };
        var plain = new Option<bool>("--plain") { Description = "Explores without the reductions, for comparison." };
        var states = new Option<uint?>("--states") { Description = "Gives up after this many states." };
        var mutant = new Option<string>("--mutant") { Description = "Injects this bug." };
        var mutants = new Option<bool>("--mutants")
        {
            Description = "Explores each mutant that small bounds can catch.",
        };
        var command = new System.CommandLine.Command("--explore", Help)
        {
            nodes,
            slots,
            ballots,
            candidates,
            commands,
            crashes,
            fetches,
            apart,
            parts,
            told,
            plain,
            states,
            mutant,
            mutants,
        };
        command.SetAction(parsed =>
        {
            var bounds = new Bounds
            {
                Nodes = parsed.GetValue(nodes),
                Slots = parsed.GetValue(slots),
                Ballots = parsed.GetValue(ballots),
                Candidates = parsed.GetValue(candidates),
                Commands = parsed.GetValue(commands),
                Crashes = parsed.GetValue(crashes),
                Fetches = parsed.GetValue(fetches),
                RolesApart = parsed.GetValue(apart),
                PromisesInParts = parsed.GetValue(parts),
                NotifyLearners = parsed.GetValue(told),
                Plain = parsed.GetValue(plain),
                MaxStates = parsed.GetValue(states) ?? usual.MaxStates,
            };
            var bug = parsed.GetValue(mutant) is { } name ? CommandLine.Find(name) : null;
            return parsed.GetValue(mutants) ? ExploreMutants() : ExploreOne(bounds, bug);
        });
        return command;
    }

    private static Option<int> Bound(string name, string what, int usual, int max)
    {
        var option = new Option<int>(name) { Description = $"{what}.", DefaultValueFactory = _ => usual };
        return option.AcceptOnlyFromAmong([.. Enumerable.Range(0, max + 1).Select(number => $"{number}")]);
    }

    private static int ExploreOne(Bounds bounds, Mutant? mutant)
    {
        Console.WriteLine(mutant is null ? $"{bounds}" : $"{bounds}; {mutant.Name}: {mutant.What}");
        var clock = Stopwatch.StartNew();
        var explorer = new Explorer(bounds, mutant?.Defects ?? Defects.None) { Progress = Console.WriteLine };
        var found = explorer.Run();
        foreach (var line in found.Trace)
        {
            Console.WriteLine(line);
        }

        Console.WriteLine(
            $"{found.States:N0} states, {found.Transitions:N0} transitions, depth {found.Depth}, "
                + $"{clock.Elapsed.TotalSeconds:N0} s; {explorer.Sizes}"
        );
        if (found.Violation is { } violation)
        {
            Console.WriteLine($"FAILED {violation.Message}");
            return 1;
        }

        Console.WriteLine(
            found.Complete
                ? "no violation; every state within the bounds was reached"
                : $"no violation, but NOT exhausted: gave up at {bounds.MaxStates:N0} states"
        );
        return found.Complete ? 0 : 3;
    }

    private static int ExploreMutants()
    {
        var survivors = 0;
        Console.WriteLine("| mutant | bounds | caught by | steps | states |");
        Console.WriteLine("|---|---|---|---|---|");
        foreach (var (name, bounds) in SmallBounds.Mutants)
        {
            var found = new Explorer(bounds, CommandLine.Find(name).Defects).Run();
            if (found.Violation is null)
            {
                survivors++;
            }

            Console.WriteLine(
                $"| {name} | {bounds} | {found.Violation?.Invariant ?? "**survived**"} | {found.Depth} | "
                    + $"{found.States:N0} |"
            );
        }

        Console.WriteLine();
        Console.WriteLine(survivors == 0 ? "every mutant was caught" : $"{survivors} mutants survived");
        return survivors == 0 ? 0 : 1;
    }
}
