using Akka.Cluster.Sharding;
using PaxosStore.AkkaNet.Tests.Support;
using AkkaCluster = Akka.Cluster.Cluster;

namespace PaxosStore.AkkaNet.Tests.Leases;

/// <summary>Tests different work to which Akka gives the same lease name.</summary>
[Trait("Suite", "Long")]
public sealed class SameNameTests : WorkTestKit
{
    private const string SingletonKey = "akka/leases/My-Shop-singleton-akka://My-Shop/user/cleanup";

    [Fact]
    public async Task Two_roles_both_run_their_singleton_and_their_shard()
    {
        List<Started> running = [];
        ActorSystem? seed = null;
        foreach (var role in (string[])["eu", "us"])
        {
            var node = seed = await StartNodeAsync($"akka.cluster.roles = [{role}]", seed);
            StartSingleton(node, ReporterProps(), role);
            var settings = ClusterSharding.Get(node).Settings.WithRole(role);
            (await StartRegionAsync(node, "orders", ReporterProps(), settings)).Tell("1");
            running.AddRange([await ExpectStartAsync(), await ExpectStartAsync()]);
        }

        await AssertGrantedAsync([.. running]);
    }

    [Fact]
    public async Task Shards_whose_type_and_id_spell_the_same_name_are_leased_separately()
    {
        var node = await StartNodeAsync();
        var region = await StartRegionAsync(node, "a", ReporterProps());
        region.Tell("b-1");
        var first = await ExpectStartAsync();
        (await StartRegionAsync(node, "a-b", ReporterProps())).Tell("1");
        var second = await ExpectStartAsync();
        await AssertGrantedAsync(first, second);

        node.Stop(region);

        await EventuallyAsync(async () => !(await Store.CommitAsync(Transaction.If(first.Claim.Guard))).Succeeded);
        await AssertGrantedAsync(second);
    }

    // The two nodes of the role us are separate clusters, as after a partition.
    [Fact]
    public async Task A_role_has_one_holder_also_when_the_other_role_has_gone_and_the_log_names_it()
    {
        var (eu, _) = await StartHolderAsync("eu");
        var (us, holder) = await StartHolderAsync("us");
        await eu.Terminate();
        await EventuallyAsync(async () => await Store.GetAsync(SingletonKey) is null);

        var rival = await StartNodeAsync("akka.cluster.roles = [us]");
        var warnings = WarningsOf(rival);
        StartSingleton(rival, ReporterProps(), "us");

        var owner = $"My-Shop@127.0.0.1:{AkkaCluster.Get(us).SelfAddress.Port}";
        await EventuallyAsync(() => warnings.Any(warning => warning.Contains($"which {owner} holds")));
        await AssertGrantedAsync(holder);
        await us.Terminate();
        await ExpectStartAsync();
    }

    // The nodes of release 0.2 write such a value, and so does an application that takes the lease itself.
    [Fact]
    public async Task A_holder_without_a_scope_and_one_with_a_role_keep_each_other_out()
    {
        await Store.PutAsync(SingletonKey, "My-Shop@host:1 0f8fad5bd9cb469fa16570867728950e");
        var node = await StartNodeAsync("akka.cluster.roles = [eu]");
        var tries = 0;
        Link.After = (method, _) => Task.FromResult(method == nameof(Link.CommitAsync) ? ++tries : 0);
        StartSingleton(node, ReporterProps(), "eu");
        await EventuallyAsync(() => tries >= 3);
        Assert.Equal(0, PaxosStoreExtension.Get(node).Sessions.LeaseCount);

        await Store.DeleteAsync(SingletonKey);

        var claim = (await ExpectStartAsync()).Claim;
        Assert.Equal(claim.FencingToken, (await Store.GetAsync(SingletonKey))?.CreateRevision);
    }

    private async Task<(ActorSystem Node, Started Singleton)> StartHolderAsync(string role)
    {
        var node = await StartNodeAsync($"akka.cluster.roles = [{role}]");
        StartSingleton(node, ReporterProps(), role);
        return (node, await ExpectStartAsync());
    }

    private async Task AssertGrantedAsync(params Started[] actors)
    {
        Assert.All(actors, actor => Assert.True(actor.Claim.IsHeld));
        Assert.True(
            (await Store.CommitAsync(Transaction.If([.. actors.Select(actor => actor.Claim.Guard)]))).Succeeded
        );
    }
}
