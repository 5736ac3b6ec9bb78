using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Disk;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Receives the peers' messages for the store around the Paxos roles, and passes each to the <see cref="DiskWorkers"/>
/// or to the facade. The format between members has one address for both. This member's own messages go to the facade
/// directly.
/// </summary>
internal sealed class StoreInboxActor(DiskWorkers disk, Routes routes) : UntypedActor
{
    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case PeerMessage m when DiskWorkers.IsFor(m.Message):
                disk.Receive(m);
                break;
            case PeerMessage m:
                routes.Forward(m, Role.Facade);
                break;
        }
    }
}
