using System.Diagnostics;
using System.Globalization;

namespace PaxosStore.Simulator.Exploring;

/// <summary>The command line after --explore.</summary>
internal static class ExploreCommand
{
    private const string Help = """
        Explores all states of the protocol core (src/PaxosStore.Consensus) within small bounds, breadth first.
        Covers lost and duplicated messages, all orders of messages and disk writes, and crashes at every point.
        Prints the shortest path to a violation.

          --explore [--nodes N] [--slots S] [--ballots B] [--candidates C] [--commands K] [--crashes X] [--fetches F]
                    (default: 3 nodes, 2 slots, 2 ballots by 2 candidates, 1 command, 1 crash, 1 fetch)
                    [--apart]           deliver messages between the roles of one node as separate steps
                    [--parts]           send promises in parts of one vote each
                    [--told]            report votes to learners
                    [--plain]           explore without the reductions (World.Reductions.cs), for comparison
                    [--states M]        give up after M states
                    [--mutant NAME]     explore a mutant: the exploration must catch it
          --explore --mutants           explore each mutant that small bounds can catch

        Exit status: 0 no violation, 1 a violation or a surviving mutant, 2 usage error,
        3 no violation, but the exploration is incomplete.
        """;

    public static int Run(string[] args)
    {
        var bounds = new Bounds();
        var mutant = default(Mutant);
        var all = false;
        var rest = new Queue<string>(args);
        while (rest.TryDequeue(out var arg))
        {
            switch (arg)
            {
                case "--help" or "-h":
                    Console.WriteLine(Help);
                    return 0;
                case "--nodes":
                    bounds = bounds with { Nodes = ReadNumber(arg, rest, 3) };
                    break;
                case "--slots":
                    bounds = bounds with { Slots = ReadNumber(arg, rest, 9) };
                    break;
                case "--ballots":
                    bounds = bounds with { Ballots = ReadNumber(arg, rest, 9) };
                    break;
                case "--candidates":
                    bounds = bounds with { Candidates = ReadNumber(arg, rest, 3) };
                    break;
                case "--commands":
                    bounds = bounds with { Commands = ReadNumber(arg, rest, 9) };
                    break;
                case "--crashes":
                    bounds = bounds with { Crashes = ReadNumber(arg, rest, 9) };
                    break;
                case "--fetches":
                    bounds = bounds with { Fetches = ReadNumber(arg, rest, 9) };
                    break;
                case "--apart":
                    bounds = bounds with { RolesApart = true };
                    break;
                case "--parts":
                    bounds = bounds with { PromisesInParts = true };
                    break;
                case "--told":
                    bounds = bounds with { NotifyLearners = true };
                    break;
                case "--plain":
                    bounds = bounds with { Plain = true };
                    break;
                case "--states":
                    bounds = bounds with { MaxStates = ReadNumber(arg, rest, uint.MaxValue) };
                    break;
                case "--mutant":
                    mutant = CommandLine.Find(
                        rest.TryDequeue(out var name) ? name : throw new FormatException("--mutant needs a name")
                    );
                    break;
                case "--mutants":
                    all = true;
                    break;
                default:
                    throw new FormatException($"unknown argument '{arg}' after --explore");
            }
        }

        return all ? ExploreMutants() : ExploreOne(bounds, mutant);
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
        foreach (var (name, bounds) in Small.Mutants)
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

    private static int ReadNumber(string option, Queue<string> rest, int max) =>
        (int)ReadNumber(option, rest, (long)max);

    private static long ReadNumber(string option, Queue<string> rest, long max) =>
        rest.TryDequeue(out var text)
        && long.TryParse(text.Replace("_", "", StringComparison.Ordinal), CultureInfo.InvariantCulture, out var number)
        && number >= 0
        && number <= max
            ? number
            : throw new FormatException($"{option} needs a number from 0 to {max}");
}
