[assembly: CollectionBehavior(DisableTestParallelization = true)]

namespace PaxosStore.Cluster.Tests;

/// <summary>Groups the tests that start real processes, so that they run sequentially.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public class ProcessCollection
{
    public const string Name = "processes";
}
