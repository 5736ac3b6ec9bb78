using PaxosStore.Consensus;

namespace PaxosStore.Simulator.Exploring;

/// <summary>Kinds of steps.</summary>
internal enum TransitionKind
{
    /// <summary>A message on the network arrives, for the first time or again.</summary>
    Arrives,

    /// <summary>The first message that waits between two roles of a node arrives.</summary>
    Passes,

    /// <summary>The records of one step become durable, and the messages that waited for them are sent.</summary>
    Durable,

    /// <summary>
    /// A node crashes and restarts; the step's argument is the number of pending records that survive. A node that is
    /// down is equivalent to an idle node and needs no separate state. This also covers a crash between two effects of
    /// a step: an unsent message is equivalent to a lost message, and an unwritten record to a lost record.
    /// </summary>
    Crashes,

    Elects,
    Fetches,
    Commands,
}

/// <summary>A step.</summary>
/// <param name="Kind">Kind of step.</param>
/// <param name="Node">Index of the node.</param>
/// <param name="Argument">The ID of the message, or number of surviving records.</param>
internal readonly record struct Transition(TransitionKind Kind, int Node, int Argument)
{
    public uint Packed => ((uint)Kind << 28) | ((uint)Node << 24) | (uint)Argument;

    public static Transition Unpack(uint packed) =>
        new((TransitionKind)(packed >> 28), (int)(packed >> 24) & 15, (int)(packed & 0xFFFFFF));
}

/// <summary>
/// Models the nodes, their disks and the network. A state is an array of integers. For each node it holds the three
/// roles, the disk, the pending records, the highest ballot promised or accepted in a message, and the messages between
/// the roles. The last entries are the network, the counts of bounded steps taken, and the nodes that may crash.
/// </summary>
internal sealed partial class World
{
    private const int PerNode = 7;
    private const int Disk = 3;
    private const int Pending = 4;
    private const int HighestAcknowledged = 5;
    private const int Lanes = 6;

    private readonly Bounds _bounds;
    private readonly SafetyRules _rules;
    private readonly PacketTable _packets;
    private readonly Roles _roles;
    private readonly Disks _disks;
    private readonly Sequences _sequences = new();
    private readonly Networks _networks = new();
    private readonly List<Ballot> _ballots = [Ballot.None];
    private readonly List<int> _onNetwork = [];
    private int _listed = -1;

    public World(Bounds bounds, SafetyRules rules)
    {
        _bounds = bounds;
        _rules = rules;
        var fingerprint = new Fingerprint(rules);
        _packets = new PacketTable(fingerprint);
        _roles = new Roles(bounds, rules, _packets, fingerprint);
        _disks = new Disks(fingerprint, _roles);
        _idle =
        [
            .. Enumerable.Range(0, bounds.Nodes).Select(n => _roles.Start(n, Role.Proposer, _disks.First(n), 0).Id),
        ];
    }

    /// <summary>Gets the number of integers in a state.</summary>
    public int Width => (_bounds.Nodes * PerNode) + 3;

    /// <summary>If set, receives a line foreverything that a step does.</summary>
    public Action<string>? TraceLine { get; set; }

    public string Sizes =>
        $"{_roles.Count:N0} states of roles by {_roles.Tried:N0} steps of the machines, {_networks.Count:N0} "
        + "states of the network";

    private int Network => _bounds.Nodes * PerNode;

    private int Spent => Network + 1;

    private int CrashableNodes => Network + 2;

    /// <summary>
    /// Returns one initial state for each set of nodes that may crash. Fixing the set up front lets the writes of all
    /// other nodes complete immediately (see <see cref="Settle"/>).
    /// </summary>
    public IEnumerable<int[]> Begin()
    {
        for (var crashable = 0; crashable < 1 << _bounds.Nodes; crashable++)
        {
            if (System.Numerics.BitOperations.PopCount((uint)crashable) != Math.Min(_bounds.Crashes, _bounds.Nodes))
            {
                continue;
            }

            var state = new int[Width];
            state[CrashableNodes] = crashable;
            for (var node = 0; node < _bounds.Nodes; node++)
            {
                Start(state, node, _disks.First(node), 0);
            }

            yield return state;
        }
    }

    /// <summary>
    /// Returns the part of a state that clients can observe: the chosen values, and how many of them each node has
    /// applied.
    /// </summary>
    public string Result(ReadOnlySpan<int> state)
    {
        var result = string.Join(' ', Chosen(state).Select(c => c.Value == 0 ? "-" : $"{c.Ballot}"));
        for (var node = 0; node < _bounds.Nodes; node++)
        {
            result += $" n{node + 1} {_roles[state[(node * PerNode) + (int)Role.Learner]].Delivered}";
        }

        return result;
    }

    private void Start(Span<int> state, int node, DiskState disk, int clock)
    {
        var own = state[(node * PerNode)..];
        for (var role = Role.Proposer; role <= Role.Learner; role++)
        {
            own[(int)role] = _roles.Start(node, role, disk, clock).Id;
        }

        own[Disk] = disk.Id;
        own[Pending] = 0;
        own[Lanes] = 0;
        foreach (var packet in _roles.GetRecoveredLog(node, disk))
        {
            Enqueue(state, packet);
        }
    }

    // Possible steps.

    /// <summary>Lists all steps that can change a state.</summary>
    public void Possible(ReadOnlySpan<int> state, List<Transition> possibleTransitions)
    {
        possibleTransitions.Clear();
        ListNetwork(state[Network]);
        foreach (var id in _onNetwork)
        {
            var packet = _packets[id];
            if (IsIgnoredByProposer(state, packet))
            {
                continue;
            }

            var receiver = _roles[state[(packet.To * PerNode) + (int)packet.Receiver]];
            if (!_roles.Receive(receiver, packet).IsNothing(receiver))
            {
                possibleTransitions.Add(new Transition(TransitionKind.Arrives, packet.To, id));
            }
        }

        for (var node = 0; node < _bounds.Nodes; node++)
        {
            var own = state.Slice(node * PerNode, PerNode);
            if (own[Pending] != 0)
            {
                possibleTransitions.Add(new Transition(TransitionKind.Durable, node, 0));
            }

            if (own[Lanes] != 0)
            {
                AddLanes(node, own[Lanes], possibleTransitions);
            }

            if (MayCrash(state, node))
            {
                for (var kept = PendingRecords(own[Pending]); kept >= 0; kept--)
                {
                    possibleTransitions.Add(new Transition(TransitionKind.Crashes, node, kept));
                }
            }

            var leads = _roles[own[0]].Phase == ProposerPhase.Leading;
            if (!leads && node < _bounds.Candidates && GetRemainingBudget(state, TransitionKind.Elects) > 0)
            {
                possibleTransitions.Add(new Transition(TransitionKind.Elects, node, 0));
            }

            if (leads && GetRemainingBudget(state, TransitionKind.Commands) > 0)
            {
                possibleTransitions.Add(new Transition(TransitionKind.Commands, node, 0));
            }

            if (
                GetRemainingBudget(state, TransitionKind.Fetches) > 0
                && _roles.Do(_roles[own[2]], Cause.Fetch).Now.Length > 0
            )
            {
                possibleTransitions.Add(new Transition(TransitionKind.Fetches, node, 0));
            }
        }
    }

    private void ListNetwork(int network)
    {
        if (network == _listed)
        {
            return;
        }

        _onNetwork.Clear();
        _networks.List(network, _onNetwork);
        _listed = network;
    }

    private void AddLanes(int node, int lanes, List<Transition> possibleTransitions)
    {
        var lane = -1;
        foreach (var id in _sequences[lanes])
        {
            if (_packets[id].Lane == lane)
            {
                continue;
            }

            lane = _packets[id].Lane;
            possibleTransitions.Add(new Transition(TransitionKind.Passes, node, id));
        }
    }

    private bool MayCrash(ReadOnlySpan<int> state, int node) =>
        GetRemainingBudget(state, TransitionKind.Crashes) > 0 && (state[CrashableNodes] & (1 << node)) != 0;

    private int GetRemainingBudget(ReadOnlySpan<int> state, TransitionKind kind) =>
        MaxCount(kind) - ((state[Spent] >> GetBitShift(kind)) & 255);

    private int MaxCount(TransitionKind kind) =>
        kind switch
        {
            TransitionKind.Elects => _bounds.Ballots,
            TransitionKind.Crashes => _bounds.Crashes,
            TransitionKind.Fetches => _bounds.Fetches,
            _ => _bounds.Commands,
        };

    private static int GetBitShift(TransitionKind kind) => ((int)kind - (int)TransitionKind.Crashes) * 8;

    private int PendingRecords(int pending)
    {
        var count = 0;
        foreach (var unit in _sequences[pending])
        {
            count += _sequences[unit][0];
        }

        return count;
    }

    // Step execution.

    /// <summary>Executes a step. Throws <see cref="ViolationException"/> when an invariant fails.</summary>
    public void Do(Span<int> state, Transition transition)
    {
        var kind = transition.Kind;
        var node = transition.Node;
        TraceLine?.Invoke(Describe(transition));
        if (kind >= TransitionKind.Crashes)
        {
            state[Spent] += 1 << GetBitShift(kind);
        }

        switch (kind)
        {
            case TransitionKind.Arrives:
                Receive(state, _packets[transition.Argument]);
                break;
            case TransitionKind.Passes:
                Pass(state, node, transition.Argument);
                break;
            case TransitionKind.Durable:
                MakeDurable(state, node);
                break;
            case TransitionKind.Crashes:
                Crash(state, node, transition.Argument);
                break;
            case TransitionKind.Elects:
                Work(state, node, Role.Proposer, Cause.Elect);
                break;
            case TransitionKind.Fetches:
                Work(state, node, Role.Learner, Cause.Fetch);
                break;
            default:
                Work(state, node, Role.Proposer, Cause.Command);
                break;
        }

        Settle(state, node);
        CheckChosen(state);
        Forget(state);
    }

    /// <summary>
    /// Completes the steps whose order does not matter. If a node can no longer crash, a completed write only extends
    /// its disk and releases messages. Every step that was possible before the write has the same result after it, so
    /// the explorer need not try both orders.
    /// </summary>
    private void Settle(Span<int> state, int node)
    {
        while (true)
        {
            if (!_bounds.RolesApart && state[(node * PerNode) + Lanes] is var lanes and not 0)
            {
                Pass(state, node, _sequences[lanes][0]);
            }
            else if (state[(node * PerNode) + Pending] != 0 && !_bounds.Plain && !MayCrash(state, node))
            {
                MakeDurable(state, node);
            }
            else
            {
                return;
            }
        }
    }

    private void Receive(Span<int> state, Packet packet)
    {
        ref var role = ref state[(packet.To * PerNode) + (int)packet.Receiver];
        var before = _roles[role];
        Perform(state, before, _roles.Receive(before, packet));
    }

    private void Pass(Span<int> state, int node, int packet)
    {
        ref var lanes = ref state[(node * PerNode) + Lanes];
        var content = _sequences[lanes];
        var at = Array.IndexOf(content, packet);
        lanes = _sequences.Of([.. content[..at], .. content[(at + 1)..]]);
        Receive(state, _packets[packet]);
    }

    private void Work(Span<int> state, int node, Role role, Cause cause)
    {
        var before = _roles[state[(node * PerNode) + (int)role]];
        var outcome = _roles.Do(before, cause);
        if (outcome.Next.Clock != before.Clock)
        {
            for (var other = Role.Proposer; other <= Role.Learner; other++)
            {
                ref var id = ref state[(node * PerNode) + (int)other];
                if (other != role)
                {
                    id = _roles.Do(_roles[id], Cause.Time).Next.Id;
                }
            }
        }

        Perform(state, before, outcome);
    }

    /// <summary>
    /// Executes an outcome in the order required of a driver: records, immediate messages, then messages that wait for
    /// the disk.
    /// </summary>
    private void Perform(Span<int> state, RoleState before, Outcome outcome)
    {
        var node = before.Node;
        if (outcome.Broken is { } broken)
        {
            throw new ViolationException("core invariant", $"n{node + 1} {broken}");
        }

        state[(node * PerNode) + (int)before.Role] = outcome.Next.Id;
        if (before.Role == Role.Proposer)
        {
            CheckProposer(state, before, outcome);
        }

        HandOver(state, node, outcome);
        foreach (var packet in outcome.Now)
        {
            Send(state, packet);
        }

        foreach (var (slot, value) in outcome.Delivered)
        {
            CheckDelivered(state, before, outcome, slot, value);
        }
    }

    private void HandOver(Span<int> state, int node, Outcome outcome)
    {
        if (outcome.Records.Length == 0 && outcome.AfterDurable.Length == 0)
        {
            return;
        }

        foreach (var record in outcome.Records)
        {
            CheckSubmitted(state, node, record);
        }

        ref var pending = ref state[(node * PerNode) + Pending];
        if (outcome.Records.Length == 0 && pending == 0)
        {
            foreach (var packet in outcome.AfterDurable)
            {
                Send(state, packet);
            }

            return;
        }

        if (IsRepeat(state, outcome, _sequences[pending]))
        {
            return;
        }

        var unit = _sequences.Of([
            outcome.Records.Length,
            .. outcome.Records.Select(_disks.IdOf),
            .. outcome.AfterDurable.Select(l => l.Id),
        ]);
        pending = _sequences.Of([.. _sequences[pending], unit]);
    }

    /// <summary>
    /// Returns whether an outcome only repeats messages that are on the network or will be. The explorer can skip it,
    /// because the network repeats every message anyway.
    /// </summary>
    private bool IsRepeat(Span<int> state, Outcome outcome, int[] pending)
    {
        if (outcome.Records.Length > 0)
        {
            return false;
        }

        foreach (var packet in outcome.AfterDurable)
        {
            if (packet.IsLocal)
            {
                return false;
            }

            if (_networks.Contains(state[Network], packet.Id))
            {
                CheckSent(state, packet);
            }
            else if (!Array.Exists(pending, u => _sequences[u].AsSpan(1 + _sequences[u][0]).Contains(packet.Id)))
            {
                return false;
            }
        }

        return true;
    }

    private void MakeDurable(Span<int> state, int node)
    {
        var own = state[(node * PerNode)..];
        var units = _sequences[own[Pending]];
        own[Pending] = _sequences.Of(units.AsSpan(1));
        var unit = _sequences[units[0]];
        for (var i = 1; i <= unit[0]; i++)
        {
            Write(own, node, unit[i]);
        }

        foreach (var packet in unit.AsSpan(1 + unit[0]))
        {
            Send(state, _packets[packet]);
        }
    }

    private void Write(Span<int> own, int node, int record)
    {
        own[Disk] = _disks.With(node, _disks[own[Disk]], record).Id;
        TraceLine?.Invoke($"    n{node + 1} has on disk {_disks.Record(record)}");
    }

    private void Crash(Span<int> state, int node, int kept)
    {
        var own = state[(node * PerNode)..];
        foreach (var unit in _sequences[own[Pending]])
        {
            foreach (var record in _sequences[unit].AsSpan(1, _sequences[unit][0]))
            {
                if (kept-- > 0)
                {
                    Write(own, node, record);
                }
            }
        }

        Start(state, node, _disks[own[Disk]], _roles[own[2]].Clock);
    }

    private void Send(Span<int> state, Packet packet)
    {
        CheckSent(state, packet);
        TraceLine?.Invoke($"    {packet}");
        if (packet.IsLocal)
        {
            Enqueue(state, packet);
        }
        else
        {
            state[Network] = _networks.With(state[Network], packet.Id);
        }
    }

    private void Enqueue(Span<int> state, Packet packet)
    {
        ref var lanes = ref state[(packet.To * PerNode) + Lanes];
        var content = _sequences[lanes];

        // Duplicates from the network could grow the lane without bound, so queue only one copy of a message.
        if (Array.IndexOf(content, packet.Id) >= 0)
        {
            return;
        }

        var at = Array.FindLastIndex(content, l => _packets[l].Lane <= packet.Lane) + 1;
        lanes = _sequences.Of([.. content[..at], packet.Id, .. content[at..]]);
    }

    private string Describe(Transition transition)
    {
        var node = $"n{transition.Node + 1}";
        return transition.Kind switch
        {
            TransitionKind.Arrives or TransitionKind.Passes => $"arrives: {_packets[transition.Argument]}",
            TransitionKind.Durable => $"{node}'s disk completes a write",
            TransitionKind.Crashes =>
                $"{node} dies, {transition.Argument} records on their way to the disk survive, and starts again",
            TransitionKind.Elects => $"{node} tries to lead",
            TransitionKind.Fetches => $"{node}'s learner asks a peer for what it misses",
            _ => $"a client's command reaches {node}",
        };
    }
}
