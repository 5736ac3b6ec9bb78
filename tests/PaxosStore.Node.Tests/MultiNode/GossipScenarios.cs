using Akka.Actor;
using Akka.Cluster;
using Akka.Remote;
using PaxosStore.Node.Messages;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>Nothing that happens in Akka.Cluster or Akka.Remote stops a member.</summary>
[Trait("Suite", "Long")]
public sealed class GossipScenarios
{
    // Two leaders in quick succession could each found an Akka cluster.
    private const string StableLeader = "election-timeout = 2s";

    private static readonly string[] Names = ["n1", "n2", "n3"];

    [Fact]
    public async Task An_application_with_default_downing_cannot_join_the_members()
    {
        await using var fleet = await FormAsync("n1");
        using var application = ActorSystem.Create(
            AkkaNames.SystemName,
            """
            akka.loglevel = OFF
            akka.actor.provider = cluster
            akka.remote.dot-netty.tcp { hostname = 127.0.0.1, port = 0 }
            """
        );
        var gossip = Gossip(fleet["n1"]);

        Cluster.Get(application).Join(gossip.SelfAddress);

        await fleet.EventuallyAsync("the member answers", () =>
            gossip.State.Members.Count > 1
            || fleet.LogOf("n1").Any(line => line.Contains("for members only", StringComparison.Ordinal))
        );
        Assert.Single(gossip.State.Members);
    }

    [Fact]
    public async Task Members_that_gossip_downs_one_after_the_other_all_keep_serving()
    {
        await using var fleet = await FormAsync(Names);
        foreach (var name in Names[..2])
        {
            var address = Gossip(fleet[name]).SelfAddress;
            Gossip(fleet["n3"]).Down(address);
            await RemovedAsync(fleet, "n3", address);
            await AssertAllServeAsync(fleet);
        }
    }

    [Fact]
    public async Task A_member_that_is_told_to_leave_the_Akka_cluster_keeps_serving()
    {
        await using var fleet = await FormAsync(Names);
        var leaving = Gossip(fleet["n2"]);
        var shutdown = CoordinatedShutdown.Get(fleet["n2"].System);

        Gossip(fleet["n1"]).Leave(leaving.SelfAddress);

        await fleet.EventuallyAsync("n2 has left", () => leaving.IsTerminated);
        await shutdown.Run(CoordinatedShutdown.ClusterLeavingReason.Instance).WaitAsync(fleet.End);
        await AssertAllServeAsync(fleet);
    }

    [Fact]
    public async Task Members_that_restart_without_the_first_founder_form_their_Akka_cluster()
    {
        await using var fleet = await Fleet.FormAsync(StableLeader, Names);
        await Task.WhenAll(Names.Select(fleet.StopAsync));

        fleet.Start("n2", Names);
        fleet.Start("n3", Names);

        await AllUpAsync(fleet);
        await AssertAllServeAsync(fleet);
    }

    [Fact]
    public async Task Members_that_quarantine_each_other_connect_again()
    {
        await using var fleet = await FormAsync(Names);
        foreach (var node in fleet.Nodes)
        {
            var provider = (RemoteActorRefProvider)((ExtendedActorSystem)node.System).Provider;
            foreach (var peer in fleet.Nodes.Except([node]).Select(other => Gossip(other).SelfUniqueAddress))
            {
                provider.Quarantine(peer.Address, peer.Uid);
            }
        }

        await AssertAllServeAsync(fleet);
    }

    [Fact]
    public async Task A_peer_cannot_stop_the_actors_of_a_member()
    {
        await using var fleet = await Fleet.FormAsync(StableLeader, "n1", "n2");
        var path = new RootActorPath(Gossip(fleet["n2"]).SelfAddress) / "user" / AkkaNames.RootActor;
        var root = ((ExtendedActorSystem)fleet["n1"].System).Provider.ResolveActorRef(path.ToString());

        root.Tell(PoisonPill.Instance);

        var identity = await root.Ask<ActorIdentity>(new Identify(1), fleet.End);
        Assert.NotNull(identity.Subject);
        await AssertAllServeAsync(fleet);
    }

    [Fact]
    public async Task A_removed_member_disappears_from_gossip()
    {
        await using var fleet = await FormAsync(Names);
        var address = Gossip(fleet["n3"]).SelfAddress;

        await fleet["n1"].Admin.RemoveMemberAsync(fleet["n3"].Store.Status.MemberId, fleet.End);
        await fleet.StopAsync("n3");

        await RemovedAsync(fleet, "n1", address);
    }

    private static Cluster Gossip(PaxosNode node) => Cluster.Get(node.System);

    private static async Task<Fleet> FormAsync(params string[] names)
    {
        var fleet = await Fleet.FormAsync(StableLeader, names);
        await AllUpAsync(fleet);
        return fleet;
    }

    private static Task AllUpAsync(Fleet fleet) =>
        fleet.EventuallyAsync("all members are up in one Akka cluster", () =>
            fleet.Nodes.All(node =>
                Gossip(node).State.Members.Count(m => m.Status == MemberStatus.Up) == fleet.Nodes.Count()
            )
        );

    private static Task RemovedAsync(Fleet fleet, string observer, Address address) =>
        fleet.EventuallyAsync($"gossip has removed {address}", () =>
            Gossip(fleet[observer]).State.Members.All(member => member.Address != address)
        );

    private static async Task AssertAllServeAsync(Fleet fleet)
    {
        foreach (var node in fleet.Nodes)
        {
            Assert.False(node.System.WhenTerminated.IsCompleted);
            await fleet.PutAsync(fleet.NameOf(node), "key", "value");
            Assert.False(node.Failed.IsCompleted);
        }
    }
}
