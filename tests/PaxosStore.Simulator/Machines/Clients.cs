using PaxosStore.Consensus;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Simulator;

/// <summary>
/// The workload for protocol-only runs. Each client has one outstanding request, which it sends to the leader through a
/// node. It retries an unanswered request with the same number, possibly through another node.
/// </summary>
internal sealed class Clients : IWorkload
{
    private const long MaxWait = Plan.Heartbeat * 4;

    private readonly Simulation _simulation;
    private readonly Plan _plan;
    private readonly Defects _defects;
    private readonly SimMember[] _nodes;
    private readonly ProtocolChecker _checker;
    private readonly SplitMix _random;
    private readonly Client[] _clients;
    private readonly int[] _issued;
    private long _numbers;
    private bool _probing;
    private bool _probeWrote;

    public Clients(Simulation simulation, Plan plan, Defects defects, SimMember[] nodes, ProtocolChecker checker)
    {
        _simulation = simulation;
        _plan = plan;
        _defects = defects;
        _nodes = nodes;
        _checker = checker;
        _random = new SplitMix(Plan.Mix(plan.Seed, 6));
        _issued = new int[plan.Clients + 1];
        _clients = [.. Enumerable.Range(0, plan.Clients + 1).Select(i => new Client(i))];
    }

    public bool ProbeDone { get; private set; }

    private Client Probe => _clients[^1];

    /// <summary>Picks a random node. Runs with changes or slowness pick a running node if there is one.</summary>
    private int PickHome()
    {
        if (_plan.Churn == Churn.None && _plan.Hosts == 0 && _plan.Slowness is null)
        {
            return _random.Below(_plan.Nodes);
        }

        var up = _nodes.Where(n => n.Up).ToArray();
        return up.Length > 0 ? up[_random.Below(up.Length)].Index : _random.Below(_plan.FirstNodes);
    }

    public void Begin()
    {
        foreach (var client in _clients[..^1])
        {
            client.Home = _plan.Load == Load.None ? PickHome() : client.Index % _plan.Nodes;
            Schedule(client, _random.Below((int)_plan.ThinkMean));
        }
    }

    public void BeginProbe(int home)
    {
        _probing = true;
        Probe.Home = home;
        StartWrite(Probe);
    }

    public bool Asked(ReadOnlyMemory<byte> command)
    {
        var c = Command.Decode(command.Span);
        return c.Client < _issued.Length
            && c.Request <= _issued[c.Client]
            && c.Word == Command.WordOf(c.Client, c.Request);
    }

    /// <summary>Starts a client's next request, or retries its outstanding request.</summary>
    public void Turn(int index, long turn)
    {
        var client = _clients[index];
        if (client.Turn != turn)
        {
            return;
        }

        if (client.ClientActivity != ClientActivity.Nothing)
        {
            Retry(client);
        }
        else if (!_probing)
        {
            if (_plan.Load == Load.None && _random.Below(4) == 0)
            {
                client.Home = PickHome();
            }

            if (_random.NextUnit() < _plan.ReadShare)
            {
                StartRead(client);
            }
            else
            {
                StartWrite(client);
            }
        }
    }

    private void Retry(Client client)
    {
        var lost = !_nodes[client.Home].Up || _nodes[client.Home].Incarnation != client.HomeIncarnation;
        if (_plan.Load != Load.None && !lost && client.SentTo is { } leader)
        {
            // Under load, a client asks before it sends a write again, as the product's facade does.
            _simulation.SendFromClient(_nodes[client.Home], leader, new ProposeQuery(client.Number));
            Schedule(client, MaxWait);
            if (_nodes[client.Home].Proposer.Leader is not { } current || current == leader)
            {
                return;
            }
        }

        _simulation.Counters.Retries++;

        // A client that changes its node faster than a slot is chosen can miss every answer.
        var mayMove = _plan.Load == Load.None && _plan.Slowness is null;
        if (client != Probe && (lost || (mayMove && _random.Below(2) == 0)))
        {
            client.Home = PickHome();
        }

        if (client == Probe && lost)
        {
            client.Home = _simulation.End.ProbeHome();
        }

        Attempt(client);
    }

    private void StartWrite(Client client)
    {
        client.ClientActivity = ClientActivity.Write;
        client.Floor = _checker.Witnessed;
        client.Attempts = 0;
        _issued[client.Index] = ++client.Request;
        client.Bytes = Command.Encode(client.Index, client.Request, _plan.CommandBytes);
        Attempt(client);
    }

    private void StartRead(Client client)
    {
        client.ClientActivity = ClientActivity.Read;
        client.Floor = _checker.Witnessed;
        client.Attempts = 0;
        Attempt(client);
    }

    private void Attempt(Client client)
    {
        var node = _nodes[client.Home];
        client.Number = ++_numbers;
        client.Barrier = -1;
        client.SentTo = null;
        client.HomeIncarnation = node.Incarnation;

        // A writer that backs off would hide how soon a slow cluster serves again.
        var backsOff = _plan.Slowness is null || client == Probe;
        Schedule(client, backsOff ? MaxWait << Math.Min(client.Attempts++, 3) : MaxWait);
        if (!node.Up || node.Paused)
        {
            return;
        }

        if (node.Proposer.Leader is not { } leader)
        {
            Schedule(client, Plan.Heartbeat);
            return;
        }

        if (client.ClientActivity == ClientActivity.Read)
        {
            RequestBarrier(client, node, leader);
            return;
        }

        _simulation.SendFromClient(node, leader, new Propose(client.Number, [client.Bytes]));
        client.SentTo = leader;
        if (_defects.AckAtVote)
        {
            ClaimDone(client);
        }

        if (_plan.Load != Load.None)
        {
            return;
        }

        // Sometimes a command goes out twice, or an empty proposal only advances log time.
        if (_random.Below(8) == 0)
        {
            _simulation.SendFromClient(node, leader, new Propose(++_numbers, [client.Bytes]));
        }

        if (_random.Below(8) == 0)
        {
            _simulation.SendFromClient(node, leader, new Propose(++_numbers, []));
        }
    }

    /// <summary>
    /// Sometimes also asks the former leader. A facade may hear of a new leader arbitrarily late, and then only the
    /// promise in its request keeps the former leader from answering.
    /// </summary>
    private void RequestBarrier(Client client, SimMember node, MemberId leader)
    {
        if (leader != client.Leader)
        {
            (client.FormerLeader, client.Leader) = (client.Leader, leader);
        }

        Ask(leader);
        if (client.FormerLeader is { } former && client.Number % 2 == 0)
        {
            Ask(former);
        }

        void Ask(MemberId member) =>
            _simulation.Send(
                node,
                Role.Facade,
                new Outgoing(node.Id, Role.Acceptor, new BeginRead(client.Number, member))
            );
    }

    private void ClaimDone(Client client) => _checker.OnClaimedDone(client.Index, client.Request);

    private void Schedule(Client client, long delay) =>
        _simulation.After(
            delay,
            new Event(EventKind.ClientTurn, Node: client.Index, Role: Role.Facade, Arg: ++client.Turn)
        );

    public void OnMessage(SimMember node, MemberId from, Message message)
    {
        switch (message)
        {
            case ReadBarrier m:
                if (FindRequester(node, m.Number) is { ClientActivity: ClientActivity.Read } reader)
                {
                    reader.Barrier = m.Slot.Number;
                    FinishRead(reader, node);
                }

                break;
            case ReadBarrierRejected m when FindRequester(node, m.Number) is { } refused && refused.Leader == from:
                OnRefused(refused);
                break;
            case ProposeStatus { IsReceived: false } m:
                OnRefused(FindRequester(node, m.Batch));
                break;
            case ProposeRejected m:
                OnRefused(FindRequester(node, m.Batch));
                break;
        }
    }

    private Client? FindRequester(SimMember node, long number)
    {
        foreach (var client in _clients)
        {
            var asked = client.Number == number || _defects.AcceptsAnyBarrier;
            if (
                asked
                && client.Home == node.Index
                && client.HomeIncarnation == node.Incarnation
                && client.ClientActivity != ClientActivity.Nothing
            )
            {
                return client;
            }
        }

        return null;
    }

    private void OnRefused(Client? client)
    {
        if (client is null)
        {
            return;
        }

        _simulation.Counters.Refused++;
        client.SentTo = null;
        Schedule(client, Plan.Heartbeat / 2);
    }

    /// <summary>Delivers the requests that clients sent to a node while it was paused.</summary>
    public void OnResumed(SimMember node)
    {
        foreach (var client in _clients)
        {
            if (client.Home == node.Index && client.ClientActivity != ClientActivity.Nothing && node.Up && !node.Paused)
            {
                Attempt(client);
            }
        }
    }

    /// <summary>Completes the requests that wait for the applied slot.</summary>
    public void OnApplied(SimMember node, ChosenValue chosen)
    {
        foreach (var client in _clients)
        {
            if (client.Home != node.Index || client.HomeIncarnation != node.Incarnation)
            {
                continue;
            }

            if (client.ClientActivity == ClientActivity.Read && client.Barrier >= 0)
            {
                FinishRead(client, node);
            }
            else if (client.ClientActivity == ClientActivity.Write && !chosen.Value.IsNoOp)
            {
                FinishWrite(client, node, chosen);
            }
        }
    }

    /// <summary>Completes reads that waited for the installed state. Clients retry their writes.</summary>
    public void OnInstalled(SimMember node, LogBase snapshot)
    {
        foreach (var client in _clients)
        {
            var usesThisProcess = client.Home == node.Index && client.HomeIncarnation == node.Incarnation;
            if (usesThisProcess && client.ClientActivity == ClientActivity.Read && client.Barrier >= 0)
            {
                FinishRead(client, node);
            }
            else if (usesThisProcess && _plan.Slowness is not null && IsWritten(client, node))
            {
                // A member on a slow link may follow by snapshots alone, and its client stays with it.
                CompleteWrite(client, node);
            }
            else if (usesThisProcess)
            {
                client.SentTo = null;
            }
        }
    }

    public void OnStarted(SimMember node)
    {
        // Nothing to do: clients retry the requests that they sent to the previous process.
    }

    public void OnStopped(SimMember node)
    {
        // See OnStarted.
    }

    public void OnLeaderChanged(SimMember node, LeaderChange change)
    {
        // Each attempt looks up the leader.
    }

    public void OnTick(SimMember node)
    {
        // Clients schedule their own turns.
    }

    public void Settle()
    {
        // The checker has already checked everything.
    }

    private void FinishRead(Client client, SimMember node)
    {
        if (node.State.Applied < client.Barrier && !_defects.ReadBeforeApplied)
        {
            return;
        }

        _simulation.Counters.Reads++;
        _checker.OnAnswered(client.Index, read: true, client.Floor, node.State.Applied);
        BecomeIdle(client);
    }

    private void FinishWrite(Client client, SimMember node, ChosenValue chosen)
    {
        foreach (var bytes in chosen.Value.Commands)
        {
            var command = Command.Decode(bytes.Span);
            if (command.Client != client.Index || command.Request != client.Request)
            {
                continue;
            }

            CompleteWrite(client, node);
            return;
        }
    }

    private static bool IsWritten(Client client, SimMember node) =>
        client.ClientActivity == ClientActivity.Write
        && ((StateMachine)node.State).Session(client.Index).Request == client.Request;

    private void CompleteWrite(Client client, SimMember node)
    {
        _simulation.OnWritten();
        var slot = ((StateMachine)node.State).Session(client.Index).Slot;
        _checker.OnAnswered(client.Index, read: false, client.Floor, slot);
        BecomeIdle(client);
    }

    private void BecomeIdle(Client client)
    {
        client.ClientActivity = ClientActivity.Nothing;
        client.Barrier = -1;
        if (client == Probe)
        {
            if (_probeWrote)
            {
                ProbeDone = true;
            }
            else
            {
                StartRead(client);
            }

            _probeWrote = true;
            return;
        }

        Schedule(client, (long)(-Math.Log(1 - _random.NextUnit()) * _plan.ThinkMean));
    }

    private enum ClientActivity
    {
        Nothing,
        Read,
        Write,
    }

    private sealed class Client(int index)
    {
        public int Index { get; } = index;
        public int Home { get; set; }
        public int HomeIncarnation { get; set; }
        public int Request { get; set; }
        public long Number { get; set; }
        public long Barrier { get; set; } = -1;

        /// <summary>Gets or sets the leader that has the current write, or null.</summary>
        public MemberId? SentTo { get; set; }

        /// <summary>Gets or sets the leader that got the last read.</summary>
        public MemberId? Leader { get; set; }

        public MemberId? FormerLeader { get; set; }
        public long Floor { get; set; }
        public long Turn { get; set; }
        public int Attempts { get; set; }
        public ClientActivity ClientActivity { get; set; }
        public ReadOnlyMemory<byte> Bytes { get; set; }
    }
}
