using PaxosStore.Diagnostics;
using PaxosStore.Testing;

namespace PaxosStore.Consensus.Tests;

/// <summary>Compares the fault tolerance that <c>doctor</c> states with what the protocol survives.</summary>
public class ToleranceTests
{
    [Fact]
    public void The_stated_tolerance_is_true_for_each_pattern_of_cut_links_among_three_members() =>
        Check(size: 3, Patterns(size: 3));

    [Fact]
    [Trait("Suite", "Long")]
    public void The_stated_tolerance_is_true_for_each_shape_of_cut_links_among_five_members()
    {
        var patterns = Patterns(size: 5);

        // There are 34 graphs of five vertices (OEIS A000088). The other patterns only renumber the members.
        var shapes = patterns.GroupBy(Shape).ToArray();
        Assert.Equal(34, shapes.Length);
        Assert.All(shapes, shape => Assert.Single(shape.DistinctBy(cut => StatedTolerance([1, 2, 3, 4, 5], cut))));

        Check(size: 5, Profile.IsFull ? patterns : shapes.SelectMany(shape => new[] { shape.First(), shape.Last() }));
    }

    private static (int X, int Y)[][] Patterns(int size)
    {
        var pairs = Subsets([.. Enumerable.Range(1, size)]).Where(pair => pair.Length == 2);
        return [.. Subsets([.. pairs.Select(pair => (pair[0], pair[1]))])];
    }

    /// <summary>Describes a pattern without the members' numbers: by the degrees at both ends of each cut.</summary>
    private static string Shape((int X, int Y)[] cut)
    {
        var degrees = cut.SelectMany(link => new[] { link.X, link.Y }).CountBy(member => member).ToDictionary();
        var ends = cut.Select(link => (X: degrees[link.X], Y: degrees[link.Y]));
        return string.Join(' ', ends.Select(end => (Math.Min(end.X, end.Y), Math.Max(end.X, end.Y))).Order());
    }

    private static void Check(int size, IEnumerable<(int X, int Y)[]> patterns)
    {
        int[] members = [.. Enumerable.Range(1, size)];
        Parallel.ForEach(patterns, cut =>
        {
            var stated = StatedTolerance(members, cut);
            var losses = Subsets(members).ToLookup(stopped => stopped.Length);
            var pattern = $"{stated} failures with the cuts {string.Join(", ", cut)}";

            // Stopping fewer members is never worse. A tolerance of 0 promises nothing.
            Assert.True(stated == 0 || losses[stated].All(Survives), $"it does not survive {pattern}");
            Assert.False(losses[stated + 1].All(Survives), $"it survives more than {pattern}");

            bool Survives(int[] stopped)
            {
                var cluster = new PureCluster(size) { IsCut = (x, y) => IsCut(cut, x, y) };

                // The members that miss this write have the shorter logs in the next election.
                cluster.TryWrite("after the cut");
                cluster.Stop(stopped);
                return cluster.Leader is not null && cluster.TryWrite("after the loss");
            }
        });
    }

    private static int StatedTolerance(int[] members, (int X, int Y)[] cut) =>
        FaultTolerance.Compute(members, (members.Length / 2) + 1, (x, y) => !IsCut(cut, x, y));

    private static bool IsCut((int X, int Y)[] cut, int x, int y) => cut.Contains((x, y)) || cut.Contains((y, x));

    private static IEnumerable<T[]> Subsets<T>(T[] items) =>
        Enumerable.Range(0, 1 << items.Length).Select(bits => items.Where((_, i) => (bits & (1 << i)) != 0).ToArray());
}
