using Akka.Actor;
using Akka.Cluster;

namespace PaxosStore.Testing.Application;

/// <summary>Prints a <see cref="Sighting"/> for each node that comes up in this node's cluster.</summary>
internal sealed class Witness : ReceiveActor
{
    private readonly Cluster _cluster = Cluster.Get(Context.System);

    public Witness()
    {
        var self = Driver.NameOf(_cluster.SelfUniqueAddress);
        Receive<ClusterEvent.MemberUp>(up =>
            Console.WriteLine(new Sighting(self, Driver.NameOf(up.Member.UniqueAddress)))
        );
    }

    protected override void PreStart() =>
        _cluster.Subscribe(Self, ClusterEvent.InitialStateAsEvents, typeof(ClusterEvent.MemberUp));
}
