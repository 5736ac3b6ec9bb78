using System.Numerics;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// The liveness phase of a run. Faults stop and a subset of the nodes, the core, is healed; the other nodes stay
/// faulty. The core contains a quorum of every configuration that may take effect, so the cluster must make progress.
/// </summary>
internal sealed partial class Simulation
{
    private bool _healed;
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
        _core = _plan.Extras.CoreIsFound || _nodes.Any(IsUnderRepair) ? FindCore() : (ulong)_plan.Core;
        _core = HasHosts ? Mask(_ => true) : _core;
        _healed = true;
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
            else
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

    /// <summary>
    /// Selects a random core: a quorum of every current or pending configuration, plus all candidates. Together they
    /// hold every chosen value, and each knows another core node. Falls back to all nodes that can still run.
    /// </summary>
    private ulong FindCore()
    {
        var r = new SplitMix(Plan.Mix(_plan.Seed, 9));
        var usable = Mask(n =>
            n.Identity is not null
            && n.Gone == StopReason.None
            && !n.HasOldImage
            && (!n.Wiped || _checker[n.Index].Admitted)
        );
        var sound = usable & Mask(n => _checker[n.Index] is { Admitted: true, HasLogGap: false } && !IsUnderRepair(n));

        // A repair needs all voters.
        if (_nodes.Any(IsUnderRepair) && r.Below(2) == 0)
        {
            return usable;
        }

        for (var attempt = 0; attempt < 30; attempt++)
        {
            var core = DrawCore(r, sound, usable);
            if (core != 0 && _checker.HoldAll(core) && CanLead(core) && KnowOneAnother(core))
            {
                return core;
            }
        }

        return usable;
    }

    private ulong DrawCore(SplitMix r, ulong sound, ulong usable)
    {
        ulong core = 0;
        var everybody = r.Below(3) == 0;
        var held = _nodes
            .Where(n => (sound & Bit(n.Id)) != 0 && _checker.Newest.IsVoter(n.Id))
            .Select(KnownOn)
            .DefaultIfEmpty(Slot.Zero)
            .Max();
        foreach (
            var configuration in _checker
                .From(held.Next)
                .Select(g => g.Configuration)
                .Concat(_checker.Pending)
                .SelectMany(c => WithPromotions(c, sound))
        )
        {
            var voters = configuration.Voters.Where(v => (sound & Bit(v)) != 0).OrderBy(_ => r.Next()).ToArray();
            if (voters.Length < configuration.QuorumSize)
            {
                return 0;
            }

            foreach (var voter in everybody ? voters : voters[..configuration.QuorumSize])
            {
                core |= Bit(voter);
            }

            foreach (var member in configuration.Members.Where(m => m.Kind == MemberKind.Candidate))
            {
                core |= Bit(member.Id);
            }
        }

        return core & (usable | Mask(n => n.Identity is null));
    }

    /// <summary>
    /// Adds the configurations that promote a candidate even though it has just lost its journal. That node cannot
    /// vote, so the others must form a quorum.
    /// </summary>
    private IEnumerable<Configuration> WithPromotions(Configuration configuration, ulong sound)
    {
        yield return configuration;
        foreach (
            var member in configuration.Members.Where(m =>
                m.Kind == MemberKind.Candidate && (sound & Bit(m.Id)) == 0 && HasJustLost(Node(m.Id))
            )
        )
        {
            yield return configuration = configuration.With(member.Id, MemberKind.Voter);
        }
    }

    /// <summary>Returns whether a node has lost its journal, even if it has not restarted yet.</summary>
    private bool HasJustLost(SimNode node) =>
        node.Wiped || node.Identity is { HasLostRecords: true } || IsUnderRepair(node);

    /// <summary>
    /// Returns whether a voter in the core knows enough of the log to lead with the promises of the core alone.
    /// </summary>
    private bool CanLead(ulong core) =>
        _nodes.Any(n =>
            (core & Bit(n.Id)) != 0
            && _checker.Newest.IsVoter(n.Id)
            && n.Identity is not null
            && IsVoterInAll(n)
            && _checker
                .From(KnownOn(n).Next)
                .All(g =>
                    BitOperations.PopCount(core & ProtocolChecker.GetVoterMask(g.Configuration))
                    >= g.Configuration.QuorumSize
                )
        );

    private bool IsVoterInAll(SimNode node) =>
        _checker.From(KnownOn(node).Next).All(g => g.Configuration.IsVoter(node.Id));

    private Slot KnownOn(SimNode node) =>
        Slot.Max(_checker[node.Index].DurableChosen, node.Up ? node.Acceptor.Chosen : Slot.Zero);

    private bool KnowOneAnother(ulong core) =>
        BitOperations.PopCount(core) == 1
        || _nodes.All(n =>
            (core & Bit(n.Id)) == 0
            || n.Identity is null
            || n.Learner.ActiveConfigurations.Nodes()
                .Any(other => other != n.Id && (core & Bit(other)) != 0 && _checker.Newest.Find(other) is not null)
        );

    private ulong Mask(Func<SimNode, bool> condition) =>
        _nodes.Where(condition).Aggregate(0UL, (mask, n) => mask | Bit(n.Id));

    private static ulong Bit(NodeId node) => 1UL << ((int)node.Value - 1);

    private void Repair(SimNode node)
    {
        if (!node.Up && node.Gone == StopReason.None)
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
    /// the leader. Then the newest configuration must be in effect, all candidates must be promoted, and all core nodes
    /// must apply the same log. The deadline is extended while nodes are catching up.
    /// </summary>
    private void CheckProgress()
    {
        if (_defects.SafetyOnly)
        {
            return;
        }

        if (HasHosts && !CheckHostsHeal())
        {
            return;
        }

        var began = _now;
        _workload.BeginProbe(ProbeHome());
        RunWhileApplying((_plan.Rest == Frozen.Slow ? 60 : 20) * Plan.ElectionTimeout, () => _workload.ProbeDone);
        if (!_workload.ProbeDone && NoteQuorumLost())
        {
            return;
        }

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

            // The last promotion may have gone to a node that had just lost its journal.
            if (!MembersAreSettled() && NoteQuorumLost())
            {
                return;
            }

            CheckMembership();
        }

        CheckCoreCatchesUp();
        CheckRepairs();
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

    /// <summary>
    /// Returns whether the faults exceeded what a cluster can tolerate. Planned faults preserve a quorum, but nodes
    /// may lose their journals just as they are promoted, or be in doubt while a voter that they must ask is gone.
    /// </summary>
    private bool QuorumIsLost()
    {
        var held = _nodes
            .Where(n => InCore(n.Index) && _checker.Newest.IsVoter(n.Id))
            .Select(KnownOn)
            .DefaultIfEmpty(Slot.Zero)
            .Max();
        return _checker
            .From(held.Next)
            .Any(g =>
                g.Configuration.Voters.Count(v => !HasLostItsJournal(Node(v)) && !HasForgotten(Node(v)))
                < g.Configuration.QuorumSize
            );
    }

    /// <summary>
    /// Returns whether a node has detected the loss of its journal, or lost it outside the core, where it cannot help
    /// even if late messages admit it.
    /// </summary>
    private bool HasLostItsJournal(SimNode node) =>
        node.Gone == StopReason.JournalLost || (node.Wiped && !InCore(node.Index));

    private bool HasForgotten(SimNode node) =>
        (IsUnderRepair(node) && !CanBeRepaired(node))
        || (node.Identity is { HasLostRecords: true } && _checker[node.Index].HasLogGap)
        || HasLostTruncatedSlots(node);

    /// <summary>
    /// Returns whether a node can no longer report its votes: it truncated its log, its snapshots are damaged, and no
    /// other node knows that all the truncated slots are chosen.
    /// </summary>
    private bool HasLostTruncatedSlots(SimNode node) =>
        _checker[node.Index].HasLogGap
        && _nodes.All(other => other == node || other.Identity is null || KnownOn(other) < _checker[node.Index].Base);

    private bool NoteQuorumLost()
    {
        if (!QuorumIsLost())
        {
            return false;
        }

        Counters.QuorumsLost++;
        return true;
    }

    private bool MembersAreSettled() => _checker.NewestFrom <= _checker.Watermark.Next && HasNoCandidates();

    private void CheckMembership()
    {
        if (_checker.NewestFrom > _checker.Watermark.Next)
        {
            throw new ViolationException(
                "change never governs",
                $"{_checker.Newest} governs from {_checker.NewestFrom}"
            );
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

    /// <summary>
    /// Returns whether all candidates are promoted. Ignores candidates that lost journal records: they need
    /// confirmation from all other members, some of which may be gone.
    /// </summary>
    private bool HasNoCandidates() =>
        _checker.Newest.Members.All(m =>
            m.Kind != MemberKind.Candidate
            || !InCore(Node(m.Id).Index)
            || (IsUnderRepair(Node(m.Id)) && !CanBeRepaired(Node(m.Id)))
        );

    /// <summary>
    /// Returns a connected node that is still running although it could have learned of its removal, or null.
    /// </summary>
    private SimNode? FindStrayNode() =>
        _nodes.FirstOrDefault(n =>
            n.Up && !n.HasOldImage && (InCore(n.Index) || _plan.Rest == Frozen.Slow) && IsStray(n)
        );

    private bool IsStray(SimNode node)
    {
        var governing = node.Learner.ActiveConfigurations;
        return _checker.Newest.Find(node.Id) is null
            && _checker.Newest.Version >= (node.Identity!.JoinedAt ?? 0)
            && (
                governing[^1].Configuration.Equals(_checker.Newest)
                || (
                    governing.IsVoter(node.Id)
                    && governing.Voters().Any(v => InCore(Node(v).Index) && _checker.Newest.Find(v) is not null)
                )
            );
    }
}
