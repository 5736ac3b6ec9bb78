namespace PaxosStore.Cluster.Tests;

/// <summary>Groups the tests that start real processes, so that they run alone, one after the other.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public class ProcessCollection
{
    public const string Name = "processes";
}
