using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Simulator.FullSystem;

namespace PaxosStore.Simulator.Tests;

/// <summary>Applies the same log to a checker and a real store. Tests can make the store deviate.</summary>
internal sealed class ModelBench
{
    private const ulong Client = 7;

    private readonly KvStateMachine _machine = KvMemberState.CreateMachine();
    private long _number;
    private TimeSpan _time;

    public ModelBench() => Apply(new OpenClientSessionCommand());

    public HistoryChecker Checker { get; } = new();

    public KvView View => _machine.View;

    public static KeyRange Prefix(string packet) =>
        new(ReplyText.Bytes(packet), ReplyText.Bytes(((char)(packet[0] + 1)).ToString()));

    public static PutOp PutOp(string key, string value) => new(ReplyText.Bytes(key), ReplyText.Bytes(value));

    public static WriteCommand Put(string key, string value) => new(PutOp(key, value));

    public static Call Write(KvCommand command, long floorSlot = 0, long floorRevision = 0) =>
        new(default, 1)
        {
            Command = command,
            Caller = command.Caller,
            FloorSlot = floorSlot,
            FloorRevision = floorRevision,
        };

    public static Call Read(KvOp question, Caller? caller = null, long floorSlot = 0, long floorRevision = 0) =>
        new(default, 1)
        {
            ReadOperation = question,
            Caller = caller,
            FloorSlot = floorSlot,
            FloorRevision = floorRevision,
        };

    public void Pass(TimeSpan time) => _time += time;

    public KvResult Apply(KvCommand command) => Apply(Write(command));

    /// <summary>Applies a command in the next slot. <paramref name="change"/> can alter the store's result.</summary>
    public KvResult Apply(Call call, Func<AppliedCommand, AppliedCommand>? change = null)
    {
        var bytes = CommandCodec.Encode(Client, ++_number, _number, call.Command!);
        Checker.Ask(bytes, new Asked(Client, _number, _number, call.Command!, call));
        return Again(bytes, bytes, change);
    }

    /// <summary>Logs one command in the next slot, but applies a different command to the store.</summary>
    public KvResult Again(
        ReadOnlyMemory<byte> logged,
        ReadOnlyMemory<byte> applied,
        Func<AppliedCommand, AppliedCommand>? change = null
    )
    {
        var slot = _machine.View.AppliedSlot + 1;
        var value = new Value(new Ballot(1, default), _time, 0, [logged]);
        var results = _machine.Apply(new LogBatch(slot, 1, _time, 0, [applied]));
        Checker.OnApplied(
            0,
            new ChosenValue(new Slot(slot), value, null, _time, default),
            _machine.View,
            [.. results.Select(r => change?.Invoke(r) ?? r)]
        );
        return results[0].Result;
    }

    /// <summary>Applies several commands in one slot.</summary>
    public KvResult[] Together(params Call[] calls)
    {
        ReadOnlyMemory<byte>[] commands = [.. calls.Select(c => (ReadOnlyMemory<byte>)Encode(c.Command!, c))];
        var slot = _machine.View.AppliedSlot + 1;
        var results = _machine.Apply(new LogBatch(slot, 1, _time, 0, commands));
        Checker.OnApplied(
            0,
            new ChosenValue(
                new Slot(slot),
                new Value(new Ballot(1, default), _time, 0, [.. commands]),
                null,
                _time,
                default
            ),
            _machine.View,
            results
        );
        return [.. results.Select(r => r.Result)];
    }

    /// <summary>Applies an empty slot.</summary>
    public void Nothing(TimeSpan storesTime)
    {
        var slot = _machine.View.AppliedSlot + 1;
        var results = _machine.Apply(new LogBatch(slot, 1, storesTime, 0, []));
        Checker.OnApplied(
            0,
            new ChosenValue(new Slot(slot), new Value(new Ballot(1, default), _time, 0, []), null, _time, default),
            _machine.View,
            results
        );
    }

    public byte[] Encode(KvCommand command, Call call)
    {
        var bytes = CommandCodec.Encode(Client, ++_number, _number, command);
        Checker.Ask(bytes, new Asked(Client, _number, _number, call.Command!, call));
        return bytes;
    }
}
