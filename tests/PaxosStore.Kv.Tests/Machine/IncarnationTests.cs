using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;
using PaxosStore.Kv.Znodes;
using Texts = System.Collections.Immutable.ImmutableSortedDictionary<string, string>;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// A restored or newly bootstrapped store shares no generated ID, lease or session with an earlier one.
/// </summary>
public class IncarnationTests
{
    private const ulong OtherClient = StateMachineHarness.Client + 1;

    private static readonly CatalogRegisterCommand RegisterNode = new(
        new CatalogNode("n1", "", "10.0.0.1", Texts.Empty, Texts.Empty, IsImplied: false),
        KeepsNode: false,
        null,
        [],
        KeepsStatus: false,
        ReplacesChecks: false
    );
    private static readonly SessionCreateCommand CreateConsulSession = new(
        new CatalogSession(0, "", "n1", TimeSpan.FromSeconds(15), false, "", TimeSpan.Zero, [], [])
    );
    private static readonly ZnodeConnectCommand Connect = new(0, Bytes.Of("secret"), 60_000);

    [Fact]
    public void A_new_store_does_not_repeat_the_ids_of_an_earlier_one() =>
        Assert.Empty(
            GenerateIds(new KvStateMachine(), StateMachineHarness.Client)
                .Intersect(GenerateIds(new KvStateMachine(), OtherClient))
        );

    [Theory]
    [InlineData(0)]
    [InlineData(1_000)]
    public void Two_restores_of_one_backup_generate_different_ids(long bump)
    {
        var backup = BackupTests.Write(new StateMachineHarness().State);

        var first = GenerateIds(BackupTests.Read(backup, new RestoreOptions(bump)), StateMachineHarness.Client);
        var second = GenerateIds(BackupTests.Read(backup, new RestoreOptions(bump)), OtherClient);

        Assert.Empty(first.Intersect(second));
    }

    [Fact]
    public void Two_restores_of_a_store_that_was_just_restored_issue_different_revisions()
    {
        const long Now = 1_800_000_000_000;
        var restored = Restore(BackupTests.Write(new StateMachineHarness().State), Now);
        var backup = BackupTests.Write(restored);

        var first = Restore(backup, Now + 60_000).View.Revision;
        var second = Restore(backup, Now + 120_000).View.Revision;

        Assert.InRange(first, restored.View.Revision + 600_000, second - 600_000);
        Assert.True(Restore(backup, Now - 60_000).View.Revision > restored.View.Revision + 1_000_000);
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(1970)]
    [InlineData(2027)]
    [InlineData(2300)]
    [InlineData(9999)]
    public void Revisions_grow_and_keep_14_digits_through_many_restores_at_one_moment(int year)
    {
        var unixMs = new DateTimeOffset(year, 1, 1, 0, 0, 0, TimeSpan.Zero).ToUnixTimeMilliseconds();
        var state = new StateMachineHarness().State;
        for (var restores = 0; restores < 90; restores++)
        {
            var before = state.View.Revision;
            state = Restore(BackupTests.Write(state), unixMs);
            Assert.InRange(state.View.Revision, before + 1_000_000_000, 99_999_999_999_999);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Restores_of_a_store_that_is_ahead_of_the_clock_raise_the_revision_in_any_order(bool isBumped)
    {
        const long Ahead = 1_000L << 32;
        const long Month = 30L * 24 * 3_600_000;
        var now = 1_800_000_000_000;
        var state = Restore(BackupTests.Write(new StateMachineHarness().State), now, isBumped ? Ahead : 0);
        if (!isBumped)
        {
            var migration = CommandCodec.Encode(OtherClient, 1, 0, new ConsulMigrationCommand(Ahead));
            state.Apply(new LogBatch(state.View.AppliedSlot + 1, 1, state.View.LogTime, now, [migration]));
        }

        List<byte[]> backups = [BackupTests.Write(state)];
        foreach (var chosen in (int[])[0, 1, 2, 0, 0, 3, 1, 0])
        {
            var before = state.View.Revision;
            now += Month;
            state = Restore(backups[chosen], now);
            backups.Add(BackupTests.Write(state));
            Assert.InRange(state.View.Revision - before, 10 * Month - 10, 10 * Month);
        }
    }

    [Fact]
    public void A_plain_bump_ignores_the_clock()
    {
        var backup = BackupTests.Write(new StateMachineHarness().State);

        Assert.Equal(1_000_000_001, Restore(backup, 1_800_000_000_000, bump: 1_000_000_000).View.Revision);
    }

    [Fact]
    public void A_client_that_resumes_before_the_revision_jumps_learns_of_the_restore()
    {
        var state = BackupTests.Read(BackupTests.Write(new StateMachineHarness().State), new RestoreOptions());
        Assert.Equal(state.View.Revision, state.View.Cluster.IndexFloor);
        using var watcher = state.Watches.Open(new WatchSpec(Bytes.AllKeys, state.View.Revision + 50));

        var open = CommandCodec.Encode(OtherClient, 0, 0, new OpenClientSessionCommand());
        state.Apply(new LogBatch(state.View.AppliedSlot + 1, 1, state.View.LogTime, 1_800_000_000_000, [open]));

        Assert.Equal(KvErrorCode.Compacted, Assert.Throws<KvException>(() => watcher.TryRead(1_000)).Code);
        Assert.Equal(state.View.Revision, state.View.Cluster.IndexFloor);
    }

    [Fact]
    public void A_snapshot_keeps_the_incarnation_and_later_sessions_do_not_change_it()
    {
        var machine = new StateMachineHarness();
        var copy = Bytes.Restore(Bytes.Snapshot(machine.View));
        var incarnation = machine.View.Cluster.Incarnation;

        Assert.Equal(GenerateIds(machine.State, OtherClient), GenerateIds(copy, OtherClient));
        Assert.Equal(incarnation, copy.View.Cluster.Incarnation);
    }

    [Theory]
    [InlineData(0, RestoreSource.Backup, true)]
    [InlineData(1_000, RestoreSource.Backup, true)]
    [InlineData(1, RestoreSource.OwnBackup, false)]
    public void A_backups_sessions_survive_unless_its_own_cluster_knows_better(
        long bump,
        RestoreSource source,
        bool survive
    )
    {
        var old = new StateMachineHarness();
        old.Run(new LeaseGrantCommand(5, 60));
        old.Put("etcd", "held", lease: 5);
        old.Run(RegisterNode);
        var consul = ((SessionResult)old.Run(CreateConsulSession)).Session.Id;
        old.Run(new ConsulTxnCommand([new(ConsulVerb.Lock, Bytes.Of("consul"), Bytes.Of("v"), Session: consul)]));
        var zooKeeper = ((ZnodeConnectResult)old.Run(Connect)).Session;
        var ephemeral = new ZnodeCreate("/e", null, ZnodeAcl.Open, CreateMode.Ephemeral);
        var timed = new ZnodeCreate("/t", null, ZnodeAcl.Open, CreateMode.Ttl) { TtlMs = 60_000 };
        old.Run(new ZnodeWriteCommand(zooKeeper, [], [ephemeral, timed], EnforcesQuota: true));

        var restored = old.On(BackupTests.Read(BackupTests.Write(old.State), new(bump) { Source = source }));

        Assert.Equal(Bytes.Digest(restored.View), Bytes.Digest(Bytes.Restore(Bytes.Snapshot(restored.View)).View));
        Assert.NotNull(restored.View.Lease(5));
        Assert.Equal(1, restored.Get("etcd").Count);
        Assert.Equal(survive ? consul : 0, restored.Get("consul/consul").Kvs[0].Lease);
        Assert.Equal(survive, new ZnodeTree(restored.View).Find("/e") is not null);
        Assert.NotNull(new ZnodeTree(restored.View).Find("/t"));
        restored.Run(new OpenClientSessionCommand());
        Assert.Equal(survive, restored.Run(new SessionRenewCommand(consul)) is SessionResult);
        Assert.Equal(survive, restored.Run(Connect with { Id = zooKeeper.Id }) is ZnodeConnectResult);
    }

    [Fact]
    public void A_lock_of_a_clusters_own_backup_leaves_no_lock_delay()
    {
        var old = new StateMachineHarness();
        old.Run(RegisterNode);
        var record = CreateConsulSession.Session with { LockDelay = TimeSpan.FromSeconds(15) };
        var session = ((SessionResult)old.Run(new SessionCreateCommand(record))).Session.Id;
        old.Run(new ConsulTxnCommand([new(ConsulVerb.Lock, Bytes.Of("lock"), Bytes.Of("v"), Session: session)]));

        var restored = BackupTests.Read(BackupTests.Write(old.State), RestoreOptions.ForRunningCluster);

        Assert.Equal(0, restored.View.LeaseCount);
    }

    /// <summary>Restores a backup offline, and applies the first batch of the new cluster.</summary>
    private static KvStateMachine Restore(byte[] backup, long unixMs, long? bump = null)
    {
        var state = BackupTests.Read(backup, new RestoreOptions(bump));
        var open = CommandCodec.Encode(OtherClient, 0, 0, new OpenClientSessionCommand());
        state.Apply(new LogBatch(state.View.AppliedSlot + 1, 1, state.View.LogTime, unixMs, [open]));
        return state;
    }

    /// <summary>Opens a client session, and returns the IDs of a new lease and of a new session of each API.</summary>
    private static long[] GenerateIds(KvStateMachine state, ulong client)
    {
        KvCommand[] commands =
        [
            new OpenClientSessionCommand(),
            RegisterNode,
            new LeaseGrantCommand(0, 60),
            CreateConsulSession,
            Connect,
        ];
        ReadOnlyMemory<byte>[] encoded = [.. commands.Select((c, number) => CommandCodec.Encode(client, number, 0, c))];
        var applied = state.Apply(new LogBatch(state.View.AppliedSlot + 1, 1, TimeSpan.Zero, 0, encoded));
        return
        [
            ((LeaseGrantResult)applied[2].Result).Id,
            ((SessionResult)applied[3].Result).Session.Id,
            ((ZnodeConnectResult)applied[4].Result).Session.Id,
        ];
    }
}
