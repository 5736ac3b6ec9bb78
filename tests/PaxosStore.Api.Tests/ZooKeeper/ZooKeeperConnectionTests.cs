using PaxosStore.Testing;
using static PaxosStore.Testing.ZkError;
using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Api.Tests.ZooKeeper;

/// <summary>Tests framing, response order and misbehaving clients.</summary>
public sealed class ZooKeeperConnectionTests : ZooKeeperTest
{
    [Theory]
    [InlineData(0, Ok)]
    [InlineData(1, ConnectionLoss)]
    [InlineData(4_000_000, ConnectionLoss)]
    public async Task An_oversized_request_fails_without_closing_the_connection(int excess, ZkError error)
    {
        var client = await ConnectAsync();
        var data = new string('x', 1_048_575 - 8 - SetData("/k", "").Body.Length + excess);
        Assert.Equal([Ok, error, Ok], await PipelineAsync(client, Create("/k"), SetData("/k", data), Ping()));
        Assert.Equal(error == Ok ? data : "", (await client.DoAsync(GetData("/k"))).Data);
    }

    [Theory]
    [InlineData("ffffffff")]
    [InlineData("80000000")]
    [InlineData("00000000")]
    [InlineData("0000000700000001000000")]
    public async Task A_frame_without_a_header_ends_the_connection_but_not_the_session(string hex)
    {
        var client = await ConnectAsync();
        await client.SendBytesAsync(Convert.FromHexString(hex));
        Assert.Null(await client.ReceiveAsync());
        Assert.Equal(client.Session.Id, (await ConnectAsync(resume: client.Session)).Session.Id);
    }

    [Theory]
    [InlineData("ffffffff")]
    [InlineData("7fffffff")]
    [InlineData("000000080000000000000000")]
    [InlineData("0000001c0000000000000000000000000000271000000000000000007fffffff")]
    [InlineData("474554202f20485454502f312e310d0a0d0a")]
    public async Task An_invalid_handshake_closes_the_connection_without_a_reply(string hex)
    {
        using var client = await ZkClient.DialAsync(Host.Port);
        await client.SendBytesAsync(Convert.FromHexString(hex));
        Assert.Null(await client.ReceiveFrameAsync());
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Every_damaged_body_gets_a_reply_with_its_xid()
    {
        ZkRequest[] templates =
        [
            Create("/a"),
            CreateTtl("/a/b", 600_000),
            SetData("/a", "x"),
            SetAcl("/a/b", [new(31, "ip", "127.0.0.1/8")]),
            Delete("/a/b"),
            GetData("/a", true),
            GetChildren("/a", true),
            Exists("/a/b", true),
            GetAcl("/a"),
            Multi(Create("/a/c"), Check("/a", 0), Delete("/a/c")),
            MultiRead(GetData("/a")),
            SetWatches(1, ["/a"], ["/b"], ["/"]),
            AddWatch("/a", true),
            RemoveWatches("/a", ZkWatchType.Any),
            Sync(),
            new(ZkOp.GetEphemerals, "/"),
        ];
        var client = await ConnectAsync();
        var random = new Random(1);
        for (var xid = 1; xid <= 3_000; xid++)
        {
            var template = templates[xid % templates.Length];
            byte[] body = [.. template.Body];
            if (random.Next(4) == 0)
            {
                body = body[..random.Next(body.Length)];
            }
            else if (random.Next(2) == 0)
            {
                body[random.Next(body.Length)] = (byte)random.Next(256);
            }
            else
            {
                ZkWire
                    .Encode(random.GetItems([-1, -2, 0, int.MaxValue, int.MinValue], 1)[0])
                    .CopyTo(body, random.Next(body.Length - 3));
            }

            await client.SendBytesAsync([.. ZkWire.Encode(8 + body.Length, xid, template.Op), .. body]);

            var frame = await client.ReceiveFrameAsync();
            while (frame is [0xff, ..])
            {
                frame = await client.ReceiveFrameAsync();
            }

            Assert.True(
                frame.AsSpan().StartsWith(ZkWire.Encode(xid)),
                $"{template.Op} {Convert.ToHexString(body)} got no reply."
            );
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(1_000)]
    public async Task Requests_can_be_pipelined_after_the_handshake_in_fragments_of_any_size(int size)
    {
        using var client = await ZkClient.DialAsync(Host.Port);
        byte[] bytes = [.. ZkWire.Frame(0, 0L, 40_000, 0L, null), .. ZkWire.Frame(7, ZkOp.Create, Create("/a"))];
        foreach (var piece in bytes.Chunk(size))
        {
            await client.SendBytesAsync(piece);
        }

        Assert.Equal(36, (await client.ReceiveFrameAsync())!.Length);
        Assert.Equal(ZkWire.Encode(Ok, "/a"), (await client.ReceiveFrameAsync())![12..]);
    }

    [Fact]
    public async Task An_auth_request_is_answered_in_order_and_affects_only_later_requests()
    {
        var client = await ConnectAsync();
        await client.DoAsync(Create("/k", acl: [ZkAcl.Digest("ann:1")]));
        var creates = Enumerable.Repeat(Create("/n", mode: ZkMode.Sequential), 3_000).ToList();
        var errors = await PipelineAsync(
            client,
            [.. creates, SetData("/k", "x"), GetData("/k"), Auth("ann:1"), SetData("/k", "x"), GetData("/k")]
        );
        Assert.Equal([.. creates.Select(_ => Ok), NoAuth, NoAuth, Ok, Ok, Ok], errors);
    }

    [Fact]
    public async Task A_pipelined_read_sees_earlier_writes_but_not_later_writes()
    {
        var client = await ConnectAsync();
        await client.DoAsync(Create("/k", "0"));
        var sending = client.SendAsync(
            Enumerable.Range(1, 1_000).SelectMany(i => new[] { GetData("/k", watch: true), SetData("/k", $"{i}") })
        );
        for (var i = 0; i < 1_000; i++)
        {
            Assert.Equal($"{i}", Assert.IsType<ZkReply>(await client.ReceiveAsync()).Data);
            Assert.Equal(DataChanged("/k"), await client.ReceiveAsync());
            Assert.Equal(i + 1, Assert.IsType<ZkReply>(await client.ReceiveAsync()).Stat!.Version);
        }

        await sending;
    }

    /// <summary>
    /// A reconnecting client requests only changes after the zxid of its last reply. An event that is out of order with
    /// a reply would be lost or duplicated.
    /// </summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task Events_and_replies_arrive_in_zxid_order_under_concurrent_writes()
    {
        const int rounds = 300;
        ZkClient[] clients = [await ConnectAsync(), await ConnectAsync(), await ConnectAsync(await AddHostAsync())];
        await clients[0].DoAsync(Create("/k"));
        foreach (var client in clients)
        {
            await client.DoAsync(AddWatch("/k", recursive: false));
        }

        ZkRequest[] burst =
        [
            SetData("/k", "x"),
            Exists("/k"),
            Ping(),
            Create("/k"),
            SetData("/k", "y"),
            Sync(),
            GetData("/k"),
        ];
        var streams = await Task.WhenAll(
            clients.Select(async client =>
            {
                var replies = new List<(ZkReply Reply, int Events)>();
                var events = 0;
                while (replies.Count < rounds * burst.Length)
                {
                    if (replies.Count % burst.Length == 0)
                    {
                        await client.SendAsync(burst);
                    }

                    replies.Add(((await client.ReplyAsync())!, events += client.TakeEvents().Length));
                }

                return replies;
            })
        );

        var all = streams.SelectMany(stream => stream).ToList();
        var changes = all.Where(seen => seen.Reply.Op == ZkOp.SetData).Select(seen => seen.Reply.Stat!.Mzxid).ToList();
        foreach (var (reply, events) in all)
        {
            Assert.True(
                changes.Count(zxid => zxid <= reply.Zxid) == events && (reply.Stat?.Version ?? events) == events,
                $"{events} events before {reply}"
            );
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_slow_watcher_is_disconnected_without_blocking_writers()
    {
        Store.Memory.LimitBytes = 384 << 20;
        var longTimeoutHost = await AddHostAsync(options => options.TickTime = TimeSpan.FromHours(1));
        var slow = await ConnectAsync(longTimeoutHost);
        var writer = await ConnectAsync();
        var path = "/" + new string('p', 200_000);
        await slow.DoAsync(Create(path), AddWatch("/", recursive: true));
        await writer.DoAsync([.. Enumerable.Repeat(SetData(path, "x"), 500)]);
        Assert.Null(await slow.ReplyAsync());
        Assert.InRange(slow.TakeEvents().Length, 0, 499);
        Assert.Equal(slow.Session.Id, (await ConnectAsync(resume: slow.Session)).Session.Id);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_client_that_never_reads_its_replies_is_closed_and_loses_its_session()
    {
        var stalled = await ConnectAsync(timeoutMs: 4_000);
        var watcher = await ConnectAsync();
        await stalled.DoAsync(Create("/e", new string('x', 1_000_000), ZkMode.Ephemeral));
        await watcher.DoAsync(Exists("/e", watch: true));
        await stalled.SendAsync(Enumerable.Repeat(GetData("/e"), 1_000));
        Assert.Equal(Deleted("/e"), await watcher.ReceiveAsync());
        await UntilAsync(async () => await MonitorAsync("zk_num_alive_connections") == 1);
        Assert.InRange(await MonitorAsync("zk_packets_sent"), 1, 100);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Many_large_pipelined_reads_all_succeed()
    {
        var client = await ConnectAsync();
        await client.DoAsync(Create("/k", new string('x', 1_000_000)));
        Assert.All(await PipelineAsync(client, [.. Enumerable.Repeat(GetData("/k"), 100)]), error =>
            Assert.Equal(Ok, error)
        );
    }

    [Fact]
    public async Task Reconfig_returns_Unimplemented() =>
        Assert.Equal(
            [Unimplemented, Ok],
            await PipelineAsync(
                await ConnectAsync(),
                new(ZkOp.Reconfig, null, "3", null, -1L),
                GetData("/zookeeper/config")
            )
        );

    [Fact]
    public async Task A_check_outside_a_multi_is_answered() =>
        Assert.Equal([Ok, BadVersion], await PipelineAsync(await ConnectAsync(), Check("/", 0), Check("/", 1)));
}
