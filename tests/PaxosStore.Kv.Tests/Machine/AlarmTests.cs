using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Tests;

public class AlarmTests
{
    private static readonly PutOp Put = new(Bytes.Of("k"), Bytes.Of("v"));
    private static readonly DeleteRangeOp Delete = new(KeyRange.SingleKey(Bytes.Of("a")));

    private static AlarmInfo[] Run(StateMachineHarness machine, bool raise, ulong member, AlarmKind kind) =>
        [.. ((AlarmResult)machine.Run(new AlarmCommand(raise, member, kind))).Changed];

    private static KvErrorCode ErrorOf(StateMachineHarness machine, KvCommand command) =>
        machine.Run(command) is RefusedResult refused ? refused.Code : KvErrorCode.None;

    [Fact]
    public void Alarms_are_raised_once_and_disarmed_by_member_or_for_all()
    {
        var machine = new StateMachineHarness();
        Assert.Empty(machine.View.Alarms);
        Assert.Equal([new AlarmInfo(2, AlarmKind.NoSpace)], Run(machine, true, 2, AlarmKind.NoSpace));
        Assert.Equal([new AlarmInfo(2, AlarmKind.NoSpace)], Run(machine, true, 2, AlarmKind.NoSpace));
        Run(machine, true, 1, AlarmKind.NoSpace);
        Run(machine, true, 1, AlarmKind.Corrupt);
        Run(machine, true, 0, AlarmKind.NoSpace);
        Assert.Equal(
            [
                new(0, AlarmKind.NoSpace),
                new(1, AlarmKind.NoSpace),
                new(1, AlarmKind.Corrupt),
                new AlarmInfo(2, AlarmKind.NoSpace),
            ],
            machine.View.Alarms
        );

        Assert.Empty(Run(machine, false, 3, AlarmKind.NoSpace));
        Assert.Empty(Run(machine, false, 0, AlarmKind.None));
        Assert.Empty(Run(machine, true, 0, AlarmKind.None));
        Assert.Equal([new AlarmInfo(2, AlarmKind.NoSpace)], Run(machine, false, 2, AlarmKind.NoSpace));
        Assert.Equal(
            [new(0, AlarmKind.NoSpace), new AlarmInfo(1, AlarmKind.NoSpace)],
            Run(machine, false, 0, AlarmKind.NoSpace)
        );
        Assert.Equal([new AlarmInfo(1, AlarmKind.Corrupt)], machine.View.Alarms);
        Assert.Equal(1, machine.View.Revision);
    }

    /// <summary>The behavior matches etcd 3.4, except that etcd allows a put inside a nested transaction.</summary>
    [Fact]
    public void The_NoSpace_alarm_rejects_only_commands_that_add_data()
    {
        var machine = new StateMachineHarness();
        machine.Run(new LeaseGrantCommand(5, 60));
        machine.Put("a", "1");
        machine.Put("b", "1", lease: 5);
        Run(machine, true, 1, AlarmKind.NoSpace);
        TxnOp nested = new([], [new TxnOp([], [], [Put])], []);
        KvCommand[] refused =
        [
            new WriteCommand(Put),
            new LeaseGrantCommand(6, 60),
            new WriteCommand(new TxnOp([], [Delete, Put], [])),
            new WriteCommand(new TxnOp([], [Delete], [Put])),
            new WriteCommand(nested),
            new WriteCommand(Put with { Lease = 99 }),
        ];
        foreach (var command in refused)
        {
            Assert.Equal(KvErrorCode.NoSpace, ErrorOf(machine, command));
        }

        Assert.Equal(3, machine.View.Revision);
        KvCommand[] allowed =
        [
            new WriteCommand(Delete),
            new WriteCommand(new TxnOp([], [Delete], [new RangeOp(Bytes.AllKeys)])),
            new CompactCommand(3),
            new LeaseKeepAliveCommand([5]),
            new LeaseRevokeCommand(5),
            new PublishMemberCommand(1, "n", []),
        ];
        foreach (var command in allowed)
        {
            Assert.Equal(KvErrorCode.None, ErrorOf(machine, command));
        }

        Assert.Equal(0, machine.All().Count);

        Run(machine, false, 1, AlarmKind.NoSpace);
        foreach (var command in refused[..^1])
        {
            Assert.Equal(KvErrorCode.None, ErrorOf(machine, command));
        }
    }

    [Fact]
    public void The_Corrupt_alarm_rejects_writes_and_suspends_lease_expiry()
    {
        var machine = new StateMachineHarness();
        machine.Run(new LeaseGrantCommand(5, 10));
        machine.Run(new LeaseGrantCommand(6, 10));
        machine.Put("a", "1", lease: 5);
        machine.Put("b", "1", lease: 6);
        Run(machine, true, 1, AlarmKind.NoSpace);
        Run(machine, true, 1, AlarmKind.Corrupt);
        KvCommand[] refused =
        [
            new WriteCommand(Put),
            new WriteCommand(Delete),
            new WriteCommand(new TxnOp([], [], [])),
            new WriteCommand(new RangeOp(Bytes.AllKeys)),
            new CompactCommand(2),
            new LeaseGrantCommand(7, 10),
            new LeaseRevokeCommand(5),
        ];
        foreach (var command in refused)
        {
            Assert.Equal(KvErrorCode.Corrupt, ErrorOf(machine, command));
        }

        Assert.IsType<DoneResult>(machine.Run(new PublishMemberCommand(1, "n", [])));

        // As in etcd, keep-alives still work and lease expiry is suspended.
        machine.Tick(8);
        Assert.Equal(10, Assert.Single(((LeaseKeepAliveResult)machine.Run(new LeaseKeepAliveCommand([6]))).TtlSeconds));
        machine.Tick(4);
        Assert.Equal(
            (3L, 2L, (TimeSpan?)null),
            (machine.View.Revision, machine.All().Count, machine.View.NextLeaseDeadline)
        );
        Run(machine, false, 1, AlarmKind.Corrupt);
        Assert.Equal(TimeSpan.FromSeconds(10), machine.View.NextLeaseDeadline);
        machine.Tick(0);
        Assert.Equal("b", Bytes.Text(Assert.Single(machine.All().Kvs).Key));
    }

    [Fact]
    public void A_member_replaces_what_it_has_published()
    {
        var machine = new StateMachineHarness();
        machine.Run(new PublishMemberCommand(1, "n", ["u"]));
        Assert.Equal(new MemberAttributes("n", ["u"]), machine.View.Members[1]);
        machine.Run(new PublishMemberCommand(1, "n2", []));
        Assert.Equal(new MemberAttributes("n2", []), machine.View.Members[1]);
    }
}
