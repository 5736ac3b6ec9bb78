using PaxosStore.Testing;
using static PaxosStore.Testing.ZkError;
using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Api.Tests.ZooKeeper;

/// <summary>
/// Tests cases that the differential test cannot compare: expiring znodes and intended differences from ZooKeeper
/// 3.8.0.
/// </summary>
public sealed class ZooKeeperTreeTests : ZooKeeperTest
{
    private const string Stats = "/zookeeper/quota/q/zookeeper_stats";

    private static readonly ZkAcl[] Open = [ZkAcl.World()];

    private static readonly ZkRequest[] QuotaOfTwoNodes =
    [
        Create("/q"),
        Create("/zookeeper/quota/q"),
        Create("/zookeeper/quota/q/zookeeper_limits", "count=-1,bytes=-1=;countHardLimit=2"),
    ];

    [Theory]
    [InlineData(ZkOp.CreateContainer)]
    [InlineData(ZkOp.Create)]
    public async Task A_container_is_deleted_only_after_its_last_child_is_deleted(ZkOp op)
    {
        var client = await ConnectWithLongTimeoutAsync();
        foreach (var path in new[] { "/unused", "/emptied", "/refilled" })
        {
            await client.DoAsync(new ZkRequest(op, path, "", Open, ZkMode.Container));
        }

        await client.DoAsync(
            Create("/refilled/a"),
            Delete("/refilled/a"),
            Create("/refilled/b"),
            Create("/emptied/a"),
            Delete("/emptied/a")
        );
        await AssertDeletedAfterAsync(client, minutes: 2, "/emptied");
        Assert.Equal("refilled unused zookeeper", await ChildrenAsync(client, "/"));
        await client.DoAsync(Delete("/refilled/b"));
        await AssertDeletedAfterAsync(client, minutes: 2, "/refilled");
    }

    [Fact]
    public async Task A_ttl_node_expires_only_when_it_is_unmodified_and_has_no_children()
    {
        var client = await ConnectWithLongTimeoutAsync();
        foreach (var path in new[] { "/parent", "/renewed", "/replaced", "/old" })
        {
            await client.DoAsync(CreateTtl(path, 600_000));
        }

        await client.DoAsync(
            Create("/parent/c"),
            Delete("/replaced"),
            Create("/replaced"),
            CreateTtl("/short", 300_000)
        );
        await AssertDeletedAfterAsync(client, minutes: 7, "/short");
        await client.DoAsync(SetData("/renewed", ""), SetAcl("/old", Open));
        await AssertDeletedAfterAsync(client, minutes: 5, "/old");
        await client.DoAsync(Delete("/parent/c"));
        await AssertDeletedAfterAsync(client, minutes: 2, "/parent");
        await AssertDeletedAfterAsync(client, minutes: 5, "/renewed");
        Assert.Equal("replaced zookeeper", await ChildrenAsync(client, "/"));
    }

    [Fact]
    public async Task Watches_of_different_kinds_share_a_path_and_are_removed_by_kind()
    {
        var client = await ConnectAsync();
        await client.DoAsync(
            Create("/p"),
            AddWatch("/p", recursive: false),
            AddWatch("/p", recursive: true),
            GetData("/p", watch: true)
        );
        await client.DoAsync(SetData("/p", "x"), SetData("/p", "x"), Create("/p/a"));
        Assert.Equal(
            [DataChanged("/p"), DataChanged("/p"), Created("/p/a"), ChildrenChanged("/p")],
            client.TakeEvents()
        );
        Assert.Equal([NoWatcher], await PipelineAsync(client, RemoveWatches("/p", ZkWatchType.Data)));
        Assert.Equal([NoWatcher], await PipelineAsync(await ConnectAsync(), CheckWatches("/p", ZkWatchType.Any)));

        await client.DoAsync(
            RemoveWatches("/p", ZkWatchType.Persistent),
            Create("/p/b"),
            RemoveWatches("/p", ZkWatchType.Recursive),
            Create("/p/c")
        );
        Assert.Equal([Created("/p/b")], await client.EventsAsync());
    }

    [Fact]
    public async Task An_event_has_the_zxid_of_its_change()
    {
        var watcher = await ConnectAsync();
        var writer = await ConnectAsync();
        await watcher.DoAsync(AddWatch("/k", recursive: false));
        var zxid = (await writer.DoAsync(Create("/k"))).Zxid;
        Assert.Equal(ZkWire.Encode(-1, zxid, Ok, ZkEventType.Created, 3, "/k"), await watcher.ReceiveFrameAsync());
    }

    [Fact]
    public async Task An_auth_reply_follows_the_events_of_earlier_changes()
    {
        var watcher = await ConnectAsync();
        var writer = await ConnectAsync();
        await watcher.DoAsync(
            Create("/k"),
            Create("/large", new string('x', 1_000_000)),
            AddWatch("/k", recursive: false)
        );

        // The large unread reply blocks the connection, so the event is still pending when the auth request runs.
        var sent = await MonitorAsync("zk_packets_sent");
        await watcher.SendAsync(MultiRead([.. Enumerable.Repeat(GetData("/large"), 16)]), Auth("ann:1"));
        await UntilAsync(async () => await MonitorAsync("zk_packets_sent") > sent);
        await writer.DoAsync(SetData("/k", "x"));
        Assert.IsType<ZkReply>(await watcher.ReceiveAsync());
        Assert.Equal(DataChanged("/k"), await watcher.ReceiveAsync());
    }

    [Fact]
    public async Task A_create2_in_a_multi_has_its_stat()
    {
        var client = await ConnectAsync();
        var result = (
            await client.DoAsync(Multi(new ZkRequest(ZkOp.Create2, "/a", "x", Open, ZkMode.Persistent)))
        ).Results![0];
        Assert.Equal((ZkOp.Create2, (await client.DoAsync(Exists("/a"))).Stat), (result.Op, result.Stat));
    }

    [Fact]
    public async Task A_createTTL_without_a_ttl_is_an_ordinary_create() =>
        Assert.Equal(
            [Ok, Ok],
            await PipelineAsync(
                await ConnectAsync(),
                new(ZkOp.CreateTtl, "/a", "", Open, ZkMode.Persistent, -1L),
                Exists("/a")
            )
        );

    [Fact]
    public async Task A_new_acl_applies_to_the_next_pipelined_write() =>
        Assert.Equal(
            [Ok, Ok, NoAuth],
            await PipelineAsync(
                await ConnectAsync(),
                Create("/k"),
                SetAcl("/k", [ZkAcl.World(ZkAcl.Read)]),
                SetData("/k", "x")
            )
        );

    [Fact]
    public async Task Exists_needs_the_permission_to_read_and_sets_no_watch_without_it() =>
        Assert.Equal(
            [Ok, Ok, NoAuth, NoWatcher, NoNode],
            await PipelineAsync(
                await ConnectAsync(),
                Create("/k"),
                SetAcl("/k", [ZkAcl.World(ZkAcl.All ^ ZkAcl.Read)]),
                Exists("/k", watch: true),
                RemoveWatches("/k", ZkWatchType.Any),
                Exists("/k/missing")
            )
        );

    [Fact]
    public async Task A_quota_includes_pending_writes_and_rejects_only_when_enforced()
    {
        var client = await ConnectAsync(await AddHostAsync(options => options.EnforceQuota = true));
        await client.DoAsync([.. QuotaOfTwoNodes, Create(Stats)]);
        Assert.Equal(
            [Ok, QuotaExceeded],
            (await client.AskAsync(Multi(Create("/q/a"), Create("/q/b")))).Results!.Select(result => result.Error)
        );
        Assert.Equal([Ok, QuotaExceeded], await PipelineAsync(client, Create("/q/a"), Create("/q/b")));
        Assert.Equal(
            "count=3,bytes=2",
            (await (await ConnectAsync()).DoAsync(Create("/q/b", "xy"), GetData(Stats))).Data
        );
    }

    [Fact]
    public async Task A_quota_set_in_a_multi_counts_all_operations_of_that_multi()
    {
        var reply = await (await ConnectAsync()).DoAsync(
            Multi([.. QuotaOfTwoNodes, Create(Stats, "count=0,bytes=0"), Create("/q/a", "xy")]),
            GetData(Stats)
        );
        Assert.Equal("count=2,bytes=2", reply.Data);
    }

    [Fact]
    public async Task A_session_that_owns_a_quota_stats_node_can_be_closed()
    {
        await (await ConnectAsync()).DoAsync([
            .. QuotaOfTwoNodes,
            Create(Stats, "", ZkMode.Ephemeral),
            Create("/q/a", "", ZkMode.Ephemeral),
            CloseSession(),
        ]);
        Assert.Equal([NoNode, NoNode], await PipelineAsync(await ConnectAsync(), Exists(Stats), Exists("/q/a")));
    }

    /// <summary>
    /// Each setData copies the ACL into a new record, and one multi can contain 40,000 setData operations.
    /// </summary>
    [Fact]
    public async Task An_acl_can_list_a_hundred_users_but_cannot_be_a_megabyte()
    {
        ZkAcl[] users = [.. Enumerable.Range(0, 100).Select(i => ZkAcl.Digest($"service-account-{i}:secret"))];
        ZkAcl[] huge = [ZkAcl.World(), ZkAcl.Digest(new string('u', 1_000_000) + ":secret")];
        Assert.Equal(
            [Ok, InvalidAcl],
            await PipelineAsync(await ConnectAsync(), Create("/a", acl: users), Create("/b", acl: huge))
        );
    }

    /// <summary>
    /// Each setACL copies the data into a new record, so a batch has capacity for only five of these.
    /// </summary>
    [Fact]
    public async Task Pipelined_setACL_requests_on_a_large_node_are_split_into_several_commands()
    {
        var client = await ConnectAsync();
        await client.DoAsync(Create("/k", new string('x', 1_000_000)));
        var commands = 0;
        Store.BeforeCommand = _ => Interlocked.Increment(ref commands);
        Assert.All(await PipelineAsync(client, [.. Enumerable.Repeat(SetAcl("/k", Open), 20)]), error =>
            Assert.Equal(Ok, error)
        );
        Assert.InRange(commands, 4, int.MaxValue);
    }

    private async Task<ZkClient> ConnectWithLongTimeoutAsync() =>
        await ConnectAsync(await AddHostAsync(options => options.TickTime = TimeSpan.FromHours(1)));

    /// <summary>Advances log time and asserts that the znode, which must exist, is deleted.</summary>
    private async Task AssertDeletedAfterAsync(ZkClient client, int minutes, string path)
    {
        await client.DoAsync(Exists(path, watch: true));
        Store.TimeJump += TimeSpan.FromMinutes(minutes);
        Assert.Equal(Deleted(path), await client.ReceiveAsync());
    }
}
