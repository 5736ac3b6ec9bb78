using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Rules.Requests;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// A message from another part of a node to its facade. It arrives in order, and is lost only with the process.
/// </summary>
internal abstract record FacadeInput : Message;

/// <summary>The state machine has applied a slot.</summary>
internal sealed record AppliedInput(KvView View, IReadOnlyList<AppliedCommand> Commands) : FacadeInput
{
    public override string ToString() => $"Applied #{View.AppliedSlot}";
}

/// <summary>The state machine has installed a snapshot.</summary>
internal sealed record InstalledInput(KvView View) : FacadeInput
{
    public override string ToString() => $"Installed #{View.AppliedSlot}";
}

/// <summary>The leader that this node knows, or null.</summary>
internal sealed record LeaderInput(MemberId? Leader) : FacadeInput;

/// <summary>
/// The facade of one process. It drives the product's <see cref="RequestTracker"/> as the facade actor does, and
/// remembers which client waits for which request.
/// </summary>
internal sealed class Facade
{
    private readonly RequestTracker _tracker;
    private readonly Action<ReadOnlyMemory<byte>, Call?> _ask;
    private MemberId? _leader;

    /// <param name="node">The node that hosts the facade.</param>
    /// <param name="replica">The node's state.</param>
    /// <param name="requestTimeout">The request timeout.</param>
    /// <param name="newClientId">Generates the IDs of client sessions.</param>
    /// <param name="ask">Called before each command is sent, with the request that it belongs to.</param>
    public Facade(
        SimMember node,
        KvMemberState replica,
        TimeSpan requestTimeout,
        Func<ulong> newClientId,
        Action<ReadOnlyMemory<byte>, Call?> ask
    )
    {
        Node = node;
        Roles = replica;
        Incarnation = node.Incarnation;
        _ask = ask;
        Checksums = new ChecksumLedger(node.Id, TimeSpan.FromMicroseconds(Plan.Heartbeat));
        _tracker = new RequestTracker(
            replica.Machine.View,
            requestTimeout,
            TimeSpan.FromMicroseconds(Plan.ElectionTimeout),
            newClientId
        )
        {
            Self = node.Id,
        };
    }

    public SimMember Node { get; }

    public KvMemberState Roles { get; }

    public int Incarnation { get; }

    /// <summary>Requests that wait for their answers, oldest first.</summary>
    public List<Call> Calls { get; } = [];

    /// <summary>Returns whether the leader has changed since the last call.</summary>
    public bool TryUpdateLeader(MemberId? leader)
    {
        if (_leader == leader)
        {
            return false;
        }

        _leader = leader;
        return true;
    }

    public MemberId? Leader => _leader;

    /// <summary>Decides when this node advances log time.</summary>
    public LogTimeTrigger Pace { get; } = new();

    /// <summary>Gets or sets the elapsed time at which the node applied its last slot.</summary>
    public TimeSpan AppliedAt { get; set; }

    /// <summary>Checksums of this node's state and of the others' states.</summary>
    public ChecksumLedger Checksums { get; }

    /// <summary>Gets or sets whether this process reports a history that the others don't have.</summary>
    public bool HasDiverged { get; set; }

    public void Write(Call call, TimeSpan now)
    {
        call.Write = new PendingWrite(call.Command!);
        Calls.Add(call);
        _tracker.Write(call.Write, now);
    }

    public void Read(Call call, TimeSpan now)
    {
        call.Read = new PendingRead();
        Calls.Add(call);
        _tracker.Read(call.Read, now);
    }

    public void Step(Message message, TimeSpan now)
    {
        switch (message)
        {
            case AppliedInput m:
                _tracker.OnApplied(m.View, m.Commands, now);
                break;
            case InstalledInput m:
                _tracker.OnInstalled(m.View, now);
                break;
            case LeaderInput m:
                _tracker.OnLeaderChanged(m.Leader, now);
                break;
            default:
                _tracker.Step(message, now);
                break;
        }
    }

    public void Tick(TimeSpan now) => _tracker.Tick(now);

    /// <summary>Returns the messages to send, after reporting each command to the callback.</summary>
    public IReadOnlyList<Outgoing> Flush(TimeSpan now)
    {
        _tracker.Flush(now);
        if (_tracker.Outbox.Count == 0)
        {
            return [];
        }

        var outbox = _tracker.Outbox.ToArray();
        _tracker.Outbox.Clear();
        foreach (var message in outbox)
        {
            if (message.Message is not Propose propose)
            {
                continue;
            }

            foreach (var command in propose.Commands)
            {
                _ask(command, Calls.Find(c => c.Write is { } write && write.Encoded.Equals(command)));
            }
        }

        return outbox;
    }
}

/// <summary>One request of a client.</summary>
internal sealed class Call(Step step, int client)
{
    public Step Step => step;

    public int Client => client;

    /// <summary>Gets the calling user.</summary>
    public Caller? Caller { get; init; }

    /// <summary>Gets the command, or null for a read.</summary>
    public KvCommand? Command { get; init; }

    /// <summary>Gets the read, or null for a command.</summary>
    public KvOp? ReadOperation { get; init; }

    /// <summary>Gets the highest slot whose effect any client had seen when the request began.</summary>
    public long FloorSlot { get; init; }

    /// <summary>Gets the highest revision that any client had seen when the request began.</summary>
    public long FloorRevision { get; init; }

    public PendingWrite? Write { get; set; }

    public PendingRead? Read { get; set; }

    /// <summary>Gets whether the request has an answer or has failed.</summary>
    public bool IsAnswered => Write?.Completion.Task.IsCompleted ?? Read!.Completion.Task.IsCompleted;

    /// <summary>Gets the failure, or null when there is none.</summary>
    public KvException? Failure =>
        (KvException?)(Write?.Completion.Task.Exception ?? Read?.Completion.Task.Exception)?.InnerException;

    /// <summary>Gets or sets whether the client was notified that the request will never be applied.</summary>
    public bool Denied { get; set; }

    /// <summary>Gets or sets the slot in which the request took effect; 0 before that.</summary>
    public long Slot { get; set; }

    /// <summary>Gets or sets the model's answer.</summary>
    public string? Expected { get; set; }

    public override string ToString() => $"client {client} step {step.Id} {step.Kind}";
}
