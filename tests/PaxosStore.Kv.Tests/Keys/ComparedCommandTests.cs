using PaxosStore.Kv.Consul;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;

namespace PaxosStore.Kv.Tests;

/// <summary>The client's member reads the old values that a command needs, and applying the log reads none.</summary>
public sealed class ComparedCommandTests
{
    private const int Length = 300;

    private static readonly KeyRange KeyA = KeyRange.SingleKey(Bytes.Of("a"));

    private static readonly Dictionary<string, KvCommand> Commands = new()
    {
        ["equal"] = new WriteCommand(If(KeyA, CompareResult.Equal, 'a')),
        ["range"] = new WriteCommand(If(Bytes.AllKeys, CompareResult.Less, 'z')),
        ["nested"] = new WriteCommand(new TxnOp([], [If(Bytes.AllKeys, CompareResult.Greater, 'a')], [])),
        ["numbered"] = new NumberedWriteCommand(1, 1, 1, If(KeyA, CompareResult.NotEqual, 'a')),
        ["sequence"] = new SequenceCommand([new WriteCommand(If(KeyA, CompareResult.Greater, 'b'))]),
        ["consul"] = new ConsulTxnCommand([new ConsulKvOp(ConsulVerb.Set, Bytes.Of("a"), Value('a'))]),
        ["catalog"] = new CatalogTxnCommand([new ConsulKvOp(ConsulVerb.Set, Bytes.Of("b"), Value('b'))]),
        ["revert"] = new RevertCommand(KeySpace.User, [new RevertStep(Bytes.Of("a"), 3, new EntryContent(Value('a')))]),
    };

    private readonly StateMachineHarness _machine = Create();
    private readonly StateMachineHarness _control = Create();

    public static TheoryData<string> CommandNames => [.. Commands.Keys];

    [Theory]
    [MemberData(nameof(CommandNames))]
    public void A_compared_command_reads_no_value_and_has_the_result_of_the_command_alone(string name)
    {
        var compared = Compare(Commands[name]);

        Assert.Equal(0, CountReads(_machine, compared, out var result));
        Assert.NotEqual(0, CountReads(_control, Commands[name], out var expected));
        Assert.Equal(Bytes.Hex(expected), Bytes.Hex(result));
    }

    [Fact]
    public void Only_the_values_that_were_written_after_the_comparison_are_read()
    {
        var compared = Compare(Commands["range"]);
        Put(_machine, "b", 'z');
        _machine.Run(new WriteCommand(new PutOp(Bytes.Of("a"), default) { IgnoreValue = true }));

        Assert.Equal(1, CountReads(_machine, compared, out var result));
        Assert.False(((TxnResult)((WriteResult)result).Op).Succeeded);
    }

    [Fact]
    public void Writes_and_compactions_between_the_comparison_and_the_log_change_no_result()
    {
        var random = new Random(86);
        for (var round = 0; round < 500; round++)
        {
            var range = random.Next(2) == 0 ? Bytes.Range(NextKey(), "d") : KeyRange.SingleKey(Bytes.Of(NextKey()));
            var command = new WriteCommand(If(range, (CompareResult)random.Next(4), NextKey()[0]));
            var compared = Compare(command);
            for (var writes = random.Next(4); writes > 0; writes--)
            {
                KvCommand write = random.Next(8) switch
                {
                    0 => new CompactCommand(_machine.View.Revision),
                    1 or 2 => new WriteCommand(new DeleteRangeOp(KeyRange.SingleKey(Bytes.Of(NextKey())))),
                    3 => new WriteCommand(new PutOp(Bytes.Of(NextKey()), Bytes.Of(NextKey()))),
                    _ => new WriteCommand(new PutOp(Bytes.Of(NextKey()), Value(NextKey()[0]))),
                };
                _machine.Run(write);
                _control.Run(write);
            }

            Assert.Equal(Bytes.Hex(_control.Run(command)), Bytes.Hex(_machine.Run(compared)));
        }

        string NextKey() => $"{(char)('a' + random.Next(3))}";
    }

    [Fact]
    public void A_compaction_between_the_comparison_and_the_log_makes_no_member_read_a_value()
    {
        var compared = Compare(new WriteCommand(If(Bytes.AllKeys, CompareResult.Greater, 'a')));
        _machine.Run(new WriteCommand(new DeleteRangeOp(KeyA)));
        _machine.Run(new CompactCommand(_machine.View.Revision));

        Assert.Equal(0, CountReads(_machine, compared, out var result));
        Assert.True(((TxnResult)((WriteResult)result).Op).Succeeded);
    }

    [Fact]
    public void A_sort_by_too_many_values_is_refused_before_its_transaction_writes()
    {
        _machine.Put("a", new string('a', 1 << 20));
        var sort = new RangeOp(KeyA) { Target = SortTarget.Value, KeysOnly = true };
        var txn = new TxnOp([], [new PutOp(Bytes.Of("x"), default), .. Enumerable.Repeat(sort, 33)], []);
        var revision = _machine.View.Revision;

        var result = _machine.Run(new WriteCommand(txn.RemoveValueSorts()));

        Assert.Equal(KvErrorCode.TooCostly, Assert.IsType<RefusedResult>(result).Code);
        Assert.Equal(revision, _machine.View.Revision);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_limit_for_compared_values_covers_all_branches_of_a_write_and_of_a_read(bool writes)
    {
        _machine.Put("a", new string('a', 1 << 20));
        var branch = If(KeyA, CompareResult.Less, 'b');
        branch = writes ? branch : branch with { Success = [] };
        var command = new WriteCommand(new TxnOp([], [], [.. Enumerable.Repeat(branch, 33)]));

        var error = Assert.Throws<KvException>(() => ComparisonPlan.Create(_machine.View, command));

        Assert.Equal(KvErrorCode.TooCostly, error.Code);
    }

    [Fact]
    public void The_outcomes_of_another_history_are_ignored()
    {
        var compared = (ComparedCommand)Compare(Commands["range"]);

        Assert.Equal(3, CountReads(_machine, compared with { HistoryId = compared.HistoryId + 1 }, out _));
    }

    [Fact]
    public void A_result_for_a_retry_refers_to_its_values_and_keeps_them_readable_and_repairable()
    {
        var delete = new NumberedWriteCommand(1, 1, 1, new DeleteRangeOp(Bytes.AllKeys) { PreviousKvs = true });

        Assert.Equal(0, CountReads(_machine, delete, out var first));

        _machine.Run(new CompactCommand(first.Revision));
        _machine.Put("other", "acknowledges the results in the member's session");
        using var pin = _machine.State.PinView();
        Assert.Equal(3, StoredValues.Of(pin.View).Distinct().Count());
        var peer = _machine.On(Bytes.Restore(Bytes.Snapshot(pin.View)));
        var names = ValueName.FindAll(pin.View, _ => true).Where(found => found.Name.Owner == ValueOwner.RetryResult);
        Assert.Equal("abc", string.Concat(names.Select(found => (char)found.Name.Read(peer.View).Span[0])));
        Assert.Equal(Bytes.Hex(first), Bytes.Hex(peer.Run(delete)));
    }

    [Theory]
    [InlineData(SortOrder.None, 0, false)]
    [InlineData(SortOrder.Ascend, 2, true)]
    [InlineData(SortOrder.Descend, 3, false)]
    [InlineData(SortOrder.Descend, 5, true)]
    public void A_sort_by_value_after_the_log_has_the_result_of_one_in_the_log(
        SortOrder order,
        int limit,
        bool keysOnly
    )
    {
        var sort = new RangeOp(Bytes.AllKeys)
        {
            Target = SortTarget.Value,
            Order = order,
            Limit = limit,
            KeysOnly = keysOnly,
        };
        var nested = new TxnOp([], [sort with { MinModRevision = 3 }, sort with { CountOnly = true }], []);
        var txn = new TxnOp(
            [],
            [new PutOp(Bytes.Of("0"), Value('c')), sort, new PutOp(Bytes.Of("d"), default), nested],
            []
        );

        Assert.Equal(0, CountReads(_machine, new WriteCommand(txn.RemoveValueSorts()), out var result));

        var expected = (WriteResult)_control.Run(new WriteCommand(txn));
        Assert.Equal(Bytes.Hex(expected.Op), Bytes.Hex(txn.FinishValueSorts(((WriteResult)result).Op)));
    }

    private static StateMachineHarness Create()
    {
        var machine = StateMachineHarness.WithSharedKeys();
        machine.Run(new RegisterClientCommand(1));
        Assert.All("abc", letter => Put(machine, $"{letter}", letter));
        return machine;
    }

    private static ReadOnlyMemory<byte> Value(char letter) => Bytes.Of(new string(letter, Length));

    private static void Put(StateMachineHarness machine, string key, char letter) =>
        machine.Put(key, new string(letter, Length));

    private static TxnOp If(KeyRange range, CompareResult relation, char letter) =>
        new(
            [new Comparison(range, CompareTarget.Value, relation, 0, Value(letter))],
            [new PutOp(Bytes.Of("x"), default)],
            []
        );

    private static long CountReads(StateMachineHarness machine, KvCommand command, out KvResult result)
    {
        var files = (MemoryValues)machine.State.Files!;
        var before = files.ReadBytes;
        result = machine.Run(command);
        return (files.ReadBytes - before) / Length;
    }

    private KvCommand Compare(KvCommand command)
    {
        if (ComparisonPlan.Create(_machine.View, command) is not { } plan)
        {
            return command;
        }

        while (!plan.IsDone)
        {
            var next = plan.SelectNext(maxBytes: 2 * Length, new NoLimit());
            plan.Compare(next.Select(value => value.Load(BlockingValues.Instance)));
        }

        return plan.AttachTo(command);
    }

    private sealed class NoLimit : IReadBudget
    {
        public void Charge(long allocatedBytes, long scannedBytes) { }
    }
}
