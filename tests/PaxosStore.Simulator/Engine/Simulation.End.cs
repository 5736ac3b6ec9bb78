using System.Numerics;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// The liveness phase of a run. Faults stop and a subset of the nodes, the core, is healed; the other nodes stay
/// faulty. The core contains the majorities that <see cref="Guarantees"/> asks for, so the cluster must make progress.
/// </summary>
internal sealed partial class Simulation
{
    private bool _healed;
    private bool _hasMajority;
    private ulong _core;

    public bool InCore(int node) => (_core & (1UL << node)) != 0;

    private bool IsPermanentlyDown(int node) =>
        _nodes[node].Retired
        || (_healed && (_nodes[node].Gone != StopReason.None || (!InCore(node) && _plan.Rest == Frozen.Dead)));

    /// <summary>Returns the core member that receives the final write and read.</summary>
    public int ProbeHome()
    {
        var homes = _nodes.Where(n => InCore(n.Index) && n.Up && _checker.Newest.Find(n.Id) is not null).ToArray();
        return homes.FirstOrDefault(n => _checker.Newest.IsVoter(n.Id))?.Index
            ?? homes.FirstOrDefault()?.Index
            ?? BitOperations.TrailingZeroCount(_core);
    }

    private void HealCore()
    {
        _trace.Note(_now, -1, "faults end");
        EndLateStarts();
        _hasMajority = _guarantees.Hold;
        _core = _plan.Extras.CoreIsFound ? DrawCore() : (ulong)_plan.Core;
        _core = HasHosts ? Mask(_ => true) : _core;
        if (_hasMajority)
        {
            _checker.CheckHeldBy(_core);
        }

        // The core may know only what is on its disks.
        if (_plan.Extras.CoreIsFound && _faultRandom.Below(2) == 0)
        {
            foreach (var node in _nodes.Where(n => n.Up))
            {
                Die(node);
            }
        }

        _healed = true;
        KeepOnlyMajorityOfHosts();
        _network.StopFaults();
        _operator?.Stop();
        foreach (var node in _nodes.Where(n => n.Identity is not null))
        {
            node.DiesAfter = -1;
            node.Journal.IsBroken = false;
            if (InCore(node.Index))
            {
                Repair(node);
            }
            else if (!HasHosts)
            {
                Freeze(node);
            }
        }

        foreach (var node in _nodes.Where(n => n.Identity is null && InCore(n.Index) && !HasHosts))
        {
            Join(node);
        }
    }

    // The core.

    /// <summary>Selects a random majority of each set of voters, and the candidates, which may become voters.</summary>
    private ulong DrawCore()
    {
        var r = new SplitMix(Plan.Mix(_plan.Seed, 9));
        var order = _nodes.Select(_ => r.Next()).ToArray();
        var takesAll = r.Below(3) == 0;
        var members = _checker.SinceDone.Concat(_checker.Proposed).SelectMany(c => c.Members);
        var core = Mask(members.Where(m => m.Kind == MemberKind.Candidate && !_guarantees.IsLost(m)));
        foreach (var voters in _guarantees.VoterSets)
        {
            var intact = voters.Where(v => !_guarantees.IsLost(v)).OrderBy(v => order[Node(v.Id).Index]);
            core |= Mask(takesAll ? intact : intact.Take((voters.Length / 2) + 1));
        }

        return core;
    }

    private static ulong Mask(IEnumerable<Member> members) => members.Aggregate(0UL, (mask, m) => mask | Bit(m.Id));

    private ulong Mask(Func<SimNode, bool> condition) =>
        _nodes.Where(condition).Aggregate(0UL, (mask, n) => mask | Bit(n.Id));

    private static ulong Bit(NodeId node) => 1UL << ((int)node.Value - 1);

    private void Repair(SimNode node)
    {
        if (!node.Up && !IsPermanentlyDown(node.Index))
        {
            Start(node);
        }

        if (node.Paused)
        {
            Resume(node, node.Incarnation);
        }
    }

    private void Freeze(SimNode node)
    {
        if (!node.Up && _plan.Extras.CoreIsFound && !IsPermanentlyDown(node.Index))
        {
            Start(node);
        }

        switch (_plan.Rest)
        {
            case Frozen.Dead when node.Up:
                Crash(node, 0);
                break;
            case Frozen.Mute:
                _network.Cut(_network.Links(new Fault(0, FaultKind.Mute, node.Index, -1, 0, 0), node.Index), 1);
                break;
            case Frozen.Deaf:
                _network.Cut(_network.Links(new Fault(0, FaultKind.Deafen, node.Index, -1, 0, 0), node.Index), 1);
                break;
            case Frozen.Slow:
                _network.Slow(node.Index, Plan.ElectionTimeout / 3);
                break;
        }
    }

    // Liveness checks.

    /// <summary>
    /// Checks that the core completes a write and then a read within 20 election timeouts, or 60 if a slow node may be
    /// the leader. Then the last change must be done, all candidates must be promoted, and all core nodes
    /// must apply the same log. The deadline is extended while nodes are catching up.
    /// </summary>
    private void CheckProgress()
    {
        if (_defects.SafetyOnly)
        {
            return;
        }

        if (!_hasMajority)
        {
            // The remaining nodes need not serve, but they must stay safe.
            Counters.QuorumsLost++;
            RunUntil(_now + (10 * Plan.ElectionTimeout));
            return;
        }

        if (HasHosts && !CheckHostsHeal())
        {
            return;
        }

        KeepOnlyMajorityOfHosts();
        var began = _now;
        _workload.BeginProbe(ProbeHome());
        RunWhileApplying((_plan.Rest == Frozen.Slow ? 60 : 20) * Plan.ElectionTimeout, () => _workload.ProbeDone);
        if (!_workload.ProbeDone)
        {
            throw new ViolationException(
                "no progress",
                $"no write and read through {_now - began} us after the faults ended"
            );
        }

        if (_operator is not null)
        {
            RunWhileApplying(100 * Plan.ElectionTimeout, MembersAreSettled);
            CheckMembership();
        }

        CheckCoreCatchesUp();
        _workload.Settle();
    }

    /// <summary>
    /// Runs for up to five intervals (in microseconds), as long as the nodes apply entries in each. A slow network may
    /// deliver entries one by one.
    /// </summary>
    private void RunWhileApplying(long interval, Func<bool> isDone)
    {
        for (var i = 0; i < 5; i++)
        {
            var before = SumAppliedSlots();
            RunUntil(_now + interval, isDone);
            if (isDone() || SumAppliedSlots() == before)
            {
                return;
            }
        }
    }

    /// <summary>
    /// Checks that the core applies all that any node has applied. Runs as long as the lag shrinks, because a node may
    /// fetch one slot at a time from a slow leader.
    /// </summary>
    public void CheckCoreCatchesUp()
    {
        var goal = _checker.AppliedAnywhere;
        for (var before = long.MaxValue; FindLagging().Any(); )
        {
            var missing = FindLagging().Sum(n => goal - (n.Up ? n.State.Applied : 0));
            if (missing >= before)
            {
                var names = string.Join(", ", FindLagging().Select(n => $"n{n.Index + 1}"));
                throw new ViolationException("healed members diverge", $"{names} of the core did not apply #{goal}");
            }

            before = missing;
            RunUntil(_now + (40 * Plan.ElectionTimeout), () => !FindLagging().Any());
        }

        IEnumerable<SimNode> FindLagging() =>
            _nodes.Where(n =>
                InCore(n.Index) && _checker.Newest.Find(n.Id) is not null && (!n.Up || n.State.Applied < goal)
            );
    }

    private long SumAppliedSlots() => _nodes.Where(n => n.Up).Sum(n => n.State.Applied);

    private bool MembersAreSettled() => _checker.DoneVersion == _checker.Newest.Version && HasNoCandidates();

    private void CheckMembership()
    {
        if (_checker.DoneVersion < _checker.Newest.Version)
        {
            throw new ViolationException("change never done", $"{_checker.Newest} governs from {_checker.NewestFrom}");
        }

        if (!HasNoCandidates())
        {
            throw new ViolationException("candidate not promoted", $"{_checker.Newest}");
        }

        RunWhileApplying(60 * Plan.ElectionTimeout, () => FindStrayNode() is null);
        if (FindStrayNode() is { } stray)
        {
            throw new ViolationException(
                "removed node goes on",
                $"n{stray.Index + 1} in {stray.Learner.ActiveConfigurations[^1].Configuration}"
            );
        }
    }

    private bool HasNoCandidates() =>
        _checker.Newest.Members.All(m => m.Kind != MemberKind.Candidate || !InCore(Node(m.Id).Index));

    /// <summary>Returns a connected node that still runs although it was removed, or null.</summary>
    private SimNode? FindStrayNode() =>
        _nodes.FirstOrDefault(n =>
            n is { Up: true, HasOldImage: false }
            && (InCore(n.Index) || _plan.Rest == Frozen.Slow)
            && _checker.Newest.Find(n.Id) is null
            && KnowsRunningVoter(n)
        );

    /// <summary>Nobody calls a removed node, so it can learn of its removal only from a voter that it knows.</summary>
    private bool KnowsRunningVoter(SimNode node) =>
        _checker.Newest.Voters.Any(v => InCore(Node(v).Index) && _checker.WasAlwaysVoter(v))
        || node.Learner.ActiveConfigurations[^1].Configuration.Equals(_checker.Newest);
}
