using PaxosStore.Consensus;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// Compares the nodes' logs and states as the product does. In some runs one node restarts with another log hash, as if
/// its disk held a history that the others don't have. That process must serve no request.
/// </summary>
internal sealed partial class StoreWorkload
{
    private const ulong OtherHistory = 0xD1FF;

    private readonly int? _divergingNode;
    private readonly long _faultsEnd;

    private void BeginComparing(Facade facade)
    {
        var node = facade.Node;
        facade.HasDiverged = node.Index == _divergingNode && node.Incarnation % 2 == 0 && _simulation.Now < _faultsEnd;
        RecordChecksum(facade, node.Learner.LastDeliveredSlot, node.Learner.Base.Hash);
        if (_defect == FullSystemDefect.ServesBeforeComparing)
        {
            TellFacade(node, Role.Learner, new ServingChange(MayServe: true));
        }
    }

    private static void RecordChecksum(Facade facade, Slot slot, LogHash log)
    {
        var reported = facade.HasDiverged ? new LogHash(log.Bits ^ OtherHistory) : log;
        facade.Checksums.Record(slot, reported, facade.Roles.Machine.View.Checksum);
    }

    private void CompareChecksums(Facade facade)
    {
        var node = facade.Node;
        var checksums = facade.Checksums.Compare();
        foreach (var (member, slot) in checksums.Differences)
        {
            HistoryChecker.Check(
                facade.HasDiverged || (int)member.Value - 1 == _divergingNode,
                "sound state taken for damaged",
                $"n{node.Index + 1} and n{member.Value} at {slot}"
            );
        }

        HistoryChecker.Check(
            (facade.HasDiverged || checksums.CorruptSlot is null)
                && checksums.CorruptPeers.All(member => (int)member.Value - 1 == _divergingNode),
            "sound state taken for damaged",
            $"n{node.Index + 1} blames the wrong member"
        );
        foreach (var message in checksums.Messages)
        {
            _simulation.Send(node, Role.Learner, message);
        }

        if (checksums.ServingChange is { } change)
        {
            TellFacade(node, Role.Learner, change);
        }
    }

    /// <summary>Restarts a diverged node with the true history, once it has noticed or the faults have ended.</summary>
    private void EndDivergence(Facade facade)
    {
        if (facade.HasDiverged && (facade.Checksums.IsCorrupt || _simulation.Now >= _faultsEnd))
        {
            _simulation.Crash(facade.Node, Plan.Heartbeat);
        }
    }
}
