namespace PaxosStore.Simulator.Tests;

/// <summary>Runs the first seeds of a world.</summary>
internal static class Runs
{
    /// <summary>Checks that no seed shows a violation, and returns what has happened in all of them.</summary>
    public static Counters Pass(string world, ulong seeds)
    {
        var batch = new Batch(World.Find(world), from: 0, seeds, jobs: 2);
        batch.Run();

        Assert.True(batch.Failures.Count == 0, batch.Failures.Count == 0 ? "" : Runner.Report(batch.Failures[0]));
        return batch.Totals();
    }

    /// <summary>Checks that each seed has a trace of its own, and the same one in another process.</summary>
    public static void RepeatElsewhere(World world, int count)
    {
        var seeds = Enumerable.Range(0, count).Select(i => (ulong)i).ToArray();

        var elsewhere = Verification.InAnotherProcess(world, seeds).ToDictionary();

        Assert.Equal(seeds.ToDictionary(seed => seed, seed => Runner.Run(world.Draw(seed)).Hash), elsewhere);
        Assert.Equal(seeds.Length, elsewhere.Values.Distinct().Count());
    }
}
