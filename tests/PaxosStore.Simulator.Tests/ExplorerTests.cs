using PaxosStore.Consensus;
using PaxosStore.Simulator.Exploring;

namespace PaxosStore.Simulator.Tests;

[Trait("Suite", "Long")]
public class ExplorerTests
{
    [Fact]
    public void Two_proposers_always_agree_on_one_slot() =>
        Holds(
            new Bounds
            {
                Slots = 1,
                Commands = 0,
                Fetches = 0,
                Crashes = 0,
            }
        );

    [Fact]
    public void A_node_always_keeps_its_promises_across_crashes() =>
        Holds(
            new Bounds
            {
                Slots = 1,
                Ballots = 1,
                Commands = 0,
                Fetches = 0,
            }
        );

    [Fact]
    public void A_leader_always_fills_its_slots_in_order() =>
        Holds(
            new Bounds
            {
                Ballots = 1,
                Fetches = 0,
                Crashes = 0,
            }
        );

    [Fact]
    public void Learners_that_count_votes_always_agree() =>
        Holds(
            new Bounds
            {
                Slots = 1,
                Commands = 0,
                Fetches = 0,
                Crashes = 0,
                NotifyLearners = true,
            }
        );

    [Theory]
    [MemberData(nameof(Mutants))]
    public void A_bug_is_found_by_the_shortest_path(string name)
    {
        var found = new Explorer(
            SmallBounds.Mutants.Single(m => m.Name == name).Bounds,
            Mutant.All.Single(m => m.Name == name).Defects
        ).Run();

        Assert.NotNull(found.Violation);
        Assert.EndsWith(found.Violation.Message, found.Trace[^1]);
        Assert.Equal(found.Depth, found.Trace.Count(l => !l.StartsWith(' ')));
    }

    /// <summary>An exploration must reach the same results with and without reductions.</summary>
    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 0)]
    [InlineData(1, 1)]
    public void The_reductions_lose_no_result(int slots, int crashes)
    {
        var bounds = new Bounds
        {
            Slots = slots,
            Ballots = 1,
            Candidates = 1,
            Commands = slots - 1,
            Fetches = 0,
            Crashes = crashes,
        };

        var reduced = Results(bounds);
        var plain = Results(bounds with { Plain = true });

        Assert.Equal(plain.Order(), reduced.Order());
        Assert.True(plain.Count > 5, string.Join('\n', plain));
    }

    public static TheoryData<string> Mutants()
    {
        var data = new TheoryData<string>();
        foreach (var (name, _) in SmallBounds.Mutants)
        {
            data.Add(name);
        }

        return data;
    }

    private static void Holds(Bounds bounds)
    {
        var results = new HashSet<string>();
        var found = new Explorer(bounds, Defects.None) { Results = results }.Run();

        Assert.True(found.Violation is null, string.Join('\n', found.Trace));
        Assert.True(found.Complete && found.States > 100, $"{found.States} states");

        // An exploration that never fills its last slot checks less than its bounds say.
        Assert.Contains(results, result => result.EndsWith($"n3 {new Slot(bounds.Slots)}", StringComparison.Ordinal));
    }

    private static HashSet<string> Results(Bounds bounds)
    {
        var results = new HashSet<string>();
        Assert.True(
            new Explorer(bounds, Defects.None) { Results = results }
                .Run()
                .Complete
        );
        return results;
    }
}
