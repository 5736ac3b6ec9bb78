using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Applies the faults of the plan.</summary>
internal sealed partial class Simulation
{
    private long _valuesLostUntil;

    private void InjectFault(Fault fault)
    {
        if (End.HasBegun)
        {
            return;
        }

        var target = fault.Node ?? LeaderIndex();
        if (target < 0)
        {
            return;
        }

        var node = _nodes[target];
        Trace.Note(_now, target, $"fault {fault.Kind}");
        if (HasHosts)
        {
            var host = fault.Node is null ? Hosts.Of(target) : Hosts[target];
            if (Hosts.InjectFault(host, fault))
            {
                return;
            }

            target = host.Index;
            node = host.Member ?? node;
        }

        switch (fault.Kind)
        {
            case FaultKind.Crash when node.Up:
                node.DiesAfter = fault.Effects;
                node.DownFor = fault.For;
                if (fault.Effects == 0)
                {
                    Crash(node, fault.For);
                }

                break;
            case FaultKind.CrashFollower when _nodes[(target + fault.Places) % _plan.Voters] is { Up: true } follower:
                Crash(follower, fault.For);
                break;
            case FaultKind.PowerLoss or FaultKind.TornWrites:
                foreach (var n in _nodes.Where(n => n.Up))
                {
                    var tears = fault.Kind == FaultKind.TornWrites && fault.Group!.Contains(n.Index);
                    Crash(
                        n,
                        1 + (fault.For / 2) + _faultRandom.Below(1 + (int)fault.For),
                        tears ? Ending.TornWrite : null
                    );
                }

                break;
            case FaultKind.Pause when node.Up:
                Counters.Pauses++;
                node.Paused = true;
                _guarantees.OnPaused(_now + fault.For);
                After(fault.For, new Event(EventKind.Resume, Node: node.Index, Incarnation: node.Incarnation));
                break;
            case FaultKind.Isolate
            or FaultKind.Mute
            or FaultKind.Deafen
            or FaultKind.CutLink
            or FaultKind.CutOneWay
            or FaultKind.Split
            or FaultKind.Corner:
                Counters.Partitions++;
                var links = Network.Links(fault, target);
                Network.Cut(links, 1);
                After(fault.For, new Event(EventKind.Heal, Node: target, Arg: (long)links));
                break;
            case FaultKind.LoseValues:
                Counters.Partitions++;
                _valuesLostUntil = _now + fault.For;
                break;
            case FaultKind.FalseAlarm when node.Up && node.Proposer.Leader is { } leader:
                ReportDown(node, leader, 0);
                break;
            case FaultKind.SlowFollower:
                Network.DivideBandwidth((target + 1) % _plan.Voters, fault.Divisor);
                break;
            case FaultKind.StallFollower:
                Network.Stall((target + 1) % _plan.Voters, _now + fault.For);
                break;
            case FaultKind.DiskStall:
                Counters.DiskFaults++;
                node.DiskSlowUntil = _now + fault.For;
                break;
            case FaultKind.DiskError when node.Up:
                Counters.DiskFaults++;
                node.Journal.IsBroken = true;
                break;
            case FaultKind.Drift:
                Counters.ClockFaults++;
                node.SetRate(fault.Rate, _now);
                break;
            case FaultKind.WallJump:
                Counters.ClockFaults++;
                node.WallOffset += fault.JumpMs;
                break;
            case FaultKind.JournalDamage or FaultKind.SnapshotDamage or FaultKind.Wipe or FaultKind.OldImage:
                Directories.Inject(node, fault);
                break;
            case FaultKind.DiskCopy when node.Up && _checker[node.Index].DurablePromise > Ballot.None:
                node.Journal.TakeImage();
                break;
            default:
                _fileFaults?.Inject(node, fault);
                break;
        }
    }

    /// <summary>Drops all messages from a node for the given time (in microseconds).</summary>
    public void Mute(SimMember node, long time)
    {
        Trace.Note(_now, node.Index, "is muted");
        Counters.Partitions++;
        var links = Network.Links(new Fault(FaultKind.Mute), node.Index);
        Network.Cut(links, 1);
        After(time, new Event(EventKind.Heal, Node: node.Index, Arg: (long)links));
    }

    /// <summary>Returns the node that leads under the highest ballot, −1 when none does.</summary>
    public int LeaderIndex()
    {
        var best = -1;
        foreach (var node in _nodes)
        {
            if (!node.Up || node.Proposer.Phase != ProposerPhase.Leading)
            {
                continue;
            }

            if (best < 0 || node.Proposer.Ballot > _nodes[best].Proposer.Ballot)
            {
                best = node.Index;
            }
        }

        return best;
    }

    public void Resume(SimMember node, int incarnation)
    {
        if (!node.Up || !node.Paused || node.IsBlocked || node.Incarnation != incarnation)
        {
            return;
        }

        node.Paused = false;
        Trace.Note(_now, node.Index, $"goes on, {node.Held.Count} messages wait");
        while (node.Up && !node.Paused && node.Incarnation == incarnation && node.Held.TryDequeue(out var e))
        {
            if (e.Kind == EventKind.WriteDone)
            {
                WriteDone(node, e);
            }
            else
            {
                HandleOnNode(node, e);
            }
        }

        Workload.OnResumed(node);
    }
}
