[assembly: CollectionBehavior(DisableTestParallelization = true)]

namespace PaxosStore.Cluster.Tests;

/// <summary>Groups the tests that start real processes, so that they run sequentially.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public class ProcessCollection
{
    public const string Name = "processes";
}

/// <summary>Reads the size of a scenario from an environment variable.</summary>
internal static class TestSize
{
    public static int FromEnvironment(string variable, int defaultValue) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), out var amount) ? amount : defaultValue;
}
