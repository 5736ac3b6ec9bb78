using PaxosStore.Testing;
using PaxosStore.Testing.Downing;

namespace PaxosStore.Cluster.Tests.Blackbox;

/// <summary>
/// Some rows of <c>scripts/bench.sh --profile downing</c>, in which Akka's own resolver downs nobody.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class DowningTests
{
    [SkippableTheory]
    [InlineData(true, "all-8")]
    [InlineData(false, "from-4", "all-8")]
    public async Task A_loss_of_packets_downs_no_living_node(bool isEmbedded, params string[] faults)
    {
        await using var cluster = await HostedCluster.StartAsync(new Deployment(3, isEmbedded), usesResolver: false);
        cluster.KeepsFiles = true;

        foreach (var fault in faults.Select(DowningFault.Named))
        {
            var downed = await fault.CountDownedAsync(cluster);
            Assert.True(downed == 0, $"{fault.Title} has downed {downed} nodes; the logs are in {cluster.Folder}");
        }

        Assert.NotEmpty(cluster.ReadConfirmations());
        Assert.Empty(Confirmation.FindTwoOwners(cluster.ReadConfirmations()));
        cluster.KeepsFiles = false;
    }
}
