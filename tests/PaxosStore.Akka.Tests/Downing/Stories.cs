using PaxosStore.Testing;

namespace PaxosStore.AkkaNet.Tests.Downing;

/// <summary>Runs a story in the simulation with many seeds.</summary>
public abstract class Stories
{
    // Seconds that are enough for a node to notice a fault and for two roll calls that wait in vain.
    private protected const double Settle = 90;

    private static readonly int Seeds = Profile.Choose(quick: 10, ci: 25, full: 2_000);

    private protected Stories(Timing timing) => Timing = timing;

    private protected Timing Timing { get; set; }

    private protected static void SetStore(IEnumerable<SimulatedNode> nodes, bool hasStore)
    {
        foreach (var node in nodes)
        {
            node.HasStore = hasStore;
        }
    }

    private protected void WithCluster(int minSize, Action<Simulation, SimulatedNode[]> story) =>
        WithCluster(minSize, maxSize: 7, story);

    private protected void WithCluster(int minSize, int maxSize, Action<Simulation, SimulatedNode[]> story) =>
        // The work of a seed grows with the number of connections.
        WithSeeds(maxSize > 7 ? Seeds / 4 : Seeds, world =>
        {
            var nodes = world.StartCluster(world.Random.Next(minSize, maxSize + 1));
            world.Run(world.Seconds(20, 25));
            world.AssertCluster(nodes);
            story(world, nodes);
        });

    private protected void WithSeeds(Action<Simulation> story) => WithSeeds(Seeds, story);

    private void WithSeeds(int seeds, Action<Simulation> story)
    {
        for (var seed = 0; seed < seeds; seed++)
        {
            var failure = Record.Exception(() => story(new Simulation(seed, Timing)));
            Assert.True(failure is null, $"Seed {seed}: {failure}");
        }
    }
}
