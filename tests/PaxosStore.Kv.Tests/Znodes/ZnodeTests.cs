using System.Collections.Immutable;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// Tests znode behavior that the simulator does not model: restores, etcd leases, quotas, history and size limits.
/// </summary>
public class ZnodeTests
{
    private const string Quota = "/zookeeper/quota/q";
    private const string Limits = Quota + "/zookeeper_limits";
    private const string Stats = Quota + "/zookeeper_stats";

    private static readonly ImmutableArray<AclEntry> LargeAcl =
    [
        .. ZnodeAcl.Open,
        new(ZnodeRights.Read, new AclId("digest", "u:" + new string('x', 8_000))),
    ];

    private readonly ZnodeSession _session;
    private StateMachineHarness _machine = new();

    public ZnodeTests() =>
        _session = ((ZnodeConnectResult)_machine.Run(new ZnodeConnectCommand(0, Bytes.Of("secret"), 9_500))).Session;

    private ZnodeTree Tree => new(_machine.View);

    /// <summary>
    /// A snapshot preserves deadlines. A backup resets each lease to its full TTL, rounded up to seconds.
    /// </summary>
    [Theory]
    [InlineData(false, 2.5, 7.5, 58)]
    [InlineData(true, 5, 10, 60)]
    public void A_restored_state_keeps_znodes_sessions_and_timers(
        bool fromBackup,
        double ttlEnds,
        double sessionEnds,
        double containerEnds
    )
    {
        AssertWrite(
            Create("/c", mode: CreateMode.Container),
            Create("/c/x"),
            new ZnodeDelete("/c/x"),
            Create("/e", "v", CreateMode.Ephemeral)
        );
        AssertWrite(Create("/t", mode: CreateMode.Ttl) with { TtlMs = 4_500 }, new ZnodeSetData("/e", null));
        _machine.Run(new CompactCommand(_machine.View.Revision));
        _machine.Tick(2);
        var before = Describe(Tree);

        var state = fromBackup
            ? BackupTests.Read(BackupTests.Write(_machine.State), new RestoreOptions(RevisionBump: 0))
            : Bytes.Restore(Bytes.Snapshot(_machine.View));
        _machine = _machine.On(state);
        var start = _machine.Time = state.View.LogTime;
        _machine.Run(new OpenClientSessionCommand());

        Assert.Equal(before, Describe(Tree));
        Assert.Empty(_machine.View.LeaseIds());
        Assert.Equal("/s0000000003", Write(Create("/s", mode: CreateMode.Sequential)).Outcomes[0].Path);
        foreach (var (path, seconds) in new[] { ("/t", ttlEnds), ("/e", sessionEnds), ("/c", containerEnds) })
        {
            _machine.Time = start + TimeSpan.FromSeconds(seconds) - TimeSpan.FromMilliseconds(1);
            _machine.Tick(0);
            Assert.NotNull(Tree.Find(path));
            _machine.Tick(0.001);
            Assert.Null(Tree.Find(path));
        }

        Assert.Empty(_machine.View.Leases);
    }

    /// <summary>Snapshots and backups contain these bytes. Changing an expected value changes the format.</summary>
    [Fact]
    public void Stored_records_match_their_golden_bytes()
    {
        AssertWrite(Create("/a", "v", CreateMode.Ttl) with { TtlMs = 300 });
        var stored = _machine.View.Range(new RangeOp(Bytes.AllKeys with { Space = KeySpace.Znodes })).Kvs;
        Assert.Equal(
            [
                "632F=0100000002000000",
                "6E0061=0101017600060300000000000000D60FEB03000000000000000000000000000000D80400",
                $"73{_session.Id:X16}=736563726574",
                "742F61=",
            ],
            stored.Select(kv => $"{Convert.ToHexString(kv.Key.Span)}={Convert.ToHexString(kv.Value.Span)}")
        );
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void Counting_a_quota_is_charged_by_the_size_of_its_tree()
    {
        const string RootStats = "/zookeeper/quota/zookeeper_stats";
        AssertWrite([.. Enumerable.Range(0, 50_000).Select(i => Create($"/n{i}"))]);
        ZnodeOp[] recount = [Create(RootStats), new ZnodeDelete(RootStats)];

        AssertWrite([.. recount]);

        Assert.Equal(ZnodeError.BadArguments, Write([.. Enumerable.Repeat(recount, 6).SelectMany(ops => ops)]).Error);
    }

    [Fact]
    public void Etcd_commands_cannot_access_sessions_or_timers()
    {
        AssertWrite(
            Create("/e", mode: CreateMode.Ephemeral),
            Create("/t", mode: CreateMode.Ttl) with
            {
                TtlMs = 5_000,
            }
        );
        _machine.Tick(1);
        var before = _machine.View;
        Assert.Equal(2, before.Leases.Count);
        Assert.Empty(before.LeaseIds());
        foreach (var id in before.Leases.Keys)
        {
            Assert.Null(before.Lease(id));
            Assert.Equal(0, ((LeaseKeepAliveResult)_machine.Run(new LeaseKeepAliveCommand([id]))).TtlSeconds[0]);
            Assert.Equal(KvErrorCode.LeaseNotFound, ErrorOf(new LeaseRevokeCommand(id)));
            Assert.Equal(KvErrorCode.LeaseExists, ErrorOf(new LeaseGrantCommand(id, 1)));
            Assert.Equal(
                KvErrorCode.LeaseNotFound,
                ErrorOf(new WriteCommand(new PutOp(Bytes.Of("k"), default) { Lease = id }))
            );
        }

        _machine.Run(new WriteCommand(new DeleteRangeOp(Bytes.AllKeys)));
        Assert.Equal(before.Checksum, _machine.View.Checksum);
    }

    [Fact]
    public void A_full_store_lets_clients_connect_and_delete_but_not_create()
    {
        AssertWrite(Create("/a"));
        _machine.Run(new AlarmCommand(true, 1, AlarmKind.NoSpace));
        Assert.Equal(KvErrorCode.NoSpace, ErrorOf(new ZnodeWriteCommand(_session, [], [Create("/b")])));
        Assert.IsType<ZnodeConnectResult>(_machine.Run(new ZnodeConnectCommand(0, default, 1_000)));
        AssertWrite(new ZnodeDelete("/a"));
    }

    // Quotas.

    [Fact]
    public void A_quota_tracks_its_subtree_without_events_and_rejects_only_when_enforced()
    {
        AssertWrite(Create("/q", "1"), Create("/q/a", "22"), Create("/q-b", "outside"));
        AssertWrite(Create(Quota), Create(Limits, "count=1,bytes=1=;byteHardLimit=5;countHardLimit=3"), Create(Stats));
        var revision = Tree.Revision;
        var stat = Tree.Find(Stats)!.Stat;
        Assert.Equal("count=2,bytes=3", Data(Stats));

        Assert.Equal(ZnodeError.QuotaExceeded, Write(Create("/q/b", "333")).Error);
        Assert.Equal(ZnodeError.QuotaExceeded, Write(Create("/q/b"), Create("/q/c")).Error);
        Assert.Equal(ZnodeError.QuotaExceeded, Write(new ZnodeSetData("/q", Bytes.Of("4444"), Version: 9)).Error);
        AssertWrite(Create("/q/a/e", "22", CreateMode.Ephemeral), Create("/q-c", "outside"));
        Assert.Equal("count=3,bytes=5", Data(Stats));
        _machine.Run(new ZnodeWriteCommand(_session, [], [Create("/q/b", "333")], EnforcesQuota: false));
        AssertWrite(new ZnodeSetData("/q/b", Bytes.Of("22")));
        Assert.Equal("count=4,bytes=7", Data(Stats));
        _machine.Tick(10);

        Assert.Equal(("count=3,bytes=5", stat), (Data(Stats), Tree.Find(Stats)!.Stat));
        Assert.DoesNotContain(ZnodeEvent.After(revision, _machine.View), e => e.Path == Stats);
    }

    [Fact]
    public void A_quota_that_a_multi_sets_counts_the_operations_before_and_after_it()
    {
        AssertWrite(Create("/q", "1"), Create("/q/old", "55555"));
        AssertWrite(
            new ZnodeDelete("/q/old"),
            Create("/q/a", "22"),
            Create("/q-b", "1"),
            Create(Quota),
            Create(Limits),
            Create(Stats),
            Create("/q/b", "333")
        );
        Assert.Equal("count=3,bytes=6", Data(Stats));
    }

    [Fact]
    public void A_session_that_owns_its_quota_nodes_can_expire()
    {
        AssertWrite(
            Create(Quota),
            Create(Limits, mode: CreateMode.Ephemeral),
            Create(Stats, mode: CreateMode.Ephemeral),
            Create("/q", "1", CreateMode.Ephemeral)
        );
        _machine.Tick(10);
        Assert.Equal((null, 0), (Tree.Find("/q"), Tree.Children(Quota).Count));
    }

    // Size limits. A command that exhausts memory would crash every member, again on every restart.

    [Fact]
    public void Session_expiry_updates_the_quota_usage_once()
    {
        AssertWrite(Create("/q"), Create(Quota), Create(Limits));
        AssertWrite([.. Enumerable.Repeat(Create("/q/e", mode: CreateMode.EphemeralSequential), 100)]);
        AssertWrite(Create(Stats) with { Acl = LargeAcl });
        var before = _machine.View.Held.Bytes;
        _machine.Tick(10);
        Assert.Equal("count=1,bytes=0", Data(Stats));
        Assert.InRange(_machine.View.Held.Bytes - before, 0, 100_000);
    }

    [Fact]
    public void An_oversized_acl_is_invalid()
    {
        AssertWrite(Create("/a") with { Acl = LargeAcl });
        Assert.Equal(
            ZnodeError.InvalidAcl,
            Write(new ZnodeSetAcl("/a", [.. LargeAcl, LargeAcl[1] with { Rights = ZnodeRights.Write }])).Error
        );
    }

    // History.

    [Fact]
    public void Past_trees_and_events_are_readable_until_compacted()
    {
        ImmutableArray<ZnodeOp>[] writes =
        [
            [Create("/a", "1"), Create("/a/b")],
            [new ZnodeSetData("/a", null), new ZnodeSetData("/", Bytes.Of("r"))],
            [Create("/a/b/c")],
            [new ZnodeDelete("/a/b/c"), new ZnodeDelete("/a/b"), Create("/a/b", "2")],
            [new ZnodeDelete("/a/b")],
            [new ZnodeDelete("/a")],
        ];
        var descriptions = new Dictionary<long, string> { [Tree.Revision] = Describe(Tree) };
        foreach (var ops in writes)
        {
            descriptions.Add(Write(ops).Revision, Describe(Tree));
        }

        var events = ZnodeEvent.After(0, _machine.View);
        Assert.Equal(18, events.Count);

        foreach (var compacted in descriptions.Keys.Order())
        {
            _machine.Run(new CompactCommand(compacted));
            _machine.Tick(0);
            var view = _machine.View;
            var gone = new ZnodeTree(_machine.View, compacted - 1);
            foreach (var revision in descriptions.Keys.Where(r => r >= compacted))
            {
                Assert.Equal(descriptions[revision], Describe(new ZnodeTree(view, revision)));
            }

            Assert.Equal(events.Where(e => e.Revision > compacted), ZnodeEvent.After(compacted, view));
            Action[] reads =
            [
                () => gone.Find("/a"),
                () => gone.Children("/a"),
                () => gone.CountDescendants("/a"),
                () => ZnodeEvent.After(compacted - 1, view),
            ];
            Assert.All(reads, read => Assert.Equal(KvErrorCode.Compacted, Assert.Throws<KvException>(read).Code));
        }

        Assert.Equal(_machine.View.DataBytes, _machine.View.Held.Bytes);
    }

    [Fact]
    public void An_event_keeps_its_acl_when_the_same_multi_recreates_the_znode()
    {
        AssertWrite(Create("/p"), Create("/p/c"));
        AssertWrite(
            new ZnodeDelete("/p/c"),
            new ZnodeDelete("/p"),
            Create("/p") with
            {
                Acl = [new(ZnodeRights.Create, AclId.Anyone)],
            },
            Create("/p/d")
        );
        Assert.Equal(
            [
                (ZnodeChange.Children, true),
                (ZnodeChange.Deleted, true),
                (ZnodeChange.Created, false),
                (ZnodeChange.Children, false),
            ],
            ZnodeEvent
                .After(Tree.Revision - 1, _machine.View)
                .Where(e => e.Path == "/p")
                .Select(e => (e.Change, e.Acl.Allows([], ZnodeRights.Read)))
        );
    }

    private static ZnodeCreate Create(string path, string data = "", CreateMode mode = CreateMode.Persistent) =>
        new(path, Bytes.Of(data), ZnodeAcl.Open, mode);

    private static string Describe(ZnodeTree tree, string path = "") =>
        $"{path} {(tree.Find(path)!.Data is { } data ? Bytes.Text(data) : "null")} {tree.Find(path)!.Stat} "
        + $"{tree.CountDescendants(path)}\n"
        + string.Concat(tree.Children(path).Select(name => Describe(tree, $"{path}/{Bytes.Text(name)}")));

    private ZnodeWriteResult Write(params ImmutableArray<ZnodeOp> ops) =>
        (ZnodeWriteResult)_machine.Run(new ZnodeWriteCommand(_session, [], ops, EnforcesQuota: true));

    private void AssertWrite(params ImmutableArray<ZnodeOp> ops) => Assert.Equal(ZnodeError.None, Write(ops).Error);

    private KvErrorCode ErrorOf(KvCommand command) => Assert.IsType<RefusedResult>(_machine.Run(command)).Code;

    private string Data(string path) => Bytes.Text(Tree.Find(path)!.Data!.Value);
}
