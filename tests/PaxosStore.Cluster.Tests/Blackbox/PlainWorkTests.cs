using PaxosStore.Testing;
using PaxosStore.Testing.Blackbox;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Blackbox;

/// <summary>
/// Strikes the node of actors that know nothing of leases. A node needs CPU time to stop them, so these runs must not
/// share the machine.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Heavy")]
[Trait("Suite", "Long")]
[Trait("Shard", "Nightly")]
public class PlainWorkTests(ITestOutputHelper output)
{
    /// <summary>The first seed node is the oldest, so it runs the singletons.</summary>
    [SkippableTheory]
    [InlineData("isolate")]
    [InlineData("pause")]
    public async Task No_singleton_entity_or_daemon_works_beside_its_successor(string fault)
    {
        var plan = new RunPlan
        {
            Seed = 1,
            Nodes = 3,
            IsAkka = true,
            Flags = [],
            Before = 3,
            Faulty = 46,
            After = 3,
            Faults = [new PlannedFault(0.2, fault, "n1", 45)],
        };

        var outcome = await BlackboxTests.RunAsync(output, plan, $"plain work, {fault}");

        output.WriteLine($"{AkkaNodes.Fenced}: {outcome.Faults.GetValueOrDefault(AkkaNodes.Fenced)}");
        Assert.True(outcome.Faults.GetValueOrDefault(AkkaNodes.PlainTakeovers) > 0, "no plain work was taken over");
    }
}
