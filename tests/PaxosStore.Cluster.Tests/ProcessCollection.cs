[assembly: CollectionBehavior(DisableTestParallelization = true)]

namespace PaxosStore.Cluster.Tests;

/// <summary>Tests with real processes. They run one after the other.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public class ProcessCollection
{
    public const string Name = "processes";
}

/// <summary>Sizes of scenarios. Environment variables set larger ones than the defaults.</summary>
internal static class Amount
{
    public static int From(string variable, int usual) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), out var amount) ? amount : usual;
}
