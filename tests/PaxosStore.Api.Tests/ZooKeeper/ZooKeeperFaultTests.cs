using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;
using static PaxosStore.Testing.ZkError;
using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Api.Tests.ZooKeeper;

/// <summary>
/// Regression tests for bugs in other ZooKeeper-compatible servers. Each test name ends with the project and the issue
/// number.
/// </summary>
public sealed class ZooKeeperFaultTests : ZooKeeperTest
{
    [Fact]
    public async Task The_parent_stat_changes_on_a_child_delete_but_not_on_setData_ClickHouse_115457()
    {
        var client = await ConnectAsync();
        var before = (await client.DoAsync(Create("/p"), Create("/p/c"), Exists("/p"))).Stat!;
        Assert.Equal(before, (await client.DoAsync(SetData("/p/c", "x"), Exists("/p"))).Stat);
        var delete = await client.DoAsync(Delete("/p/c"));
        Assert.True(delete.Zxid > before.Pzxid);
        Assert.Equal(
            before with
            {
                Cversion = 2,
                NumChildren = 0,
                Pzxid = delete.Zxid,
            },
            (await client.DoAsync(Exists("/p"))).Stat
        );
    }

    [Fact]
    public async Task A_recursive_watch_reports_the_changed_path_ClickHouse_115475()
    {
        var client = await ConnectAsync();
        await client.DoAsync(Create("/p"), Create("/p/c"), AddWatch("/p", recursive: true));
        await client.DoAsync(Create("/p/c/g"), SetData("/p/c/g", "x"), Delete("/p/c/g"), Create("/p-beside"));
        Assert.Equal([Created("/p/c/g"), DataChanged("/p/c/g"), Deleted("/p/c/g")], client.TakeEvents());
    }

    [Fact]
    public async Task Resuming_never_creates_a_new_session_ClickHouse_116690()
    {
        var first = await ConnectAsync();
        await first.DoAsync(Create("/e", mode: ZkMode.Ephemeral));
        first.Dispose();
        var second = await ConnectAsync(await AddHostAsync(), resume: first.Session);
        Assert.Equivalent(first.Session, second.Session);
        Assert.Equal(first.Session.Id, (await second.DoAsync(Exists("/e"))).Stat!.EphemeralOwner);

        await second.DoAsync(CloseSession());
        var third = await ConnectAsync(resume: first.Session);
        Assert.Equal((0L, 0), (third.Session.Id, third.Session.TimeoutMs));
        Assert.Null(await third.ReceiveAsync());
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Reads_on_a_follower_keep_a_session_alive_ClickHouse_111102()
    {
        Store.LeaderId = InMemoryKvStore.Self + 1;
        var reader = await ConnectAsync(timeoutMs: 6_000);
        await reader.DoAsync(Create("/reader", mode: ZkMode.Ephemeral));

        // When this newer session with a longer timeout expires, the reader's timeout has also passed.
        var silent = await ConnectAsync(timeoutMs: 7_500);
        await silent.DoAsync(Create("/silent", mode: ZkMode.Ephemeral));
        await UntilAsync(async () => (await reader.AskAsync(Exists("/silent"))).Error == NoNode);
        Assert.Equal([Ok], await PipelineAsync(reader, SetData("/reader", "alive")));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task An_event_never_precedes_the_reply_that_sets_its_watch_ClickHouse_18217()
    {
        var writer = await ConnectAsync();
        var reader = await ConnectAsync();
        await writer.DoAsync(Create("/k"));
        const int writes = 2_000;
        var writing = writer.DoAsync([.. Enumerable.Repeat(SetData("/k", "x"), writes)]);
        for (var version = -1; version < writes; )
        {
            await reader.SendAsync(GetData("/k", watch: true));
            var read = Assert.IsType<ZkReply>(await reader.ReceiveAsync()).Stat!.Version;
            Assert.True(read > version, $"The watch fired, but the version is still {read}.");
            version = read;
            if (version < writes)
            {
                Assert.Equal(DataChanged("/k"), await reader.ReceiveAsync());
            }
        }

        await writing;
    }

    [Fact]
    public async Task A_failed_multi_neither_triggers_nor_removes_watches_ClickHouse_79247()
    {
        var client = await ConnectAsync();
        await client.DoAsync(Create("/p"), GetData("/p", watch: true), GetChildren("/p", watch: true));
        var failed = await client.AskAsync(Multi(SetData("/p", "x"), Create("/p/c"), Check("/p", 7), Delete("/p/c")));
        Assert.Equal([Ok, Ok, BadVersion, RuntimeInconsistency], failed.Results!.Select(result => result.Error));
        Assert.Empty(await client.EventsAsync());
        await client.DoAsync(Multi(SetData("/p", "x"), Create("/p/c")));
        Assert.Equal([DataChanged("/p"), ChildrenChanged("/p")], client.TakeEvents());
    }

    [Fact]
    public async Task The_reply_to_addWatch_has_four_zero_bytes_ClickHouse_98079()
    {
        var client = await ConnectAsync();
        await client.SendAsync(AddWatch("/p", recursive: false));
        Assert.Equal(new byte[4], (await client.ReceiveFrameAsync())![16..]);
    }

    [Fact]
    public async Task Persistent_watches_end_with_their_session_ClickHouse_92480()
    {
        var client = await ConnectAsync();
        await client.DoAsync(AddWatch("/a", recursive: false), AddWatch("/b", recursive: true));
        Assert.Equal(2, await MonitorAsync("zk_watch_count"));
        await client.DoAsync(CloseSession());
        await UntilAsync(async () => await MonitorAsync("zk_watch_count") == 0);
    }

    [Fact]
    public async Task Each_kind_of_watch_on_a_path_counts()
    {
        var client = await ConnectAsync();
        await client.DoAsync(Create("/a"), GetData("/a", watch: true), GetChildren("/a", watch: true));
        Assert.Equal(2, await MonitorAsync("zk_watch_count"));
        await client.DoAsync(SetData("/a", "fires one"));
        Assert.Equal(1, await MonitorAsync("zk_watch_count"));
    }

    [Fact]
    public async Task SetWatches_reports_missed_events_and_restores_the_other_watches_ClickHouse_48141()
    {
        var lost = await ConnectAsync();
        var writer = await ConnectAsync();
        await lost.DoAsync(Create("/set"), Create("/gone"), Create("/parent"), Create("/same"));
        lost.Dispose();
        await writer.DoAsync(SetData("/set", "x"), Delete("/gone"), Create("/parent/new"));

        var back = await ConnectAsync(resume: lost.Session, lastZxid: lost.LastZxid);
        await back.DoAsync(
            SetWatches(lost.LastZxid, ["/set", "/gone", "/same"], ["/parent/new", "/same/later"], ["/parent", "/same"])
        );
        Assert.Equal(
            [DataChanged("/set"), Deleted("/gone"), Created("/parent/new"), ChildrenChanged("/parent")],
            back.TakeEvents()
        );
        await writer.DoAsync(SetData("/set", "y"), SetData("/same", "x"), Create("/same/later"));
        Assert.Equal(
            [DataChanged("/same"), Created("/same/later"), ChildrenChanged("/same")],
            await back.EventsAsync()
        );
    }

    [Fact]
    public async Task CreateContainer_is_served_and_a_container_shows_no_owner_ClickHouse_108908()
    {
        var client = await ConnectAsync();
        var created = await client.DoAsync(Create("/c", mode: ZkMode.Container));
        Assert.Equal((ZkOp.CreateContainer, "/c", 0L), (created.Op, created.Path, created.Stat!.EphemeralOwner));
        Assert.Equal(created.Stat, (await client.DoAsync(Exists("/c"))).Stat);
    }

    [Fact]
    public async Task A_handshake_fails_immediately_when_the_leader_changes_ClickHouse_114401()
    {
        Store.BeforeCommand = _ => throw new KvException(KvErrorCode.LeaderChanged, KvOutcome.Unknown);
        using var client = await ZkClient.DialAsync(Host.Port);

        // This wait is shorter than both the session timeout and the server's handshake timeout.
        client.MaxWait = TimeSpan.FromSeconds(8);
        await Assert.ThrowsAsync<EndOfStreamException>(() => client.HandshakeAsync());
        Store.BeforeCommand = null;
        Assert.NotEqual(0, (await ConnectAsync()).Session.Id);
    }

    [Theory]
    [InlineData(ZkOp.GetData)]
    [InlineData(ZkOp.Exists)]
    [InlineData(ZkOp.Multi)]
    [InlineData((ZkOp)999)]
    public async Task An_unsupported_operation_fails_its_multi_and_nothing_else_RaftKeeper_399(ZkOp op) =>
        Assert.Equal(
            [Marshalling, Ok],
            await PipelineAsync(await ConnectAsync(), Multi(Create("/a"), new ZkRequest(op, "/a", false)), Create("/a"))
        );

    [Fact]
    public async Task A_ttl_field_does_not_corrupt_later_requests_RaftKeeper_399()
    {
        var client = await ConnectAsync();
        Assert.Equal(
            [Ok, Ok, Ok],
            await PipelineAsync(
                client,
                CreateTtl("/a", 600_000),
                Multi(CreateTtl("/b", 600_000), Create("/c")),
                Create("/d")
            )
        );
        Assert.Equal("a b c d zookeeper", await ChildrenAsync(client, "/"));
    }

    [Theory]
    [InlineData(20)]
    [InlineData(-10)]
    [InlineData(500)]
    [InlineData(int.MinValue)]
    public async Task An_unknown_opcode_is_answered_in_order_RaftKeeper_399(int op) =>
        Assert.Equal(
            [Ok, Unimplemented, Ok],
            await PipelineAsync(await ConnectAsync(), Create("/a"), new ZkRequest((ZkOp)op, "/a"), Exists("/a"))
        );

    [Fact]
    public async Task A_failed_item_of_a_multiRead_has_the_type_minus_one_RaftKeeper_161()
    {
        var reply = await (await ConnectAsync()).AskAsync(
            MultiRead(GetData("/none"), GetChildren("/"), GetChildren("/none"))
        );
        Assert.Equal(
            [(ZkOp.Failed, NoNode, -101), (ZkOp.GetChildren, Ok, null), (ZkOp.Failed, NoNode, -101)],
            reply.Results!.Select(result => (result.Op, result.Error, result.Number))
        );
    }

    [Fact]
    public async Task A_child_watch_fires_once_when_children_appear_zetcd_5()
    {
        var watcher = await ConnectAsync();
        var writer = await ConnectAsync(await AddHostAsync());
        await watcher.DoAsync(Create("/p"), GetChildren("/p", watch: true));
        await writer.DoAsync(Create("/p/a"), Create("/p/b"));
        Assert.Equal(ChildrenChanged("/p"), await watcher.ReceiveAsync());
        Assert.Empty(await watcher.EventsAsync());
    }

    [Fact]
    public async Task A_multi_can_create_and_set_the_same_path_as_Kafka_does_zetcd_98()
    {
        var client = await ConnectAsync();
        var reply = await client.DoAsync(
            Multi(Create("/broker", "x", ZkMode.Ephemeral), SetData("/broker", "x", version: 0))
        );
        var stat = reply.Results![1].Stat!;
        Assert.Equal(
            (reply.Zxid, reply.Zxid, 1, client.Session.Id),
            (stat.Czxid, stat.Mzxid, stat.Version, stat.EphemeralOwner)
        );
        Assert.Equal(stat, (await client.DoAsync(Exists("/broker"))).Stat);
    }

    [Fact]
    public async Task A_client_with_a_higher_zxid_gets_a_session_expired_reply_kazoo_42()
    {
        var old = new ZkSession(0x0100_0015_19b2_0000, new byte[16], 10_000);
        Assert.Equal(0, (await ConnectAsync(resume: old, lastZxid: 1L << 32)).Session.Id);
    }
}
