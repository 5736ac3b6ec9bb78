using PaxosStore.Consensus;

namespace PaxosStore.Simulator.Exploring;

/// <summary>
/// Merges states that differ only in parts without any further effect. The arguments rely on the rules of the product,
/// so mutants are explored without these reductions.
/// </summary>
internal sealed partial class World
{
    private readonly int[] _idle;
    private readonly List<int> _kept = [];

    private bool Reduces => !_bounds.Plain && _rules.GetType() == typeof(SafetyRules);

    /// <summary>Removes everything from a state that can have no further effect.</summary>
    private void Forget(Span<int> state)
    {
        if (!Reduces)
        {
            return;
        }

        for (var node = 0; node < _bounds.Nodes; node++)
        {
            if (IsRetired(state, node))
            {
                state[node * PerNode] = _idle[node];
            }
        }

        _kept.Clear();
        ListNetwork(state[Network]);
        foreach (var id in _onNetwork)
        {
            if (!IsIgnoredByProposer(state, _packets[id]) && !IsIgnoredByAcceptor(state, _packets[id]))
            {
                _kept.Add(id);
            }
        }

        if (_kept.Count < _onNetwork.Count)
        {
            state[Network] = _networks.Of(_kept);
        }
    }

    /// <summary>
    /// Returns whether a proposer has no further effect: it neither leads nor prepares, and can't try again within the
    /// bounds.
    /// </summary>
    private bool IsRetired(ReadOnlySpan<int> state, int node) =>
        _roles[state[node * PerNode]].Phase == ProposerPhase.Idle
        && (node >= _bounds.Candidates || GetRemainingBudget(state, TransitionKind.Elects) == 0);

    private bool IsAt(ReadOnlySpan<int> state, Ballot ballot)
    {
        var proposer = _roles[state[((int)ballot.Node.Value - 1) * PerNode]];
        return proposer.Ballot == ballot && proposer.Phase != ProposerPhase.Idle;
    }

    /// <summary>
    /// Returns whether a message to a proposer can have no effect. A proposer prepares and leads each ballot once, so
    /// promises and votes for any other than its current ballot are permanently stale. It already knows their round,
    /// because its own promise came first. Rejections only report rounds, which matter only for another election.
    /// </summary>
    private bool IsIgnoredByProposer(ReadOnlySpan<int> state, Packet packet)
    {
        if (!Reduces || packet.Receiver != Role.Proposer)
        {
            return false;
        }

        if (IsRetired(state, packet.To))
        {
            return true;
        }

        var proposer = _roles[state[packet.To * PerNode]];
        var isLast = GetRemainingBudget(state, TransitionKind.Elects) == 0;
        return packet.Message switch
        {
            Promise m => proposer.Phase != ProposerPhase.Preparing || proposer.Ballot != m.Ballot,
            Accepted m => proposer.Phase != ProposerPhase.Leading || proposer.Ballot != m.Ballot,
            PrepareRejected m => isLast && proposer.Ballot != m.Ballot,
            AcceptRejected m => isLast && proposer.Ballot != m.Ballot,
            _ => false,
        };
    }

    /// <summary>
    /// Returns whether a message to an acceptor can have no effect: the acceptor has promised a higher ballot and can't
    /// forget that in a crash, so it can only refuse, and the proposer has given up that ballot.
    /// </summary>
    private bool IsIgnoredByAcceptor(ReadOnlySpan<int> state, Packet packet)
    {
        if (
            packet.Receiver != Role.Acceptor
            || GetRemainingBudget(state, TransitionKind.Elects) > 0
            || MayCrash(state, packet.To)
        )
        {
            return false;
        }

        var ballot = packet.Message switch
        {
            Prepare m => m.Ballot,
            Accept m => m.Ballot,
            _ => Ballot.None,
        };
        return ballot != Ballot.None
            && _roles[state[(packet.To * PerNode) + (int)Role.Acceptor]].Promised > ballot
            && !IsAt(state, ballot);
    }
}
