[assembly: CollectionBehavior(MaxParallelThreads = 3)]

namespace PaxosStore.Cluster.Tests;

/// <summary>
/// Groups the tests that load the machine or observe timing, so that they run alone. The others mostly wait, and run
/// three at a time.
/// </summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public class ExclusiveCollection
{
    public const string Name = "exclusive";
}
