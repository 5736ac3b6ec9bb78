using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Rules.Requests;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// A message from another part of a node to its facade. It arrives in order, and is lost only with the process.
/// </summary>
internal abstract record FacadeInput : Message;

/// <summary>Carries the news of another role.</summary>
internal sealed record NewsInput(object News) : FacadeInput
{
    public override string ToString() =>
        News switch
        {
            AppliedBatch m => $"Applied #{m.View.AppliedSlot}",
            StateInstalled m => $"Installed #{m.View.AppliedSlot}",
            _ => $"{News}",
        };
}

/// <summary>
/// The facade of one process. It drives the product's <see cref="FacadeRules"/> as the facade actor does, and
/// remembers which client waits for which request.
/// </summary>
internal sealed class Facade
{
    private readonly FacadeRules _rules;
    private readonly Action<ReadOnlyMemory<byte>, Call?> _ask;

    /// <param name="node">The node that hosts the facade.</param>
    /// <param name="replica">The node's state.</param>
    /// <param name="newClientId">Generates the IDs of client sessions.</param>
    /// <param name="ask">Called before each command is sent, with the request that it belongs to.</param>
    public Facade(
        SimMember node,
        KvMemberState replica,
        Func<ulong> newClientId,
        Action<ReadOnlyMemory<byte>, Call?> ask
    )
    {
        Node = node;
        Roles = replica;
        Incarnation = node.Incarnation;
        _ask = ask;
        node.Rules.AddStore(replica.Machine, newClientId);
        Checksums = node.Rules.Checksums;
        _rules = node.Rules.Facade;
    }

    public SimMember Node { get; }

    public KvMemberState Roles { get; }

    public int Incarnation { get; }

    /// <summary>Requests that wait for their answers, oldest first.</summary>
    public List<Call> Calls { get; } = [];

    public MemberId? Leader => _rules.Leader;

    /// <summary>Checksums of this node's state and of the others' states.</summary>
    public ChecksumRules Checksums { get; }

    /// <summary>Gets or sets whether this process reports a history that the others don't have.</summary>
    public bool HasDiverged { get; set; }

    public void Write(Call call, TimeSpan now)
    {
        call.Write = new PendingWrite(call.Command!);
        Calls.Add(call);
        _rules.Write(call.Write, now);
    }

    public void Read(Call call, TimeSpan now)
    {
        call.Read = new PendingRead();
        Calls.Add(call);
        _rules.Read(call.Read, now);
    }

    public void Step(object input, TimeSpan now) => _rules.Step(input is NewsInput m ? m.News : input, now);

    /// <summary>Returns the messages to send, after reporting each command to the callback.</summary>
    public IReadOnlyList<Outgoing> Flush(TimeSpan now)
    {
        var outbox = _rules.Flush(now).ToArray();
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
