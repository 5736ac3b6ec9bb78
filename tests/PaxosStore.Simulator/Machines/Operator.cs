using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// Simulates an operator who changes the membership. Reads the membership from a possibly stale node and sends each
/// change to that node's leader. Retries until the change is in the log, or gives up.
/// </summary>
internal sealed class Operator(Simulation simulation, Plan plan, SimMember[] nodes, ProtocolChecker checker)
{
    private readonly SplitMix _random = new(Plan.Mix(plan.Seed, 10));
    private Configuration? _targetConfiguration;
    private long _turn;
    private long _number;
    private ulong _change;
    private int _attempts;
    private bool _stopped;

    // State for conflicting changes: the muted leader, and the number of polls for its successor (−1 before the first
    // change).
    private SimMember? _mutedLeader;
    private int _successorPolls;

    public void Begin() => Schedule(plan.Pace);

    public void Stop() => _stopped = true;

    public void Turn(long turn)
    {
        if (_stopped || turn != _turn)
        {
            return;
        }

        if (_mutedLeader is not null)
        {
            ContinueConflictingChanges(_mutedLeader);
            return;
        }

        if (_targetConfiguration is { } wanted && (checker.Newest.Version >= wanted.Version || _attempts > 8))
        {
            _targetConfiguration = null;
        }

        if (_targetConfiguration is null)
        {
            ChooseNextAction();
        }
        else
        {
            RequestChange();
        }
    }

    /// <summary>Handles a rejection, usually by scheduling a different change.</summary>
    public void OnMessage(Message message)
    {
        if (message is not ReconfigureRejected m || m.Number != _number)
        {
            return;
        }

        simulation.Counters.Refused++;
        if (m.Reason != Rejection.NotLeader && _random.Below(3) > 0)
        {
            _targetConfiguration = null;
        }

        Schedule(Plan.Heartbeat);
    }

    private void Schedule(long mean) =>
        simulation.After(
            (mean / 2) + _random.Below((int)mean),
            new Event(EventKind.OperatorTurn, Role: Role.Facade, Arg: ++_turn)
        );

    private void ChooseNextAction()
    {
        Schedule(plan.Pace);
        if (PickNode() is not { } node)
        {
            return;
        }

        if (
            plan.Rivals
            && _targetConfiguration is null
            && _random.Below(2) == 0
            && simulation.LeaderIndex() is var leading and >= 0
        )
        {
            _mutedLeader = nodes[leading];
            _successorPolls = -1;
            simulation.Mute(_mutedLeader, Plan.ElectionTimeout + _random.Below(2 * (int)Plan.ElectionTimeout));
            Schedule(Plan.Heartbeat);
            return;
        }

        if (_random.Below(6) == 0)
        {
            TransferLeadership(node);
            return;
        }

        if (PickChange(node) is not { } next)
        {
            return;
        }

        if (_targetConfiguration is not null)
        {
            // Another operator, which does not know of the first, asks through another node.
            if (PickNode() is { Proposer.Leader: { } leader } other)
            {
                simulation.SendFromClient(other, leader, new Reconfigure(-1, next));
            }

            return;
        }

        _targetConfiguration = next;
        _attempts = 0;
        RequestChange();
        if (_random.Below(3) == 0)
        {
            ChooseNextAction();
        }
    }

    private Configuration? PickChange(SimMember node)
    {
        var known = node.Learner.ActiveConfigurations[^1].Configuration;
        var members = plan.Churn switch
        {
            Churn.Grow => Grow(known),
            Churn.Shrink => Shrink(known),
            Churn.Replace => Replace(known),
            _ => PickArbitraryMembers(known, node),
        };
        if (members is null || members.All(m => m.Kind != MemberKind.Voter))
        {
            return null;
        }

        var alpha = plan.Churn == Churn.Random && _random.Below(16) == 0 ? known.Alpha + 1 : known.Alpha;
        var next = new Configuration(known.Version + 1, alpha, members, ++_change);
        if (!ProtocolChecker.IsSafeChange(known, next))
        {
            // The leader must refuse it, so the operator does not wait for it.
            simulation.SendFromClient(node, node.Proposer.Leader ?? node.Id, new Reconfigure(-1, next));
            return null;
        }

        // An operator must leave the cluster a quorum.
        if (next.Voters.Count(IsLost) > (next.Voters.Length - 1) / 2)
        {
            return null;
        }

        checker.OnChangeRequested(next);
        return next;
    }

    /// <summary>
    /// Requests a change from the muted leader. Once a new leader is elected, asks the new leader for a conflicting
    /// change based on the same configuration.
    /// </summary>
    private void ContinueConflictingChanges(SimMember muted)
    {
        if (_successorPolls < 0)
        {
            _successorPolls = 0;
            Schedule(Plan.ElectionTimeout);
            if (muted.Up && !muted.Paused)
            {
                // Empty values move the change beyond the slots that the successor fills before it dies.
                for (var i = 0; i < 12 && muted.Up; i++)
                {
                    simulation.ProposeHere(muted, new Propose(0, []));
                }

                AskItself(muted);
            }

            return;
        }

        var leads = simulation.LeaderIndex();
        if (leads >= 0 && nodes[leads] is { Paused: false } successor && successor != muted)
        {
            successor.DiesAfterChange = _random.Below(3) > 0 ? _random.Below(20) : -1;
            AskItself(successor);
            _successorPolls = 10;
        }

        if (++_successorPolls > 10)
        {
            _mutedLeader = null;
        }

        Schedule(Plan.Heartbeat);
    }

    private void AskItself(SimMember leader)
    {
        if (PickChange(leader) is { } next)
        {
            simulation.SendFromClient(leader, leader.Id, new Reconfigure(-1, next));
        }
    }

    private void RequestChange()
    {
        _attempts++;
        Schedule(Plan.ElectionTimeout / 2);
        if (PickNode() is not { Proposer.Leader: { } leader } node)
        {
            return;
        }

        simulation.SendFromClient(node, leader, new Reconfigure(++_number, _targetConfiguration!));
    }

    private void TransferLeadership(SimMember asked)
    {
        if (asked.Proposer.Leader is not { } leader)
        {
            return;
        }

        var newest = asked.Learner.ActiveConfigurations[^1].Configuration;
        simulation.SendFromClient(asked, leader, new HandOver(_random.Below(2) == 0 ? null : Pick(newest.Voters)));
    }

    private SimMember? PickNode()
    {
        var up = nodes.Where(n => n.Up && !n.Paused).ToArray();
        return up.Length == 0 ? null : up[_random.Below(up.Length)];
    }

    private bool IsLost(MemberId id)
    {
        var node = nodes[(int)id.Value - 1];
        return node.Identity is null || checker[node.Index].IsLost;
    }

    private T Pick<T>(IReadOnlyList<T> choices) => choices[_random.Below(choices.Count)];

    /// <summary>
    /// Returns a node that has never been a member. IDs are never reused, even if the member was removed before it
    /// started.
    /// </summary>
    private MemberId? PickSpareNode(Configuration known)
    {
        var spares = nodes.Where(n => n.Identity is null && !checker.WasMember(n.Id, known.Version)).ToArray();
        return spares.Length == 0 ? null : spares[_random.Below(spares.Length)].Id;
    }

    // Each method returns the new members, or null when there is nothing to do.

    private Member[]? Grow(Configuration known) =>
        known.Members.Count(m => m.Kind != MemberKind.NonVoting) < 5 && PickSpareNode(known) is { } spare
            ? [.. known.Members, CreateMember(spare, MemberKind.Candidate)]
            : null;

    private Member[]? Shrink(Configuration known) =>
        known.Voters.Length > 1 ? Without(known, Pick(known.Voters)) : Grow(known);

    private Member[]? Replace(Configuration known)
    {
        var lost = known.Members.Where(m => checker[(int)m.Id.Value - 1].IsLost).ToArray();
        if (lost.Length > 0)
        {
            return Without(known, Pick(lost).Id);
        }

        return known.Voters.Length > plan.Voters ? Without(known, Pick(known.Voters)) : Grow(known);
    }

    private Member[]? PickArbitraryMembers(Configuration known, SimMember node)
    {
        switch (_random.Below(9))
        {
            case 0 when PickSpareNode(known) is { } spare:
                return [.. known.Members, CreateMember(spare, (MemberKind)_random.Below(3))];
            case 1 when PickSpareNode(known) is { } spare:
                return [.. known.Members, CreateMember(spare, MemberKind.Candidate)];
            case 2:
                return Without(known, Pick(known.MemberIds));
            case 3 when node.Proposer.Leader is { } leader && known.Find(leader) is not null:
                return Without(known, leader);
            case 4:
                return
                [
                    .. known.Members.Select(m =>
                        m.Kind == MemberKind.Voter && _random.Below(3) == 0 ? m with { Kind = MemberKind.NonVoting } : m
                    ),
                ];
            case 5:
                return
                [
                    .. known.Members.Select(m =>
                        m.Kind == MemberKind.NonVoting ? m with { Kind = (MemberKind)(_random.Below(2) * 2) } : m
                    ),
                ];
            case 6:
                var moved = Pick(known.MemberIds);
                return [.. known.Members.Select(m => m.Id == moved ? m with { Directory = ulong.MaxValue } : m)];
            default:
                // Draw the voters among all members.
                return
                [
                    .. known.Members.Select(m =>
                        m with
                        {
                            Kind = _random.Below(2) == 0 ? MemberKind.Voter : MemberKind.NonVoting,
                        }
                    ),
                ];
        }
    }

    /// <summary>Returns a member that names its directory. Without hosts, that has the ID of the node.</summary>
    public static Member CreateMember(MemberId id, MemberKind kind) => new(id, kind, Directory: id.Value);

    private static Member[] Without(Configuration known, MemberId node) => [.. known.Members.Where(m => m.Id != node)];
}
