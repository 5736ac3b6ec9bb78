using PaxosStore.Diagnostics;

namespace PaxosStore.Consensus.Tests;

/// <summary>Compares the fault tolerance that <c>doctor</c> states with what the protocol survives.</summary>
public class ToleranceTests
{
    [Fact]
    public void The_stated_tolerance_is_true_for_each_pattern_of_cut_links_among_three_members() => CheckAll(3);

    [Fact]
    [Trait("Suite", "Long")]
    public void The_stated_tolerance_is_true_for_each_pattern_of_cut_links_among_five_members() => CheckAll(5);

    private static void CheckAll(int size)
    {
        int[] members = [.. Enumerable.Range(1, size)];
        var links = Subsets(members).Where(pair => pair.Length == 2).Select(pair => (pair[0], pair[1])).ToArray();
        Parallel.ForEach(Subsets(links), cut =>
        {
            var stated = FaultTolerance.Compute(members, (size / 2) + 1, (x, y) => !IsCut(x, y));
            var losses = Subsets(members).ToLookup(stopped => stopped.Length);
            var pattern = $"{stated} failures with the cuts {string.Join(", ", cut)}";

            // Stopping fewer members is never worse. A tolerance of 0 promises nothing.
            Assert.True(stated == 0 || losses[stated].All(Survives), $"it does not survive {pattern}");
            Assert.False(losses[stated + 1].All(Survives), $"it survives more than {pattern}");

            bool IsCut(int x, int y) => cut.Contains((x, y)) || cut.Contains((y, x));

            bool Survives(int[] stopped)
            {
                var cluster = new PureCluster(size) { IsCut = IsCut };

                // The members that miss this write have the shorter logs in the next election.
                cluster.TryWrite("after the cut");
                cluster.Stop(stopped);
                return cluster.Leader is not null && cluster.TryWrite("after the loss");
            }
        });
    }

    private static IEnumerable<T[]> Subsets<T>(T[] items) =>
        Enumerable.Range(0, 1 << items.Length).Select(bits => items.Where((_, i) => (bits & (1 << i)) != 0).ToArray());
}
