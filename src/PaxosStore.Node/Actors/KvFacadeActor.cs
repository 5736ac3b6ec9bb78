using System.Collections.Immutable;
using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Facade;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>The client side of a member. <see cref="FacadeRules"/> decides, and this actor sends.</summary>
/// <remarks>
/// A write begins and ends here, on the member that the client has called:
/// <list type="number">
/// <item>An API puts the write into the inbox. The facade gives it a session ID and a request number, and sends a
/// batch of writes as one <see cref="Propose"/> to the leader's <see cref="ProposerActor"/>.</item>
/// <item>Once a majority has voted, this member's <see cref="LearnerActor"/> applies the write, and sends an
/// <see cref="AppliedBatch"/>. The facade finds its request number there, and completes the API's task.</item>
/// </list>
/// The facade sends open writes again if they got lost, or after a <see cref="LeaderChange"/>. The state machine
/// remembers the request numbers, so it applies each write only once. If this member gets no work done while
/// others do, the <see cref="OutageRules"/> send its clients to them.
/// <para>
/// All four actors work alike. They get a <see cref="Tick"/> in each heartbeat interval. <see cref="Routes"/> carries
/// their messages, within the member or over Akka.Remote, and admits only those of this cluster. They publish facts
/// through a <see cref="FactWriter{T}"/> for the status and the other parts of the member. No fact decides a quorum.
/// </para>
/// </remarks>
internal sealed class KvFacadeActor(
    FacadeRules rules,
    OutageRules outages,
    RequestInbox inbox,
    Routes routes,
    MemberClock clock,
    FactWriter<ImmutableDictionary<MemberId, TimeSpan>> rejectedHandOvers,
    FactWriter<ServiceFacts> service
) : UntypedActor
{
    protected override void OnReceive(object message)
    {
        var now = clock.Elapsed;
        switch (message)
        {
            case Submitted:
                inbox.ResetSignal();
                break;
            case PeerMessage m when !routes.Admits(m):
                break;
            case PeerMessage m:
                rules.Step(m.Message, now);
                break;
            case AppliedBatch or StateInstalled or ConfigurationDecided or LeaderChange or ServingChange:
                rules.Step(message, now);
                break;
            case PeerDown(var peer):
                outages.OnPeerDown(peer, now);
                break;
            case PeerAbsent(var peer):
                outages.OnPeerAbsent(peer);
                break;
            case PeerSilent(var peer):
                outages.OnPeerSilent(peer);
                break;
            case Tick:
                OnTick(now);
                break;
        }

        inbox.Drain(rules, now);
        routes.Send(rules.Flush(now), Role.Facade);
        rejectedHandOvers.Publish(rules.RejectedHandOvers);
    }

    protected override void PostStop() => rules.Stop();

    private void OnTick(TimeSpan now)
    {
        rules.Step(Tick.Instance, now);
        var hasOutageBegun = outages.Tick(now);
        service.Publish(outages.Facts);
        if (hasOutageBegun)
        {
            rules.OnOutage();
        }
    }
}
