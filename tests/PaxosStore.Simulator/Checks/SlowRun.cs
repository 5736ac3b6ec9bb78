using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// Checks a cluster while its disks or links stay slow; see <see cref="SlowPlans"/>. It must write, keep its leader and
/// its log time, replace a leader that dies, and promote a member. Afterwards a failover must be as fast as ever. All
/// bounds follow from the injected latencies.
/// </summary>
internal sealed class SlowRun(Simulation sim, Slowness slowness, SimMember[] nodes, ProtocolChecker checker)
{
    // The longest election timeout, a second try, and the client's search for a live member.
    private const long UsualFailover = 10 * Plan.ElectionTimeout;

    private SimMember[] _slowMembers = [];

    /// <summary>Gets the time of a request to a quorum: a round trip, and a flush that waits for another.</summary>
    private long Step => slowness.RoundTrip + (2 * slowness.Flush * 5 / 4);

    /// <summary>
    /// Gets the bound of a failover: two promises, the first slot and two writes, and a failed ballot for each member.
    /// </summary>
    private long SlowFailover => UsualFailover + ((5 + nodes.Length + CatchUpSteps) * Step);

    /// <summary>
    /// Gets the steps of a single slow member that the quorum needs: it asks a dead peer, learns that the log is
    /// truncated, and fetches a snapshot and the later entries.
    /// </summary>
    private int CatchUpSteps => slowness.IsOneMember ? 4 : 0;

    private SimMember Leader =>
        sim.LeaderIndex() is >= 0 and var index
            ? nodes[index]
            : throw new ViolationException("needless election", "the leader has stepped down although nothing changed");

    public void Run()
    {
        if (!slowness.IsFromStart)
        {
            ExpectWrites(UsualFailover, "at the start");
        }

        _slowMembers = slowness.IsOneMember ? [nodes[(Leader.Index + 1 + (int)(sim.Now % 2)) % nodes.Length]] : nodes;
        SetSlow(true);

        // A sudden delay looks like a failure, so it may cost one election.
        sim.RunUntil(sim.Now + (3 * Plan.ElectionTimeout) + Step);
        ExpectWrites(SlowFailover, "while it is slow");
        CheckSteadyState();

        var former = KillLeader(slowness.RestartAfter ?? SlowFailover);
        ExpectWrites(SlowFailover, "after the leader died while it is slow");
        Restart(former);
        CheckPromotion();

        SetSlow(false);
        sim.RunUntil(sim.Now + (3 * Plan.ElectionTimeout) + (2 * Step));
        ExpectWrites(UsualFailover, "after it became fast");
        former = KillLeader(UsualFailover);
        ExpectWrites(UsualFailover, "after the leader died while it is fast again");
        Restart(former);
    }

    private void SetSlow(bool isSlow)
    {
        sim.Trace.Note(sim.Now, -1, isSlow ? $"{slowness} begins" : "slowness ends");

        // A message gets the delays of both its ends.
        var delay = slowness.RoundTrip / (slowness.IsOneMember ? 2 : 4);
        foreach (var node in _slowMembers)
        {
            node.SlowFlush = isSlow ? slowness.Flush : 0;
            sim.Network.Slow(node.Index, isSlow ? delay : -delay);
        }
    }

    /// <summary>Waits for two writes of the only client, so that one of them has begun after this call.</summary>
    private void ExpectWrites(long bound, string when)
    {
        var goal = sim.Counters.Writes + 2;
        if (!sim.RunFor(bound, () => sim.Counters.Writes >= goal))
        {
            throw new ViolationException("no progress while slow", $"no write within {bound} us {when}");
        }
    }

    private void CheckSteadyState()
    {
        var leader = Leader;
        var (ballot, logTime, began) = (leader.Proposer.Ballot, leader.Learner.Base.Clock.Time, sim.Now);
        sim.RunUntil(sim.Now + (3 * Plan.ElectionTimeout) + (6 * Step));
        if (Leader.Proposer.Ballot != ballot)
        {
            throw new ViolationException("needless election", "the leader has changed although no member is faster");
        }

        var share = (leader.Learner.Base.Clock.Time - logTime).TotalMicroseconds / (sim.Now - began);
        if (share < 0.6)
        {
            throw new ViolationException("log time stalls", $"it ran at {share:P0} although the cluster writes");
        }
    }

    private void CheckPromotion()
    {
        if (checker.Newest.Members.FirstOrDefault(m => m.Kind == MemberKind.NonVoting) is not { } member)
        {
            return;
        }

        var next = checker.Newest.With(checker.Newest.With(member.Id, MemberKind.Voter).Members, change: 1);
        checker.OnChangeRequested(next);
        for (var end = sim.Now + SlowFailover; checker.DoneVersion < next.Version; )
        {
            if (sim.Now > end)
            {
                throw new ViolationException("not promoted while slow", $"{checker.Newest}");
            }

            if (sim.LeaderIndex() is >= 0 and var leader)
            {
                sim.SendFromClient(nodes[leader], nodes[leader].Id, new Reconfigure(0, next));
            }

            sim.RunUntil(sim.Now + Plan.ElectionTimeout);
        }
    }

    private SimMember KillLeader(long downFor)
    {
        var leader = Leader;
        sim.Crash(leader, downFor);
        return leader;
    }

    private void Restart(SimMember node)
    {
        if (!node.Up)
        {
            sim.Start(node);
        }
    }
}
