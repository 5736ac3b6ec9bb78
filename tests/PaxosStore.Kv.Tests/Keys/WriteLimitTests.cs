using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;
using Texts = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace PaxosStore.Kv.Tests;

/// <summary>The state machine counts what a command stores, and rolls back one that stores too much.</summary>
public sealed class WriteLimitTests
{
    private const int MiB = 1 << 20;

    // The quota of a member with 512 MB.
    private const long QuotaBytes = 80 * MiB;

    private static readonly CatalogNode Node = new("n", "", "10.0.0.1", Texts.Empty, Texts.Empty, false);

    private readonly StateMachineHarness _machine = StateMachineHarness.WithSharedKeys();

    [Fact]
    public void A_multi_that_copies_a_long_ACL_is_refused_before_it_takes_the_memory()
    {
        _machine.Configure(QuotaBytes, Retention.Default);
        ImmutableArray<AclId> ids = [new("digest", new string('\u4E00', 2_600) + ":x")];
        ImmutableArray<AclEntry> own = [new(ZnodeRights.All, new AclId("auth", ""))];
        var creates = Enumerable.Repeat(new ZnodeCreate("/", null, own, CreateMode.Sequential), 9_000);
        var multi = new ZnodeWriteCommand(Connect(), ids, [.. creates]);
        var allocated = GC.GetAllocatedBytesForCurrentThread();

        Assert.Null(multi.TryEvaluate(_machine.View));
        AssertRefusedWithoutEffect(multi, KvErrorCode.TooCostly);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocated, 0, QuotaBytes / 3);
        Assert.Empty(_machine.View.Alarms);
    }

    [Fact]
    public void The_limit_of_an_ACL_counts_bytes_and_not_characters()
    {
        ImmutableArray<AclEntry> acl = [new(ZnodeRights.All, new AclId("digest", new string('\u4E00', 5_900) + ":x"))];

        var result = _machine.Run(new ZnodeWriteCommand(Connect(), [], [new ZnodeCreate("/a", null, acl, default)]));

        Assert.Equal(ZnodeError.InvalidAcl, Assert.IsType<ZnodeWriteResult>(result).Error);
    }

    [Fact]
    public void A_multi_that_rewrites_a_large_znode_is_rolled_back()
    {
        _machine.Configure(QuotaBytes, Retention.Default);
        var create = new ZnodeWriteCommand(Connect(), [], [new ZnodeCreate("/a", new byte[MiB], ZnodeAcl.Open, 0)]);
        _machine.Run(create);
        ZnodeOp[] ops =
        [
            new ZnodeCreate("/ttl", null, ZnodeAcl.Open, CreateMode.Ttl, TtlMs: 1_000),
            new ZnodeCreate("/ephemeral", null, ZnodeAcl.Open, CreateMode.Ephemeral),
            .. Enumerable.Repeat(new ZnodeSetAcl("/a", ZnodeAcl.Open), 1_000),
        ];

        AssertRefusedWithoutEffect(create with { Ops = [.. ops] }, KvErrorCode.TooCostly);
    }

    [Fact]
    public void A_rename_that_rewrites_more_than_an_eighth_of_the_quota_is_refused()
    {
        _machine.Configure(QuotaBytes, Retention.Default);
        AddChecks(megabytes: 11);

        AssertRefusedWithoutEffect(Rename("other"), KvErrorCode.TooCostly);
    }

    [Fact]
    public void A_batch_of_renames_ends_at_a_fixed_sum_whoever_the_callers_are()
    {
        _machine.Configure(QuotaBytes, Retention.Default);
        AddChecks(megabytes: 9);

        var applied = _machine.RunBatch([
            .. Enumerable.Range(0, 16).Select(i => Rename($"web{i}") with { Caller = new Caller($"user{i}", 0) }),
        ]);

        Assert.Equal(Enumerable.Range(0, 16).Select(i => i >= 2), applied.Select(command => command.IsDeferred));
    }

    [Fact]
    public void Deletes_and_their_cascades_work_in_a_full_store_whatever_they_write()
    {
        _machine.Run(Rename("web"));
        var session = new CatalogSession(0, "", "n", TimeSpan.FromSeconds(15), false, "", TimeSpan.Zero, [], []);
        var id = ((SessionResult)_machine.Run(new SessionCreateCommand(session))).Session.Id;
        for (var i = 0; i < 6; i++)
        {
            _machine.Run(new ConsulTxnCommand([new(ConsulVerb.Lock, Bytes.Of($"k{i}"), new byte[MiB], Session: id)]));
        }

        var znodes = new ZnodeWriteCommand(Connect(), [], [new ZnodeCreate("/a", null, ZnodeAcl.Open, default)]);
        _machine.Run(znodes);
        _machine.Configure(quotaBytes: MiB, retention: default);
        AssertRefusedWithoutEffect(Rename("other"), KvErrorCode.NoSpace);
        KvCommand[] deletes =
        [
            new CatalogTxnCommand([new CatalogOp(ConsulVerb.Delete, 0, Node)]),
            new ConsulTxnCommand([new(ConsulVerb.DeleteTree, Bytes.Of("k"))]),
            znodes with
            {
                Ops = [new ZnodeDelete("/a")],
            },
            new ZnodeCloseCommand(znodes.Session),
        ];

        Assert.All(deletes, delete => Assert.Equal(_machine.View.Revision + 1, _machine.Run(delete).Revision));

        _machine.Run(new CompactCommand(_machine.View.Revision));
        Assert.Empty(_machine.View.Alarms);
    }

    /// <summary>The copy is reloaded before each command, so it keeps nothing that a rollback has missed.</summary>
    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void A_rollback_leaves_no_trace_in_keys_leases_or_authors(int seed)
    {
        _machine.Configure(quotaBytes: 60_000, seed == 1 ? default : Retention.Default);
        _machine.Run(new LeaseGrantCommand(1, 1_000));
        var random = new Random(seed);
        var refusals = 0;
        for (var i = 0; i < 400; i++)
        {
            var copy = _machine.On(Bytes.Restore(Bytes.Snapshot(_machine.View)));
            var ops = Enumerable.Range(0, random.Next(1, 120)).Select(_ => NextOp());
            KvCommand[] batch =
            [
                new AlarmCommand(Raise: false, 0, AlarmKind.NoSpace),
                new WriteCommand(new TxnOp([], [.. ops], [])) { Origin = NextAuthor() },
                new WriteCommand(new DeleteRangeOp(KeyRange.Prefix(NextKey()))) { Origin = NextAuthor() },
                new CompactCommand(_machine.View.Revision - random.Next(5)),
            ];

            refusals += _machine.RunBatch(batch)[1].Result is RefusedResult ? 1 : 0;
            copy.RunBatch(batch);

            Assert.Equal(Bytes.Digest(copy.View), Bytes.Digest(_machine.View));
            Assert.Equal(copy.View.Checksum, _machine.View.Checksum);
        }

        Assert.InRange(refusals, 50, 390);

        Author NextAuthor() => new(ChangeSource.Etcd, $"user{random.Next(4)}");

        ReadOnlyMemory<byte> NextKey() => Bytes.Of($"{random.Next(10, 200)}");

        KvOp NextOp() =>
            random.Next(5) == 0
                ? new DeleteRangeOp(KeyRange.SingleKey(NextKey()))
                : new PutOp(NextKey(), new byte[random.Next(400)]) { Lease = random.Next(2) };
    }

    private static CatalogRegisterCommand Rename(string name)
    {
        var service = new CatalogService("n", "s", name, [], "", 80, Texts.Empty, Texts.Empty, 1, 1, false);
        return new CatalogRegisterCommand(Node, true, service, [], false, false);
    }

    private void AddChecks(int megabytes)
    {
        for (var i = 0; i < megabytes; i++)
        {
            var notes = new string('n', MiB);
            var check = new CatalogCheck("n", $"c{i}", "", "s", "", default, notes, "", default, "", default, default);
            Assert.IsType<DoneResult>(_machine.Run(Rename("web") with { Checks = [check] }));
        }
    }

    private ZnodeSession Connect() =>
        ((ZnodeConnectResult)_machine.Run(new ZnodeConnectCommand(0, new byte[32], 10_000))).Session;

    private void AssertRefusedWithoutEffect(KvCommand command, KvErrorCode expected)
    {
        var before = _machine.View;

        Assert.Equal(expected, Assert.IsType<RefusedResult>(_machine.Run(command)).Code);

        var after = _machine.View;
        Assert.Equal(
            (before.Checksum, before.Used.Bytes, before.Held, before.History.End, before.NextLeaseDeadline),
            (after.Checksum, after.Used.Bytes, after.Held, after.History.End, after.NextLeaseDeadline)
        );
        Assert.Equal(before.HashKv(0), after.HashKv(0));
    }
}
