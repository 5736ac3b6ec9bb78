using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// The workload for whole-store runs. Each client executes its steps in order through the nodes' facades. If a node
/// crashes before it responds, the outcome is unknown. Every third client has its own client session and retries such
/// requests on other nodes with the same request number.
/// </summary>
internal sealed partial class StoreWorkload : IWorkload
{
    private const long MaxWait = Plan.Heartbeat * 4;

    private readonly Simulation _simulation;
    private readonly FullSystemDefect _defect;
    private readonly SimMember[] _nodes;
    private readonly ProtocolChecker _protocolChecker;
    private readonly HistoryChecker _checker;
    private readonly Facade?[] _facades;
    private readonly Client[] _clients;
    private readonly Watchers _watchers;
    private readonly SplitMix _ids;
    private readonly long _requestTimeout;
    private readonly bool _awaitsContainers;
    private long _numbers;
    private bool _probing;
    private bool _probeWrote;

    public StoreWorkload(Simulation simulation, Plan plan, Defects defects, SimMember[] nodes, ProtocolChecker protocol)
    {
        _simulation = simulation;
        _checker = new HistoryChecker(plan.Origin);
        _defect = defects.SystemDefect;
        _nodes = nodes;
        _protocolChecker = protocol;
        _ids = new SplitMix(Plan.Mix(plan.Seed, 41));
        _facades = new Facade?[nodes.Length];
        var steps = plan.Steps!.ToLookup(s => s.Client);
        _clients =
        [
            .. Enumerable
                .Range(0, plan.Clients + 1)
                .Select(i => new Client(i, steps[i], i % 3 == 2 && i < plan.Clients ? 0xC0DE00UL + (ulong)i : 0)),
        ];
        _watchers = new Watchers(
            simulation,
            nodes,
            _checker,
            plan.Clients + 1,
            defects.SystemDefect,
            new SplitMix(Plan.Mix(plan.Seed, 42))
        );
        _requestTimeout = plan.RequestTimeout;
        _awaitsContainers = plan.AwaitsContainers;
        _divergingNode = plan.DivergingNode;
        _faultsEnd = plan.FaultsEnd;
    }

    public bool ProbeDone { get; private set; }

    public Model Model => _checker.Model;

    private Client Probe => _clients[^1];

    public bool Asked(ReadOnlyMemory<byte> command) => _checker.WasAsked(command);

    public void Begin()
    {
        foreach (var client in _clients[..^1])
        {
            BecomeIdle(client);
        }
    }

    public void BeginProbe(int home)
    {
        _probeWrote = false;
        BeginProbe(StepKind.Put, home);
    }

    /// <summary>Stops the clients, and repeats one command until it is answered or the time has passed.</summary>
    public bool TryExecute(StepKind kind, long time)
    {
        _probeWrote = true;
        BeginProbe(kind, home: 0);
        return _simulation.RunFor(time, () => ProbeDone);
    }

    private void BeginProbe(StepKind kind, int home)
    {
        _probing = true;
        ProbeDone = false;
        Probe.Steps.Enqueue(new Step(0, Probe.Index, 0, kind, home, 0, 0));
        Begin(Probe, Probe.Steps.Peek());
    }

    // Clients' turns.

    public void Turn(int index, long turn)
    {
        if (index >= _clients.Length)
        {
            _watchers.Turn(index, turn);
            return;
        }

        var client = _clients[index];
        if (client.Turn != turn)
        {
            return;
        }

        if (client.Call is { } call)
        {
            if (client.Session != 0)
            {
                Repeat(client, call);
            }
        }
        else if (client.Steps.TryPeek(out var step) && (!_probing || client == Probe))
        {
            Begin(client, step);
        }
    }

    private void BecomeIdle(Client client)
    {
        client.Call = null;
        if (client.Steps.TryPeek(out var next))
        {
            Schedule(client, next.Think);
        }
    }

    private void Schedule(Client client, long delay) =>
        _simulation.After(
            delay,
            new Event(EventKind.ClientTurn, Node: client.Index, Role: Role.Facade, Arg: ++client.Turn)
        );

    private SimMember? PickNode(int home) =>
        Enumerable.Range(0, _nodes.Length).Select(i => _nodes[(home + i) % _nodes.Length]).FirstOrDefault(n => n.Up);

    private void Begin(Client client, Step step)
    {
        if (PickNode(client == Probe ? _simulation.End.ProbeHome() : step.Home) is not { } node)
        {
            Schedule(client, Plan.Heartbeat);
            return;
        }

        var view = _facades[node.Index]!.Roles.Machine.View;
        client.Home = node.Index;
        if (client.Session != 0 && !client.Opened)
        {
            step = step with { Kind = StepKind.Put };
        }
        else
        {
            client.Steps.Dequeue();
        }

        if (step.Kind is StepKind.Watch or StepKind.EndWatch)
        {
            if (step.Kind == StepKind.Watch)
            {
                _watchers.Open(step, node);
            }
            else
            {
                _watchers.End(step);
            }

            BecomeIdle(client);
            return;
        }

        var question = Requests.ReadOperation(step, view);
        client.Call = new Call(step, client.Index)
        {
            Caller = client == Probe ? Caller.Member : Requests.CallerOf(client.Index, view),
            ReadOperation = question,
            Command = question switch
            {
                not null => null,
                _ when client.Session != 0 && !client.Opened => new OpenClientSessionCommand(),
                _ => Requests.Command(step, view)! with
                {
                    Caller = client == Probe ? Caller.Member : Requests.CallerOf(client.Index, view),
                },
            },
            FloorSlot = _checker.KnownSlot,
            FloorRevision = _checker.KnownRevision,
        };
        var isRefused = _simulation.Files?.RefusesData == true && client.Call.Command?.AddsData() == true;
        if (isRefused && client == Probe)
        {
            GiveUp(client, client.Call);
            return;
        }

        if (isRefused)
        {
            // An operator, or the member's housekeeper, answers a full disk with a compaction.
            _simulation.Counters.Refused++;
            client.Call = new Call(step, client.Index)
            {
                Command = new CompactCommand(view.Revision) { Caller = Caller.Member },
            };
        }

        if (client.Session != 0 && question is null)
        {
            AssignNumber(client, client.Call);
        }
        else
        {
            _simulation.SendLocally(node, Role.Facade, Role.Facade, new RequestInput(client.Call));
        }
    }

    // Clients with their own session.

    private void AssignNumber(Client client, Call call)
    {
        client.Bytes = CommandCodec.Encode(client.Session, ++client.Number, client.Number, call.Command!);
        _checker.Ask(
            client.Bytes,
            new Asked(client.Session, client.Number, client.Number, call.Command!, client.Opened ? call : null)
        );
        Attempt(client);
    }

    private void Repeat(Client client, Call call)
    {
        if (call.ReadOperation is not null)
        {
            return;
        }

        _simulation.Counters.Retries++;
        if (client.Number % 2 == 0 || !_nodes[client.Home].Up)
        {
            client.Home = PickNode(client.Home + 1)?.Index ?? client.Home;
        }

        Attempt(client);
    }

    private void Attempt(Client client)
    {
        Schedule(client, MaxWait);
        if (_facades[client.Home] is not { } facade || facade.Node.Paused || facade.Leader is not { } leader)
        {
            return;
        }

        _simulation.SendFromClient(facade.Node, leader, new Propose(-++_numbers, [client.Bytes]));
    }

    private void CompleteOwnSessionCalls(Facade facade, IReadOnlyList<AppliedCommand> applied)
    {
        foreach (var command in applied)
        {
            var client = Array.Find(_clients, c =>
                c.Session != 0
                && c.Session == command.ClientId
                && c.Number == command.RequestNumber
                && c.Home == facade.Node.Index
            );
            if (command.IsDeferred || client?.Call is not { Command: { } asked } call)
            {
                continue;
            }

            if (asked is OpenClientSessionCommand)
            {
                client.Opened = true;
            }
            else
            {
                Acknowledge(call, command.Result);
            }

            BecomeIdle(client);
        }
    }

    // Nodes.

    public void OnStarted(SimMember node)
    {
        ulong id = 0;
        var replica = (KvMemberState)node.State;
        var facade = new Facade(node, replica, () => id = _ids.Next(), (bytes, call) => Ask(id, bytes, call));
        _facades[node.Index] = facade;
        BeginComparing(facade);
    }

    /// <summary>
    /// Registers a command that a node's facade sends: a client's, or the one that opens the node's session.
    /// </summary>
    private void Ask(ulong id, ReadOnlyMemory<byte> bytes, Call? call)
    {
        if (_checker.WasAsked(bytes))
        {
            return;
        }

        var envelope = CommandCodec.Decode(bytes);
        var command = call?.Command ?? envelope.Command;
        HistoryChecker.Check(
            envelope.ClientId == id
                && (call is not null || command is OpenClientSessionCommand or SequenceCommand { Commands: [] }),
            "validity",
            $"a node sends {command} that nobody asked for"
        );
        _checker.Ask(bytes, new Asked(id, envelope.RequestNumber, envelope.AcknowledgedBelow, command, call));
    }

    public void OnStopped(SimMember node)
    {
        _facades[node.Index] = null;
        _watchers.OnStopped(node);
        foreach (var client in _clients)
        {
            // A client with its own session repeats its command at another node.
            if (
                client.Call is not { } call
                || client.Home != node.Index
                || (client.Session != 0 && call.ReadOperation is null)
            )
            {
                continue;
            }

            if (client == Probe)
            {
                Retry(client, call);
            }
            else
            {
                BecomeIdle(client);
            }
        }
    }

    public void OnResumed(SimMember node) => Pump(node);

    public void OnLeaderChanged(SimMember node, LeaderChange change) => TellFacade(node, Role.Proposer, change);

    private void TellFacade(SimMember node, Role from, object news) =>
        _simulation.SendLocally(node, from, Role.Facade, new NewsInput(news));

    public void OnTick(SimMember node)
    {
        if (_facades[node.Index] is not { } facade)
        {
            return;
        }

        LogApplier.TrimHistory(facade.Roles.Machine);
        facade.Checksums.Tick(node.Elapsed(_simulation.Now));
        CompareChecksums(facade);
        EndDivergence(facade);
        if (!node.Up)
        {
            return;
        }

        facade.Step(Tick.Instance, node.Elapsed(_simulation.Now));
        Pump(node);
        if (_defect != FullSystemDefect.IdleStoreForgetsLeases)
        {
            _simulation.Perform(node, node.Rules.Proposer.AdvanceLogTime(node.Instant(_simulation.Now)));
        }
    }

    public void OnApplied(SimMember node, ChosenValue chosen)
    {
        var replica = (KvMemberState)node.State;
        _checker.OnApplied(node.Index, chosen, replica.Machine.View, replica.LastApplied);
        node.AppliedAt = node.Elapsed(_simulation.Now);
        var results = Tampering.ForFacade(_defect, replica.LastApplied);
        TellFacade(node, Role.Learner, new AppliedBatch(replica.Machine.View, results));
        RecordChecksum(_facades[node.Index]!, chosen.Slot, chosen.Hash);
    }

    public void OnInstalled(SimMember node, LogBase snapshot)
    {
        var facade = _facades[node.Index]!;
        RecordChecksum(facade, snapshot.Through, snapshot.Hash);
        TellFacade(node, Role.Learner, new StateInstalled(facade.Roles.Machine.View));
    }

    public void OnMessage(SimMember node, MemberId from, Message message)
    {
        if (_facades[node.Index] is not { } facade)
        {
            return;
        }

        if (message is StateChecksum other)
        {
            facade.Checksums.OnReport(from, other);
            CompareChecksums(facade);
            return;
        }

        var now = node.Elapsed(_simulation.Now);
        if (message is RequestInput { Call: var call })
        {
            Take(facade, call, now);
        }
        else
        {
            facade.Step(message, now);
        }

        if (message is NewsInput { News: AppliedBatch applied })
        {
            CompleteOwnSessionCalls(facade, applied.Commands);
        }

        Pump(node);
    }

    private static bool IsLinearizableRead(Call call) =>
        call.ReadOperation is not null && call.Step.Kind != StepKind.StaleGet;

    /// <summary>Handles a request that has reached a node's API.</summary>
    private void Take(Facade facade, Call call, TimeSpan now)
    {
        if (IsLinearizableRead(call))
        {
            _simulation.Observer?.OnReadCalled(call);
        }

        var atOnce =
            call.Step.Kind == StepKind.StaleGet
            || (_defect == FullSystemDefect.ReadWithoutBarrier && call.ReadOperation is not null);
        if (atOnce)
        {
            Show(facade, call, facade.Roles.Machine.View);
        }
        else if (call.ReadOperation is not null)
        {
            facade.Read(call, now);
        }
        else if (_defect == FullSystemDefect.KeepAliveWithoutLog && call.Command is LeaseKeepAliveCommand kept)
        {
            KeepAlone(facade, call, kept);
        }
        else
        {
            facade.Write(call, now);
        }
    }

    private void KeepAlone(Facade facade, Call call, LeaseKeepAliveCommand kept)
    {
        var view = facade.Roles.Machine.View;
        Acknowledge(
            call,
            new LeaseKeepAliveResult([.. kept.Ids.Select(id => view.Lease(id)?.GrantedTtlSeconds ?? 0)])
            {
                Revision = view.Revision,
                Term = view.Term,
            }
        );
        BecomeIdle(_clients[call.Client]);
    }

    /// <summary>Sends the messages of a node's facade, and hands answers to the waiting clients.</summary>
    private void Pump(SimMember node)
    {
        if (_facades[node.Index] is not { } facade || node.Paused)
        {
            return;
        }

        foreach (var message in facade.Flush(node.Elapsed(_simulation.Now)))
        {
            _simulation.Send(node, Role.Facade, message);
            if (_facades[node.Index] != facade)
            {
                return;
            }
        }

        for (var i = 0; i < facade.Calls.Count; i++)
        {
            var call = facade.Calls[i];
            if (!call.IsAnswered)
            {
                continue;
            }

            facade.Calls.RemoveAt(i--);
            Finish(facade, call);
        }
    }

    // Answers.

    private void Finish(Facade facade, Call call)
    {
        var client = _clients[call.Client];
        HistoryChecker.Check(
            call.Failure is not null || !facade.HasDiverged,
            "diverged member serves",
            $"n{facade.Node.Index + 1} answers {call}"
        );
        if (call.Failure is { } failure)
        {
            if (
                call.Command is not null
                && (failure.Outcome == KvOutcome.DidNotHappen || _defect == FullSystemDefect.UnknownReportedAsDenied)
            )
            {
                HistoryChecker.OnDenied(call);
            }

            GiveUp(client, call);
        }
        else if (call.Read is { } read)
        {
            Show(facade, call, read.Completion.Task.Result);
        }
        else
        {
            Acknowledge(call, call.Write!.Completion.Task.Result);
            if (client == Probe)
            {
                OnProbeAnswered();
            }
            else if (client.Call == call)
            {
                BecomeIdle(client);
            }
        }
    }

    private void GiveUp(Client client, Call call)
    {
        _simulation.Counters.Refused++;
        if (client == Probe)
        {
            Retry(client, call);
        }
        else if (client.Call == call)
        {
            BecomeIdle(client);
        }
    }

    private void Acknowledge(Call call, KvResult result)
    {
        // The model has checked that an erasure has taken this result.
        if (result is RefusedResult { Code: KvErrorCode.RequestForgotten })
        {
            return;
        }

        _simulation.Counters.Writes++;
        _checker.OnAnswered(call, ReplyText.Of(result), result.Revision);
    }

    /// <summary>Answers a read from a state, as an API does.</summary>
    private void Show(Facade facade, Call call, KvView view)
    {
        if (IsLinearizableRead(call))
        {
            _simulation.Observer?.OnReadAnswered(call, new Slot(view.AppliedSlot));
        }

        _simulation.Counters.Reads++;
        var early = _defect == FullSystemDefect.ReadAuthorizedEarly;
        var verdict = early ? KvErrorCode.None : view.Check(call.Caller, call.ReadOperation!);
        string replyText;
        try
        {
            replyText =
                verdict != KvErrorCode.None ? ReplyText.Refused(verdict) : facade.Node.Files?.Read(Read) ?? Read();
        }
        catch (KvException x) when (x.Code == KvErrorCode.ValueDamaged)
        {
            // The end of the run checks that the value is served again.
            GiveUp(_clients[call.Client], call);
            return;
        }
        catch (KvException x)
        {
            replyText = ReplyText.Refused(x.Code);
        }

        _checker.OnReadAnswered(
            call,
            view.AppliedSlot,
            replyText,
            facade.Roles.Machine.View.CompactRevision,
            fresh: call.Step.Kind != StepKind.StaleGet
        );
        var client = _clients[call.Client];
        if (client == Probe)
        {
            OnProbeAnswered();
        }
        else if (client.Call == call)
        {
            BecomeIdle(client);
        }

        string Read() =>
            ReplyText.Of(
                call.ReadOperation is RangeOp range ? view.Range(range) : view.Evaluate((TxnOp)call.ReadOperation!)
            );
    }

    // Liveness phase.

    private void OnProbeAnswered()
    {
        ProbeDone = _probeWrote;
        Probe.Call = null;
        if (_probeWrote)
        {
            return;
        }

        _probeWrote = true;
        Probe.Steps.Enqueue(new Step(0, Probe.Index, 0, StepKind.Get, 0, 0, 0));
        Schedule(Probe, 0);
    }

    private void Retry(Client probe, Call call)
    {
        probe.Steps.Enqueue(call.Step);
        probe.Call = null;
        Schedule(probe, Plan.Heartbeat);
    }

    public void Settle()
    {
        var core = _nodes.Where(n => _simulation.End.InCore(n.Index) && n.Up).ToArray();
        var began = _simulation.Now;
        var lapsed = _simulation.RunFor(12_000_000, () => !GetShortLeases().Any());
        HistoryChecker.Check(
            lapsed,
            "lease outlives its time",
            $"{string.Join(", ", GetShortLeases().Select(l => l.Id))} still there {_simulation.Now - began} us after the last client was done"
        );
        if (_awaitsContainers)
        {
            AwaitContainers();
        }

        _simulation.End.CheckCoreCatchesUp();
        _simulation.RunFor(8 * _requestTimeout, () => core.All(n => _facades[n.Index] is not { Calls.Count: > 0 }));
        foreach (var node in core)
        {
            HistoryChecker.Check(
                _facades[node.Index] is not { Calls.Count: > 0 },
                "request never answered",
                $"n{node.Index + 1}: {_facades[node.Index]?.Calls[0]}"
            );
        }

        _watchers.Settle();
    }

    /// <summary>
    /// Waits until empty containers are deleted. This takes a minute, far longer than a normal run, so only some runs
    /// do it.
    /// </summary>
    private void AwaitContainers()
    {
        var last = _checker.Model.Znodes.Timers.Select(t => t.Until).DefaultIfEmpty().Max();
        var ended = _simulation.RunFor(90_000_000, () => _checker.Model.Znodes.Timers.All(t => t.Until > last));
        HistoryChecker.Check(
            ended,
            "lease outlives its time",
            $"log time stands at {_checker.Model.Last.LogTime}, and a znode waits for {last}"
        );
    }

    private IEnumerable<ModelLease> GetShortLeases() => _checker.Model.Last.Leases.Values.Where(l => l.Ttl < 10);

    private sealed class Client(int index, IEnumerable<Step> steps, ulong session)
    {
        public int Index => index;

        public Queue<Step> Steps { get; } = new(steps);

        /// <summary>Gets the client's own session ID, or 0 if it uses the nodes' sessions.</summary>
        public ulong Session => session;

        public bool Opened { get; set; }

        /// <summary>Gets or sets the last request number in the client's own session.</summary>
        public long Number { get; set; }

        public ReadOnlyMemory<byte> Bytes { get; set; }

        public Call? Call { get; set; }

        public int Home { get; set; }

        public long Turn { get; set; }
    }
}

/// <summary>A client's request reaches a node.</summary>
internal sealed record RequestInput(Call Call) : FacadeInput;
