using System.Diagnostics.Metrics;
using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>The proposer of Multi-Paxos. <see cref="ProposerRules"/> decides, and this actor sends.</summary>
/// <remarks>
/// Every member has one. If neither it nor a majority hears a leader, it runs phase 1 once for all open slots: it sends
/// <see cref="Prepare"/>, and leads when a majority has answered with <see cref="Promise"/>. It proposes the values of
/// the reported votes again, and fills the gaps with empty ones. A new write then needs only phase 2:
/// <list type="number">
/// <item>A <see cref="KvFacadeActor"/> sends <see cref="Propose"/>. The leader puts the waiting commands into the next
/// slot, and sends <see cref="Accept"/> to each <see cref="AcceptorActor"/>.</item>
/// <item>When a majority has answered with <see cref="Accepted"/>, the slot is chosen. The leader announces that to
/// each <see cref="LearnerActor"/>, with <see cref="ChosenUpTo"/> or as part of its next Accept.</item>
/// </list>
/// The proposer persists nothing. Its own acceptor promises each ballot first, so a restart never reuses one.
/// </remarks>
internal sealed class ProposerActor(
    ProposerRules rules,
    Routes routes,
    MemberClock clock,
    FactWriter<LeaderFacts> facts,
    Counter<long> leaderChanges
) : UntypedActor
{
    // Fires when a batch is due between two regular ticks.
    private readonly ITimer _extraTick = clock.Time.CreateTimer(
        _ => routes.Forward(Tick.Instance, Role.Proposer),
        state: null,
        Timeout.InfiniteTimeSpan,
        Timeout.InfiniteTimeSpan
    );

    protected override void OnReceive(object message)
    {
        var now = clock.Now;
        switch (message)
        {
            case PeerMessage m when routes.Admits(m):
                Perform(rules.Step(m.From, m.Message, now));
                break;
            case Tick:
                Perform(rules.Tick(now));
                Perform(rules.AdvanceLogTime(now));
                break;
        }
    }

    protected override void PostStop() => _extraTick.Dispose();

    private void Perform(ProposerEffects effects)
    {
        routes.Send(effects.Messages, Role.Proposer);
        facts.Publish(rules.Facts);
        if (effects.TickAt is { } time)
        {
            var wait = Math.Max(1, Math.Ceiling((time - clock.Elapsed).TotalMilliseconds));
            _extraTick.Change(TimeSpan.FromMilliseconds(wait), Timeout.InfiniteTimeSpan);
        }

        if (effects.LeaderChange is { } change)
        {
            leaderChanges.Add(change.Leader is null ? 0 : 1);
            routes.Forward(change, Role.Facade);
        }
    }
}
