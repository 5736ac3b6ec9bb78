using Akka.Actor;
using Akka.Remote;
using PaxosStore.Node.Messages;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>Nothing that happens in Akka.Remote stops a member.</summary>
[Trait("Suite", "Long")]
public sealed class RemotingScenarios
{
    [Fact]
    public async Task The_peer_port_refuses_an_Akka_application()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "n1");
        using var application = ActorSystem.Create(
            AkkaNames.SystemName,
            """
            akka.loglevel = OFF
            akka.actor.provider = remote
            akka.remote.dot-netty.tcp { hostname = 127.0.0.1, port = 0 }
            """
        );

        application.ActorSelection(RootOf(fleet["n1"])).Tell(new Identify(1));

        await fleet.EventuallyAsync("the member refuses the connection", () =>
            fleet.LogOf("n1").Any(line => line.Contains("for members only", StringComparison.Ordinal))
        );
        await AssertAllServeAsync(fleet);
    }

    [Fact]
    public async Task Members_that_quarantine_each_other_connect_again()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "n1", "n2", "n3");
        foreach (var node in fleet.Nodes)
        {
            foreach (var peer in fleet.Nodes.Except([node]))
            {
                ProviderOf(node).Quarantine(ProviderOf(peer).DefaultAddress, AddressUidExtension.Uid(peer.System));
            }
        }

        await AssertAllServeAsync(fleet);
    }

    [Fact]
    public async Task A_peer_cannot_stop_the_actors_of_a_member()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "n1", "n2");
        var root = ProviderOf(fleet["n1"]).ResolveActorRef(RootOf(fleet["n2"]).ToString());

        root.Tell(PoisonPill.Instance);

        var identity = await root.Ask<ActorIdentity>(new Identify(1), fleet.End);
        Assert.NotNull(identity.Subject);
        await AssertAllServeAsync(fleet);
    }

    private static RemoteActorRefProvider ProviderOf(PaxosNode node) =>
        (RemoteActorRefProvider)((ExtendedActorSystem)node.System).Provider;

    private static ActorPath RootOf(PaxosNode node) =>
        new RootActorPath(ProviderOf(node).DefaultAddress) / "user" / AkkaNames.RootActor;

    private static async Task AssertAllServeAsync(InProcessCluster fleet)
    {
        foreach (var node in fleet.Nodes)
        {
            Assert.False(node.System.WhenTerminated.IsCompleted);
            await fleet.PutAsync(fleet.NameOf(node), "key", "value");
            Assert.False(node.Failed.IsCompleted);
        }
    }
}
