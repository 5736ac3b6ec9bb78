using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Tests;

/// <summary>What many commands may cost together.</summary>
public class BatchBudgetTests
{
    private const int MiB = 1 << 20;
    private static readonly PutOp SmallPut = new(Bytes.Of("small"), default);
    private static readonly WriteCommand LargePut = new(new PutOp(Bytes.Of("large"), new byte[5 * MiB]));
    private readonly StateMachineHarness _machine = new();

    [Fact]
    public void Small_commands_that_copy_large_records_write_one_share_per_batch()
    {
        var setAcl = CreateLargeZnode();
        var before = _machine.View.Held.Bytes;

        var applied = _machine.RunBatch([.. Enumerable.Repeat(setAcl, 100)]);

        Assert.Equal(Enumerable.Range(0, 100).Select(i => i >= 4), applied.Select(command => command.IsDeferred));
        Assert.InRange(_machine.View.Held.Bytes - before, 4 * MiB, 5 * MiB);
    }

    [Fact]
    public void A_sequence_stops_at_the_end_of_its_callers_share()
    {
        var setAcl = CreateLargeZnode();

        var applied = _machine.RunBatch([setAcl, new SequenceCommand([.. Enumerable.Repeat(setAcl, 100)])]);

        Assert.Equal(3, Assert.IsType<SequenceResult>(applied[1].Result).Results.Length);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void Scans_spend_the_share_even_if_they_return_and_write_nothing()
    {
        _machine.Run(new ConsulRootCommand(""));
        var puts = Enumerable.Range(0, 30_000).Select(i => new PutOp(Bytes.Of($"k{i}"), default));
        _machine.Run(new WriteCommand(new TxnOp([], [.. puts], [])));
        var filtered = new RangeOp(Bytes.AllKeys) { MaxModRevision = 1 };
        var comparison = new Comparison(Bytes.AllKeys, CompareTarget.Version, CompareResult.Equal, 1, default);
        KvCommand[] scans =
        [
            new WriteCommand(new TxnOp([], [filtered], [])),
            new WriteCommand(new TxnOp([comparison], [], [])),
            new ConsulTxnCommand([new(ConsulVerb.GetTree, Bytes.Of("k")), new(ConsulVerb.Get, Bytes.Of("missing"))]),
        ];

        Assert.All(scans, scan =>
        {
            var before = _machine.View.Work;
            var ran = _machine.RunBatch([.. Enumerable.Repeat(scan, 40)]).Count(command => !command.IsDeferred);
            Assert.InRange(ran, 1, 9);
            Assert.InRange(_machine.View.Work - before, Costs.UnitsPerShare, 2 * Costs.UnitsPerShare);
        });
    }

    [Fact]
    public void The_largest_request_runs_and_delays_only_its_own_caller()
    {
        var largest = new WriteCommand(new PutOp(Bytes.Of("k"), new byte[CommandCodec.MaxRequestBytes]));
        var small = new WriteCommand(SmallPut);

        var applied = _machine.RunBatch([small, largest, small, small with { Caller = Caller.Member }]);

        Assert.Equal([false, false, true, false], applied.Select(command => command.IsDeferred));
        Assert.IsType<WriteResult>(applied[1].Result);
    }

    [Fact]
    public void Many_callers_together_get_a_fixed_number_of_shares()
    {
        var applied = _machine.RunBatch([
            .. Enumerable.Range(0, 8).Select(i => LargePut with { Caller = new Caller($"user{i}", 0) }),
        ]);

        Assert.Equal(Costs.SharesPerBatch, applied.Count(command => !command.IsDeferred));
    }

    [Fact]
    public void A_deferred_command_is_applied_once_when_it_is_sent_again()
    {
        var small = Encode(2, new WriteCommand(SmallPut));
        Assert.True(_machine.Apply(Encode(1, LargePut), small)[1].IsDeferred);
        Assert.Empty(_machine.Get("small").Kvs);

        var applied = _machine.Apply(small, Encode(3, LargePut), small);

        Assert.Equal(applied[0] with { Repeat = true, Time = null }, applied[2]);
        Assert.Equal(1, Assert.Single(_machine.Get("small").Kvs).Version);
    }

    [Fact]
    public void A_session_remembers_a_bounded_amount_of_large_results()
    {
        _machine.Put("k", new string('v', MiB));
        var read = new WriteCommand(new TxnOp([], [SmallPut, new RangeOp(KeyRange.SingleKey(Bytes.Of("k")))], []));
        for (var number = 2; number < 40; number++)
        {
            Assert.IsType<WriteResult>(_machine.Apply(Encode(number, read))[0].Result);
        }

        var snapshot = Bytes.Snapshot(_machine.View);
        Assert.InRange(snapshot.Length, 0, MiB + Costs.MaxLargeResultBytes);

        var restored = _machine.On(Bytes.Restore(snapshot));
        Assert.All([_machine, restored], machine =>
        {
            var repeat = machine.Apply(Encode(39, read))[0];
            Assert.True(repeat.Repeat);
            Assert.Equal(KvErrorCode.RequestForgotten, Assert.IsType<RefusedResult>(repeat.Result).Code);

            machine.Apply(Encode(40, read, acknowledgedBelow: 3), Encode(41, read));
            Assert.IsType<WriteResult>(machine.View.FindCachedResult(StateMachineHarness.Client, 40));
            Assert.IsType<RefusedResult>(machine.View.FindCachedResult(StateMachineHarness.Client, 41));
        });
        Assert.Equal(Bytes.Digest(_machine.View), Bytes.Digest(restored.View));
    }

    [Fact]
    public void A_remembered_result_is_charged_for_its_objects()
    {
        _machine.Run(ExtremeCommandTests.RegisterNode);
        var checks = Enumerable.Repeat(CatalogCheck.NodeAlive, 30_000);
        var create = new SessionCreateCommand(new(0, "", "a", default, false, "", default, [.. checks], []));

        var results = Enumerable
            .Range(2, 8)
            .Select(number =>
            {
                Assert.IsType<SessionResult>(_machine.Apply(Encode(number, create))[0].Result);
                return _machine.View.FindCachedResult(StateMachineHarness.Client, number);
            });

        Assert.Equal(3, results.Count(result => result is SessionResult));
    }

    [Fact]
    public void A_read_only_Consul_transaction_has_a_budget()
    {
        _machine.Run(new ConsulRootCommand(""));
        _machine.Run(LargePut);
        var trees = new CatalogTxnCommand([.. Enumerable.Repeat(new ConsulKvOp(ConsulVerb.GetTree, default), 128)]);

        var error = Assert.Throws<KvException>(() => trees.Evaluate(_machine.View, caller: null));

        Assert.Equal(KvErrorCode.TooCostly, error.Code);
    }

    private static byte[] Encode(long number, KvCommand command, long acknowledgedBelow = 0) =>
        CommandCodec.Encode(StateMachineHarness.Client, number, acknowledgedBelow, command).ToArray();

    /// <summary>Returns a command that sets the ACL of the new znode.</summary>
    private ZnodeWriteCommand CreateLargeZnode()
    {
        var connected = (ZnodeConnectResult)_machine.Run(new ZnodeConnectCommand(0, new byte[32], 10_000));
        var create = new ZnodeCreate("/z", new byte[MiB], ZnodeAcl.Open, CreateMode.Persistent);
        var command = new ZnodeWriteCommand(connected.Session, [], [create]);
        Assert.Equal(ZnodeError.None, Assert.IsType<ZnodeWriteResult>(_machine.Run(command)).Error);
        return command with { Ops = [new ZnodeSetAcl("/z", ZnodeAcl.Open)] };
    }
}
