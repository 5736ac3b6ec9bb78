using PaxosStore.Consensus;
using PaxosStore.Node.Rules;

namespace PaxosStore.Simulator;

/// <summary>
/// Starts the roles of a restarted node in any order. A role loses the messages that arrive before it starts. That
/// breaks the host's contract, so the node may stop, but it must stay safe.
/// </summary>
internal sealed partial class Simulation
{
    public bool HasStarted(SimMember node, Role role) => End.HasBegun || _now >= node.RoleStartsAt[(int)role];

    private void DrawLateStarts(SimMember node)
    {
        node.MissedSlots = false;
        node.MissedConfigurations = false;
        var isLate = node.Incarnation > 1 && _localRandom.Below(4) == 0;
        for (var role = 0; role < node.RoleStartsAt.Length; role++)
        {
            node.RoleStartsAt[role] = isLate ? _now + _localRandom.Below((int)Plan.ElectionTimeout) : _now;
        }
    }

    private static void DropBeforeStart(SimMember node, Message message)
    {
        node.MissedConfigurations |= message is Configured;
        node.MissedSlots |= message switch
        {
            Learned m => m.Through > node.Acceptor.Chosen,
            Installed m => m.Base.Through > node.Acceptor.Chosen,
            _ => false,
        };
    }

    private void ExpectStopAtGap(SimMember node, Learned learned)
    {
        // A snapshot may have closed the gap.
        var hasGap = learned.First > node.Acceptor.Chosen.Next;
        AcceptorEffects effects;
        try
        {
            effects = node.Rules.Acceptor.Step(node.Id, learned, node.Instant(_now));
        }
        catch (InvariantViolationException x) when (hasGap)
        {
            Trace.Note(_now, node.Index, $"stops: {x.Message}");
            Crash(node, Plan.Heartbeat);
            return;
        }

        if (hasGap)
        {
            throw new ViolationException(
                "gap not noticed",
                $"n{node.Index + 1} was not told what precedes {learned.First}"
            );
        }

        node.MissedSlots = false;
        Perform(node, effects);
    }

    /// <summary>Restarts the nodes whose roles missed a message that the learner does not repeat.</summary>
    public void EndLateStarts()
    {
        foreach (var node in _nodes.Where(n => n.Up && (n.MissedSlots || n.MissedConfigurations)))
        {
            Crash(node, 0);
        }
    }
}
