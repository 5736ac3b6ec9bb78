namespace PaxosStore.Consensus.Tests;

public class SplitMixTests
{
    /// <summary>The published outputs for seed 1234567. Recorded seeds must never change their meaning.</summary>
    [Fact]
    public void The_output_matches_the_SplitMix64_reference()
    {
        var random = new SplitMix(1234567);

        Assert.Equal<ulong>(
            [6457827717110365317, 3203168211198807973, 9817491932198370423, 4593380528125082431, 16408922859458223821],
            Enumerable.Range(0, 5).Select(_ => random.Next())
        );
    }

    [Fact]
    public void Random_numbers_cover_exactly_their_range()
    {
        var random = new SplitMix(1);
        var units = Enumerable.Range(0, 10_000).Select(_ => random.NextUnit()).ToArray();

        Assert.All(units, u => Assert.True(u is >= 0 and < 1));
        Assert.InRange(units.Average(), 0.48, 0.52);
        Assert.Equal(
            Enumerable.Range(0, 7),
            Enumerable.Range(0, 1_000).Select(_ => random.Below(7)).Distinct().Order()
        );
    }
}
