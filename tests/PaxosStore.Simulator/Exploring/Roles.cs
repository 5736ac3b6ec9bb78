using System.Runtime.CompilerServices;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator.Exploring;

/// <summary>Inputs that change the state of a role.</summary>
internal enum Cause
{
    /// <summary>A start from the node's disk.</summary>
    Start,

    /// <summary>A message.</summary>
    Packet,

    /// <summary>An election timeout of a proposer that does not lead, with positive answers to its probes.</summary>
    Elect,

    /// <summary>A timeout of a learner that waits for entries.</summary>
    Fetch,

    /// <summary>A client's command to a leader.</summary>
    Command,

    /// <summary>The time that has passed for another role of the same node.</summary>
    Time,
}

/// <summary>A state of one role of one node, with the outcome of each input that was tried in this state.</summary>
internal sealed class RoleState
{
    private Outcome?[] _packets = [];

    public required int Id { get; init; }

    public required int Node { get; init; }

    public required Role Role { get; init; }

    /// <summary>Gets the time of this node, in steps longer than any timeout.</summary>
    public required int Clock { get; init; }

    /// <summary>Gets the state from which this state was first reached, or null for an initial state.</summary>
    public required RoleState? Before { get; init; }

    public required Cause Cause { get; init; }

    /// <summary>Gets the ID of the message that led here, if any.</summary>
    public required int Argument { get; init; }

    /// <summary>Gets the disk from which the role started, or null for later states.</summary>
    public required DiskState? Disk { get; init; }

    // The following properties are used by the invariant checks.

    public Ballot Ballot { get; init; }

    public ProposerPhase Phase { get; init; }

    /// <summary>Gets an acceptor's promise.</summary>
    public Ballot Promised { get; init; }

    /// <summary>Gets the highest slot that a learner has delivered.</summary>
    public Slot Delivered { get; init; }

    /// <summary>Gets an acceptor's votes, starting at slot 1, with their value IDs (0 for no vote).</summary>
    public (Ballot Ballot, int Value)[] Votes { get; init; } = [];

    public Outcome?[] Other { get; } = new Outcome?[4];

    public ref Outcome? At(int index)
    {
        if (index >= _packets.Length)
        {
            Array.Resize(ref _packets, Math.Max(index + 8, _packets.Length * 2));
        }

        return ref _packets[index];
    }
}

/// <summary>The effects of one input on a role.</summary>
internal sealed record Outcome(
    RoleState Next,
    JournalRecord[] Records,
    Packet[] Now,
    Packet[] AfterDurable,
    (Slot Slot, int Value)[] Delivered
)
{
    /// <summary>Gets the message of the violated protocol invariant, or null.</summary>
    public string? Broken { get; init; }

    public bool IsNothing(RoleState before) =>
        Next == before && Records.Length == 0 && Now.Length == 0 && AfterDurable.Length == 0 && Broken is null;
}

/// <summary>
/// Caches the states and transitions of all roles. A role depends only on its own inputs, so each input is evaluated
/// once per state: this class creates the real role, replays the inputs that led to the state, and applies the new
/// input. A global state is therefore just a few IDs.
/// </summary>
internal sealed class Roles
{
    // Longer than any timeout or interval.
    private static readonly TimeSpan Tick = TimeSpan.FromSeconds(10);

    private readonly Bounds _bounds;
    private readonly SafetyRules _rules;
    private readonly PaxosOptions _options;
    private readonly LogBase _start;
    private readonly Fingerprint _fingerprint;
    private readonly PacketTable _packets;
    private readonly Dictionary<(int, Role, int, UInt128), RoleState> _known = [];
    private readonly List<RoleState> _states = [];
    private readonly Dictionary<(int, Role, int, int), RoleState> _starts = [];
    private readonly Dictionary<(int, int), Packet[]> _recoveredLogs = [];
    private readonly Dictionary<Value, int> _values = [];

    public Roles(Bounds bounds, SafetyRules rules, PacketTable packets, Fingerprint fingerprint)
    {
        _bounds = bounds;
        _rules = rules;
        _packets = packets;
        _fingerprint = fingerprint;
        _options = bounds.Options;
        _start = LogBase.Initial(
            new Configuration(Enumerable.Range(1, bounds.Nodes).Select(i => new NodeId((ulong)i)))
        );
    }

    public RoleState this[int id] => _states[id];

    public int Count => _states.Count;

    /// <summary>Gets the number of inputs tried.</summary>
    public long Tried { get; private set; }

    public int ValueOf(Value value)
    {
        if (!_values.TryGetValue(value, out var number))
        {
            _values[value] = number = _values.Count + 1;
        }

        return number;
    }

    // Outcomes.

    public RoleState Start(int node, Role role, DiskState disk, int clock)
    {
        if (_starts.TryGetValue((node, role, disk.Id, clock), out var state))
        {
            return state;
        }

        return _starts[(node, role, disk.Id, clock)] = Intern(
            CreateRole(node, role, disk, clock),
            node,
            role,
            clock,
            null,
            Cause.Start,
            0,
            disk
        );
    }

    /// <summary>Returns the messages in which an acceptor passes the recovered log to its learner at startup.</summary>
    public Packet[] GetRecoveredLog(int node, DiskState disk)
    {
        if (_recoveredLogs.TryGetValue((node, disk.Id), out var log))
        {
            return log;
        }

        var messages = Recovered(node, disk.Records).GetRecoveredLog(Slot.Zero);
        return _recoveredLogs[(node, disk.Id)] = [
            .. messages.Select(m =>
                _packets.Of(node, Role.Acceptor, new Outgoing(new NodeId((ulong)node + 1), Role.Learner, m))
            ),
        ];
    }

    public Outcome Receive(RoleState state, Packet packet) =>
        state.At(packet.Index) ??= Try(state, Cause.Packet, packet.Id);

    public Outcome Do(RoleState state, Cause cause) =>
        state.Other[(int)cause - (int)Cause.Elect] ??= Try(state, cause, 0);

    private Outcome Try(RoleState state, Cause cause, int argument)
    {
        Tried++;
        var machine = Replay(state);
        var clock = state.Clock + (cause is Cause.Packet or Cause.Command ? 0 : 1);
        try
        {
            if (cause == Cause.Time)
            {
                return new Outcome(
                    Intern(machine, state.Node, state.Role, clock, state, cause, argument, null),
                    [],
                    [],
                    [],
                    []
                );
            }

            var effects = ApplyInput(machine, state, cause, argument, clock);
            var next = Intern(machine, state.Node, state.Role, clock, state, cause, argument, null);
            return new Outcome(
                next,
                [.. effects.Records],
                ToPackets(state, effects.ImmediateMessages),
                ToPackets(state, effects.AfterDurable),
                [.. effects.Deliver.Select(d => (d.Slot, ValueOf(d.Value)))]
            );
        }
        catch (InvariantViolationException x)
        {
            return new Outcome(state, [], [], [], []) { Broken = x.Message };
        }
    }

    private Packet[] ToPackets(RoleState state, List<Outgoing> outgoing) =>
        [
            .. outgoing
                .Where(o => o.Role != Role.Facade && IsInBounds(o.Message))
                .Select(o => _packets.Of(state.Node, state.Role, o)),
        ];

    /// <summary>
    /// Returns whether the exploration delivers a message; others are dropped. <see cref="Elect"/> answers probes
    /// itself, and <see cref="Command"/> answers heartbeats.
    /// </summary>
    private bool IsInBounds(Message message) =>
        message switch
        {
            Accept m => m.First.Number + m.Values.Length - 1 <= _bounds.Slots,
            Probe or ProbeAnswer or Confirm or Ping or ElectionSeen => false,
            _ => true,
        };

    // The machines.

    private object CreateRole(int node, Role role, DiskState disk, int clock)
    {
        var id = new NodeId((ulong)node + 1);
        if (role == Role.Learner)
        {
            return new Learner(id, _start, _options, 0, _rules);
        }

        var acceptor = Recovered(node, disk.Records);
        if (role == Role.Acceptor)
        {
            return acceptor;
        }

        var proposer = new Proposer(id, _start.Configurations, _options, acceptor.Promised, 1, _rules);

        // The first tick only starts its timeout.
        proposer.Tick(Now(node, clock));
        return proposer;
    }

    /// <summary>Returns an acceptor recovered from its records.</summary>
    public Acceptor Recovered(int node, JournalRecord[] records)
    {
        var acceptor = new Acceptor(new NodeId((ulong)node + 1), _start, _options, 1, false, null, 0, _rules);
        acceptor.Recover(records);
        return acceptor;
    }

    private object Replay(RoleState state)
    {
        var path = new Stack<RoleState>();
        var origin = state;
        for (; origin.Before is not null; origin = origin.Before)
        {
            path.Push(origin);
        }

        var machine = CreateRole(origin.Node, origin.Role, origin.Disk!, origin.Clock);
        foreach (var step in path)
        {
            ApplyInput(machine, step, step.Cause, step.Argument, step.Clock);
        }

        return machine;
    }

    private static Instant Now(int node, int clock) => new(Tick * clock, node + 1);

    private Effects ApplyInput(object machine, RoleState state, Cause cause, int argument, int clock)
    {
        var now = Now(state.Node, clock);
        return (machine, cause) switch
        {
            (Proposer p, Cause.Elect) => Elect(p, now),
            // The leader notifies learners only of a follower's command.
            (Proposer p, Cause.Command) => p.Step(
                _start.Configurations.Voters().First(voter => voter.Value != (ulong)state.Node + 1),
                new Propose(1, [new byte[] { 1 }]),
                now
            ),
            (Proposer p, Cause.Packet) => p.Step(GetSender(argument), _packets[argument].Message, now),
            (Acceptor a, Cause.Packet) => a.Step(GetSender(argument), _packets[argument].Message, now.Elapsed),
            (Learner l, Cause.Packet) => l.Step(GetSender(argument), _packets[argument].Message, now.Elapsed),
            (Learner l, Cause.Fetch) => l.Tick(now.Elapsed),
            _ => new Effects(),
        };
    }

    private NodeId GetSender(int packet) => new((ulong)_packets[packet].From + 1);

    /// <summary>
    /// Runs an election timeout with its round of probes. Safety must not depend on their answers, so the
    /// exploration answers for all voters: they follow no leader and have seen no ballot.
    /// </summary>
    private Effects Elect(Proposer proposer, Instant now)
    {
        var probe = proposer.Tick(now).ImmediateMessages.Select(o => o.Message).OfType<Probe>().First();
        var effects = new Effects();
        foreach (var voter in _start.Configurations.Voters())
        {
            effects = proposer.Step(voter, new ProbeAnswer(probe.Number, Granted: true, Round: 0), now);
            if (proposer.Phase == ProposerPhase.Preparing)
            {
                break;
            }
        }

        return effects;
    }

    // States.

    private RoleState Intern(
        object machine,
        int node,
        Role role,
        int clock,
        RoleState? before,
        Cause cause,
        int argument,
        DiskState? disk
    )
    {
        var key = (node, role, clock, _fingerprint.Of(machine));
        if (_known.TryGetValue(key, out var state))
        {
            return state;
        }

        state = new RoleState
        {
            Id = _states.Count,
            Node = node,
            Role = role,
            Clock = clock,
            Before = before,
            Cause = cause,
            Argument = argument,
            Disk = disk,
            Ballot = (machine as Proposer)?.Ballot ?? default,
            Phase = (machine as Proposer)?.Phase ?? default,
            Promised = (machine as Acceptor)?.Promised ?? default,
            Delivered = (machine as Learner)?.LastDeliveredSlot ?? default,
            Votes = machine is Acceptor acceptor ? Votes(acceptor) : [],
        };
        _known[key] = state;
        _states.Add(state);
        return state;
    }

    public (Ballot Ballot, int Value)[] Votes(Acceptor acceptor)
    {
        var votes = new (Ballot, int)[_bounds.Slots];
        for (var slot = 1; slot <= votes.Length; slot++)
        {
            if (Log(acceptor).TryGet(new Slot(slot), out var ballot, out var value))
            {
                votes[slot - 1] = (ballot, ValueOf(value));
            }
        }

        return votes;
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_log")]
    private static extern ref AcceptorLog Log(Acceptor acceptor);
}
