using System.Numerics;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// The liveness phase of a run. Faults stop and a subset of the nodes, the core, is healed; the other nodes stay
/// faulty. The core contains the majorities that <see cref="Guarantees"/> asks for, so the cluster must make progress.
/// </summary>
internal sealed class EndChecks(
    Simulation sim,
    Plan plan,
    SimMember[] nodes,
    ProtocolChecker checker,
    Guarantees guarantees,
    SplitMix random
)
{
    private bool _hasMajority;
    private ulong _core;

    /// <summary>Gets whether the faults have ended.</summary>
    public bool HasBegun { get; private set; }

    public bool InCore(int node) => (_core & (1UL << node)) != 0;

    public bool IsPermanentlyDown(int node) =>
        nodes[node].Retired
        || (HasBegun && (nodes[node].Gone != StopReason.None || (!InCore(node) && plan.Rest == Frozen.Dead)));

    /// <summary>Returns the core member that receives the final write and read.</summary>
    public int ProbeHome()
    {
        var homes = nodes.Where(n => InCore(n.Index) && n.Up && checker.Newest.Find(n.Id) is not null).ToArray();
        return homes.FirstOrDefault(n => checker.Newest.IsVoter(n.Id))?.Index
            ?? homes.FirstOrDefault()?.Index
            ?? BitOperations.TrailingZeroCount(_core);
    }

    public void HealCore()
    {
        sim.Trace.Note(sim.Now, -1, "faults end");
        sim.EndLateStarts();
        _hasMajority = guarantees.Hold;
        _core = plan.Core is null ? DrawCore() : Mask(node => plan.Core.Contains(node.Index));
        _core = sim.HasHosts ? Mask(_ => true) : _core;
        if (_hasMajority)
        {
            checker.CheckHeldBy(_core);
        }

        // The core may know only what is on its disks.
        if (plan.Core is null && random.Below(2) == 0)
        {
            foreach (var node in nodes.Where(n => n.Up))
            {
                sim.Die(node);
            }
        }

        HasBegun = true;
        KeepOnlyMajorityOfHosts();
        sim.Network.StopFaults();
        sim.Operator?.Stop();
        foreach (var node in nodes.Where(n => n.Identity is not null))
        {
            node.DiesAfter = -1;
            node.Journal.IsBroken = false;
            node.Disk?.EndFaults();
            if (InCore(node.Index))
            {
                Repair(node);
            }
            else if (!sim.HasHosts)
            {
                Freeze(node);
            }
        }

        foreach (var node in nodes.Where(n => n.Identity is null && InCore(n.Index) && !sim.HasHosts))
        {
            sim.Join(node);
        }
    }

    // The core.

    /// <summary>Selects a random majority of each set of voters, and the candidates, which may become voters.</summary>
    private ulong DrawCore()
    {
        var r = new SplitMix(Plan.Mix(plan.Seed, 9));
        var order = nodes.Select(_ => r.Next()).ToArray();
        var takesAll = r.Below(3) == 0;
        var members = checker.SinceDone.Concat(checker.Proposed).SelectMany(c => c.Members);
        var core = Mask(members.Where(m => m.Kind == MemberKind.Candidate && !guarantees.IsLost(m)));
        foreach (var voters in guarantees.VoterSets)
        {
            var intact = voters.Where(v => !guarantees.IsLost(v)).OrderBy(v => order[sim.Node(v.Id).Index]);
            core |= Mask(takesAll ? intact : intact.Take((voters.Length / 2) + 1));
        }

        return core;
    }

    public static ulong Mask(IEnumerable<Member> members) => members.Aggregate(0UL, (mask, m) => mask | Bit(m.Id));

    private ulong Mask(Func<SimMember, bool> condition) =>
        nodes.Where(condition).Aggregate(0UL, (mask, n) => mask | Bit(n.Id));

    private static ulong Bit(MemberId node) => 1UL << ((int)node.Value - 1);

    private void Repair(SimMember node)
    {
        if (!node.Up && !IsPermanentlyDown(node.Index))
        {
            sim.Start(node);
        }

        if (node.Paused)
        {
            sim.Resume(node, node.Incarnation);
        }
    }

    private void Freeze(SimMember node)
    {
        if (!node.Up && plan.Core is null && !IsPermanentlyDown(node.Index))
        {
            sim.Start(node);
        }

        switch (plan.Rest)
        {
            case Frozen.Dead when node.Up:
                sim.Crash(node, 0);
                break;
            case Frozen.Mute:
                sim.Network.Cut(sim.Network.Links(new Fault(FaultKind.Mute), node.Index), 1);
                break;
            case Frozen.Deaf:
                sim.Network.Cut(sim.Network.Links(new Fault(FaultKind.Deafen), node.Index), 1);
                break;
            case Frozen.Slow:
                sim.Network.Slow(node.Index, Plan.ElectionTimeout / 3);
                break;
        }
    }

    // Liveness checks.

    /// <summary>
    /// Sometimes stops the voters that the guarantees don't need for good, and restarts the others. The initial members
    /// must all have entered, and an old image must be noticed first.
    /// </summary>
    private void KeepOnlyMajorityOfHosts()
    {
        var isFormed = sim.HasHosts && checker.Newest.Members.Length == plan.Hosts && checker.Chosen > 0;
        if (
            !isFormed
            || !guarantees.Hold
            || nodes.Any(n => n is { HasOldImage: true, Retired: false })
            || random.Below(2) == 0
        )
        {
            return;
        }

        var core = DrawCore();
        foreach (var node in sim.Hosts.Members.Where(n => !n.Retired))
        {
            if ((core & Bit(node.Id)) == 0 && checker.Newest.IsVoter(node.Id))
            {
                _core &= ~Bit(node.Id);
                sim.Directories.Retire(node);
            }
            else if (node.Up)
            {
                sim.Die(node);
                sim.Start(node);
            }
        }
    }

    /// <summary>Checks that each host gets a voter again. Returns false if the run has no node left for one.</summary>
    private bool CheckHostsHeal()
    {
        sim.RunFor(10 * Plan.ElectionTimeout, sim.Hosts.AreHealed);
        RunWhileApplying(60 * Plan.ElectionTimeout, () => sim.Hosts.AreHealed() || sim.Hosts.LacksIds);
        if (sim.Hosts.AreHealed())
        {
            return true;
        }

        if (sim.Hosts.LacksIds)
        {
            return false;
        }

        throw new ViolationException("not healed", $"{checker.Newest}: {sim.Hosts.DescribeWaiting()}");
    }

    /// <summary>
    /// Checks that the core completes a write and then a read within 20 election timeouts, or 60 if a slow node may be
    /// the leader. Then the last change must be done, all candidates must be promoted, and all core nodes
    /// must apply the same log. The deadline is extended while nodes are catching up.
    /// </summary>
    public void CheckProgress()
    {
        if (sim.Defects.SafetyOnly)
        {
            return;
        }

        if (!_hasMajority)
        {
            // The remaining nodes need not serve, but they must stay safe.
            sim.Counters.QuorumsLost++;
            sim.RunUntil(sim.Now + (10 * Plan.ElectionTimeout));
            return;
        }

        if (sim.HasHosts && !CheckHostsHeal())
        {
            return;
        }

        KeepOnlyMajorityOfHosts();
        sim.Files?.RelieveSmallDisks();
        var began = sim.Now;
        sim.Workload.BeginProbe(ProbeHome());
        RunWhileApplying(GetDeadline(plan.Rest == Frozen.Slow ? 60 : 20), () => sim.Workload.ProbeDone);
        if (!sim.Workload.ProbeDone)
        {
            throw new ViolationException(
                "no progress",
                $"no write and read through {sim.Now - began} us after the faults ended"
            );
        }

        if (sim.Operator is not null)
        {
            RunWhileApplying(100 * Plan.ElectionTimeout, MembersAreSettled);
            CheckMembership();
        }

        CheckCoreCatchesUp();
        sim.Workload.Settle();
        sim.Files?.CheckEnd();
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
            sim.RunUntil(sim.Now + interval, isDone);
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
        var goal = checker.AppliedAnywhere;
        for (var before = long.MaxValue; FindLagging().Any(); )
        {
            var missing = FindLagging().Sum(n => goal - (n.Up ? n.State.Applied : 0));
            if (missing >= before)
            {
                var names = string.Join(", ", FindLagging().Select(n => $"n{n.Index + 1}"));
                throw new ViolationException("healed members diverge", $"{names} of the core did not apply #{goal}");
            }

            before = missing;
            sim.RunUntil(sim.Now + GetDeadline(40), () => !FindLagging().Any());
        }

        IEnumerable<SimMember> FindLagging() =>
            nodes.Where(n =>
                InCore(n.Index) && checker.Newest.Find(n.Id) is not null && (!n.Up || n.State.Applied < goal)
            );
    }

    private long GetDeadline(int electionTimeouts) =>
        sim.Files is null ? electionTimeouts * Plan.ElectionTimeout : Files.FileChecks.Patience;

    private long SumAppliedSlots(long max = long.MaxValue) =>
        nodes.Where(n => n.Up).Sum(n => Math.Min(n.State.Applied, max));

    private bool MembersAreSettled() => checker.DoneVersion == checker.Newest.Version && HasNoCandidates();

    private void CheckMembership()
    {
        if (checker.DoneVersion < checker.Newest.Version)
        {
            throw new ViolationException("change never done", $"{checker.Newest} governs from {checker.NewestFrom}");
        }

        if (!HasNoCandidates())
        {
            throw new ViolationException("candidate not promoted", $"{checker.Newest}");
        }

        // A slow node may have to fetch the whole log before it finds its removal there.
        var goal = checker.AppliedAnywhere;
        long before;
        do
        {
            before = SumAppliedSlots(goal);
            RunWhileApplying(60 * Plan.ElectionTimeout, () => FindStrayNode() is null);
        } while (FindStrayNode() is not null && SumAppliedSlots(goal) > before);

        if (FindStrayNode() is { } stray)
        {
            throw new ViolationException(
                "removed member goes on",
                $"n{stray.Index + 1} in {stray.Learner.ActiveConfigurations[^1].Configuration}"
            );
        }
    }

    private bool HasNoCandidates() =>
        checker.Newest.Members.All(m => m.Kind != MemberKind.Candidate || !InCore(sim.Node(m.Id).Index));

    /// <summary>Returns a connected node that still runs although it was removed, or null.</summary>
    private SimMember? FindStrayNode() =>
        nodes.FirstOrDefault(n =>
            n is { Up: true, HasOldImage: false }
            && (InCore(n.Index) || plan.Rest == Frozen.Slow)
            && checker.Newest.Find(n.Id) is null
            && KnowsRunningVoter(n)
        );

    /// <summary>Nobody calls a removed node, so it can learn of its removal only from a voter that it knows.</summary>
    private bool KnowsRunningVoter(SimMember node) =>
        checker.Newest.Voters.Any(v => InCore(sim.Node(v).Index) && checker.WasAlwaysVoter(v))
        || node.Learner.ActiveConfigurations[^1].Configuration.Equals(checker.Newest);
}
