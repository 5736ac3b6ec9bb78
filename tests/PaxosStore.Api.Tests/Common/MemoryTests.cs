using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Runtime.InteropServices;
using System.Text;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Tests.Consul;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Diagnostics;
using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Common;

/// <summary>The clients of all three APIs share one memory account.</summary>
public sealed class MemoryTests : IAsyncLifetime, IDisposable
{
    private const int MiB = 1 << 20;
    private const int ManyKeys = 30_000;

    private ConsulHost _consul = null!;
    private ZooKeeperHost _others = null!;
    private EtcdClient _etcd = null!;

    private MemoryAccount Memory => _consul.Store.Memory;

    private ConsulClient Consul => new(_consul.Address);

    private static RangeRequest AllKeys => new() { Key = Bytes("consul/"), RangeEnd = Bytes("consul0") };

    public async Task InitializeAsync()
    {
        _consul = await ConsulHost.StartAsync();
        _others = await ZooKeeperHost.StartAsync(_consul.Store);
        _etcd = new EtcdClient(_others.Http.ToString());

        // The clients get 24 MiB of it.
        Memory.LimitBytes = 128 * MiB;
    }

    public async Task DisposeAsync()
    {
        await _others.DisposeAsync();
        await _consul.DisposeAsync();
    }

    public void Dispose() => _etcd.Dispose();

    [Fact]
    public async Task A_waiting_write_keeps_no_old_values()
    {
        var store = _consul.Store;
        await _etcd.PutAsync("large", new string('x', 100_000));
        var value = TrackValue();
        var stall = store.Stall = new TaskCompletionSource();
        var waiting = _etcd.PutAsync("waiting");
        await store.Stalled.Task;
        store.Stall = null;

        await _etcd.PutAsync("large");
        await store.ExecuteAsync(new CompactCommand(store.View.Revision), default);

        // The store frees compacted history with later writes.
        for (var round = 0; round < 100 && value.IsAlive; round++)
        {
            await _etcd.PutAsync("other");
            GC.Collect();
        }

        Assert.False(value.IsAlive);
        stall.SetResult();
        await waiting;

        WeakReference TrackValue()
        {
            var stored = store.View.Range(new RangeOp(KeyRange.SingleKey("large"u8.ToArray()))).Kvs[0].Value;
            Assert.True(MemoryMarshal.TryGetArray(stored, out var buffer));
            return new WeakReference(buffer.Array);
        }
    }

    [Fact]
    public async Task A_sort_by_value_that_can_never_fit_gets_an_error_that_says_so_and_is_reported()
    {
        await PutAsync(keys: 30, valueBytes: MiB);
        using var json = new EtcdClient(_others.Http.GetLeftPart(UriPartial.Authority), overJson: true);
        var sorted = new RangeRequest(AllKeys) { SortTarget = RangeRequest.Types.SortTarget.Value };

        foreach (var client in new[] { _etcd, json })
        {
            var error = await Assert.ThrowsAsync<RpcException>(async () => await client.Kv.RangeAsync(sorted));
            Assert.Contains("read fewer keys at once", error.Status.Detail, StringComparison.Ordinal);
        }

        Assert.Equal([new(RefusalCause.Memory, 2)], _others.Services.GetRequiredService<RefusalLog>().GetRecent());
        await WaitUntilReleasedAsync();
    }

    [Fact]
    public async Task The_keys_that_a_write_returns_are_charged_like_those_of_a_read()
    {
        await PutAsync(ManyKeys, valueBytes: 0);
        var txn = new TxnRequest
        {
            Success =
            {
                new RequestOp { RequestPut = new PutRequest { Key = Bytes("key") } },
                new RequestOp { RequestRange = AllKeys },
            },
        };
        Assert.Equal(ManyKeys, (await _etcd.Kv.TxnAsync(txn)).Responses[1].ResponseRange.Kvs.Count);

        // The clients get 6 MiB, which holds the encoded reply, but not its objects.
        Memory.LimitBytes = 64 * MiB;
        var error = await Assert.ThrowsAsync<RpcException>(async () => await _etcd.Kv.TxnAsync(txn));

        Assert.Contains("the write was applied", error.Status.Detail, StringComparison.Ordinal);
        await WaitUntilReleasedAsync();
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_list_of_events_is_charged_for_one_filter_at_a_time()
    {
        for (var number = 0; number < 60; number++)
        {
            await Consul.SendAsync($"PUT event/fire/deploy?node=.*|web-server-{number}.prod");
        }

        Assert.Contains("web-server-59", (await Consul.SendAsync("GET event/list")).Body, StringComparison.Ordinal);
        await WaitUntilReleasedAsync();
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_client_that_does_not_read_its_reply_is_evicted_for_one_that_does()
    {
        await PutAsync(keys: 1, valueBytes: 10 * MiB);
        using var stalled = await ZkClient.DialAsync(_consul.Address.Port);
        await stalled.SendBytesAsync("GET /v1/kv/?recurse HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"u8.ToArray());
        await Poll.UntilAsync("the reply waits", () => Memory.HeldBytes > 14 * MiB);

        await Poll.UntilAsync("the range is answered", async () =>
        {
            var error = await Record.ExceptionAsync(async () => await _etcd.Kv.RangeAsync(AllKeys));
            Assert.True(error is null or RpcException { StatusCode: StatusCode.ResourceExhausted }, $"{error}");
            return error is null;
        });

        Assert.Contains(_consul.Warnings, line => line.Contains("closed the connection", StringComparison.Ordinal));
        await WaitUntilReleasedAsync();
    }

    [Theory]
    [InlineData("etcd")]
    [InlineData("Consul")]
    [InlineData("ZooKeeper")]
    public async Task A_read_waits_for_the_places_of_an_earlier_reply(string api)
    {
        await PutAsync(keys: 3, valueBytes: MiB / 2);
        using var znodes = await ZkClient.ConnectAsync(_others.Port);
        await znodes.DoAsync(ZkRequest.Create("/large"), ZkRequest.SetData("/large", new string('x', 1_000_000)));

        // The member releases the memory of that request only after it has sent the reply.
        await WaitUntilReleasedAsync();
        (IServiceProvider Services, string Operation, Func<Task> Run) read = api switch
        {
            "etcd" => (_others.Services, "/etcdserverpb.KV/Range", () => _etcd.Kv.RangeAsync(AllKeys).ResponseAsync),
            "Consul" => (_consul.Services, "Consul list", () => Consul.OkAsync("GET kv/?recurse")),
            _ => (_others.Services, "Read", () => znodes.DoAsync(ZkRequest.GetData("/large"))),
        };
        var accounts = read.Services.GetRequiredService<ClientAccounts>();
        using var connection = new ConnectionAccount(accounts, new IPEndPoint(IPAddress.Loopback, 1), () => { });
        using var earlier = new RequestAccount(connection);
        earlier.Clock.Operation = read.Operation;
        earlier.Memory.ChargeReply(20 * MiB);

        var reading = read.Run();
        await Poll.UntilAsync("the read waits", () => accounts.Reads.WaitingCount == 1);
        await _etcd.Kv.RangeAsync(new RangeRequest { Key = Bytes("other") });
        earlier.Memory.EndReply();

        await reading;
        Assert.Empty(accounts.Log.GetRecent());
    }

    [Fact]
    public async Task A_query_that_waits_for_a_change_of_a_large_service_keeps_no_place()
    {
        var tags = string.Join(',', Enumerable.Repeat("\"\"", 50_000));
        await Consul.OkAsync($$"""PUT agent/service/register {"Name":"web","Tags":[{{tags}}]}""");
        var hash = (await Consul.OkAsync("GET agent/service/web")).Json["ContentHash"];
        await WaitUntilReleasedAsync();
        var waiting = new List<Task>();

        // Each query keeps more than 1.5 MiB, so the places of one caller would suffice for two of them.
        while (waiting.Count < 6)
        {
            waiting.Add(Consul.OkAsync($"GET agent/service/web?hash={hash}"));
            await Poll.UntilAsync("the query has read", () => Memory.HeldBytes > waiting.Count * 1.5 * MiB);
        }

        await Consul.OkAsync("""PUT agent/service/register {"Name":"web"}""");
        await Task.WhenAll(waiting);
    }

    [Fact]
    public async Task A_reply_that_waits_in_a_WebSocket_stays_charged()
    {
        await PutAsync(keys: 1, valueBytes: 8 * MiB);
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws://{_others.Http.Authority}/v3/kv/range"), CancellationToken.None);
        var request = Encoding.UTF8.GetBytes(JsonFormatter.Default.Format(AllKeys));
        await socket.SendAsync(request, WebSocketMessageType.Text, endOfMessage: true, CancellationToken.None);

        var first = await socket.ReceiveAsync(new byte[1], CancellationToken.None);

        Assert.False(first.EndOfMessage);
        Assert.InRange(Memory.HeldBytes, 10 * MiB, Memory.CapacityBytes);
    }

    [Fact]
    public async Task A_frame_that_waits_in_a_WebSocket_is_charged_with_its_copies()
    {
        Memory.LimitBytes = 1024 * MiB;
        await PutAsync(keys: 22, valueBytes: MiB / 4);
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws://{_others.Http.Authority}/v3/kv/range"), CancellationToken.None);
        var request = Encoding.UTF8.GetBytes(JsonFormatter.Default.Format(AllKeys));
        await socket.SendAsync(request, WebSocketMessageType.Text, endOfMessage: true, CancellationToken.None);

        await socket.ReceiveAsync(new byte[1], CancellationToken.None);

        Assert.InRange(Memory.HeldBytes, 30 * MiB, Memory.CapacityBytes);
        socket.Abort();
        await WaitUntilReleasedAsync();
    }

    [Fact]
    public async Task The_large_services_of_one_application_do_not_block_the_lists_of_the_others()
    {
        await Consul.OkAsync("""PUT agent/service/register {"Name":"web"}""");
        var web = new CatalogView(_consul.Store.View).Services.Single().Record;
        var node = new CatalogView(_consul.Store.View).Node(web.Node)!.Record;
        for (var i = 0; i < 60; i++)
        {
            var large = web with { Id = $"{i}", Name = "large", Tags = [.. Enumerable.Repeat("a", 20_000)] };
            await _consul.Store.ExecuteAsync(new CatalogRegisterCommand(node, true, large, [], true, false), default);
        }

        using var http = new HttpClient { BaseAddress = _consul.Address };
        Assert.Contains(
            "\"large\":[\"a\"]",
            await http.GetStringAsync("/v1/catalog/services"),
            StringComparison.Ordinal
        );
        Assert.Contains(
            "passing",
            await http.GetStringAsync("/v1/agent/health/service/name/web"),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task The_patterns_of_a_filter_are_charged_before_they_are_compiled()
    {
        var clause = "Node matches \"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWX\"";
        var filter = Uri.EscapeDataString(string.Join(" or ", Enumerable.Repeat(clause, 16)));

        await Consul.FailsAsync($"GET catalog/nodes?filter={filter}", 500, "The store is overloaded");
    }

    [Fact]
    public async Task A_long_DNS_query_is_charged_before_it_is_read()
    {
        Memory.LimitBytes = 2 * MiB;
        byte[] query = [0xFF, 0xFF];
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(_consul.DnsEndPoint);

        await socket.SendAsync(query);

        var refusals = _consul.Services.GetRequiredService<RefusalLog>();
        await Poll.UntilAsync("it is refused", () => refusals.GetRecent().Contains(new(RefusalCause.Memory, 1)));
        await WaitUntilReleasedAsync();
    }

    [Fact]
    public async Task A_member_of_512_MB_has_capacity_for_10000_idle_connections()
    {
        const int Connections = 100;
        Memory.LimitBytes = 384 * MiB;
        var clients = new List<ZkClient>();
        for (var i = 0; i < Connections; i++)
        {
            clients.Add(await ZkClient.ConnectAsync(_others.Port));
            await clients[^1].DoAsync(ZkRequest.Ping());
        }

        Assert.InRange(Memory.HeldBytes / Connections, 8 << 10, Memory.CapacityBytes / 10_000);
        clients.ForEach(client => client.Dispose());
    }

    [Fact]
    public async Task The_read_ahead_of_a_blocking_query_is_charged_when_its_client_uses_it()
    {
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(_consul.Address.Host, _consul.Address.Port);
        await socket.SendAsync("GET /v1/kv/a?index=999 HTTP/1.1\r\nHost: a\r\n\r\n"u8.ToArray());
        await Poll.UntilAsync("only the query is charged", () => Memory.HeldBytes is > 20 << 10 and < 32 << 10);

        await socket.SendAsync("GET "u8.ToArray());

        await Poll.UntilAsync("the read-ahead is charged", () =>
            Memory.HeldBytes > ConnectionAccount.ReadAheadBytes + (20 << 10)
        );
    }

    [Fact]
    public async Task A_flood_of_wrong_passwords_does_not_make_another_caller_fail()
    {
        var passwords = new Passwords(Options.Create(new CommonOptions { BcryptCost = 6 }));
        using var attacker = new TestRequest();
        var hash = await passwords.HashAsync("secret", attacker.Account, CancellationToken.None);
        using var leaves = new CancellationTokenSource();
        var guesses = Task.WhenAll(
            Enumerable
                .Range(0, 400)
                .Select(i => passwords.VerifyAsync($"guess {i}", hash, attacker.Account, leaves.Token).AsTask())
        );
        using var connection = OpenConnection();

        // The request ends first, or the allocation meter would count the cancellation of the guesses against it.
        using (var account = connection.OpenRequest())
        {
            Assert.True(await passwords.VerifyAsync("secret", hash, account, CancellationToken.None));
        }

        await leaves.CancelAsync();
        Assert.False(await Record.ExceptionAsync(() => guesses) is KvException);
    }

    [Fact]
    public async Task A_watcher_is_not_charged_for_previous_values_that_it_does_not_receive()
    {
        await PutAsync(keys: 30, valueBytes: MiB);
        using var stream = _etcd.Watch.Watch();
        var create = new WatchCreateRequest { Key = AllKeys.Key, RangeEnd = AllKeys.RangeEnd };
        await stream.RequestStream.WriteAsync(new() { CreateRequest = create });
        Assert.True(await stream.ResponseStream.MoveNext());

        await _etcd.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = AllKeys.Key, RangeEnd = AllKeys.RangeEnd });

        Assert.True(await stream.ResponseStream.MoveNext());
        Assert.Equal(30, stream.ResponseStream.Current.Events.Count);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Watchers_whose_events_do_not_fit_at_once_wait_for_their_turn()
    {
        var clients = Enumerable.Range(0, 10).Select(_ => new EtcdClient(_others.Http.ToString())).ToList();
        var streams = clients.ConvertAll(client => client.Watch.Watch());
        foreach (var stream in streams)
        {
            await stream.RequestStream.WriteAsync(
                new()
                {
                    CreateRequest = new() { Key = AllKeys.Key, RangeEnd = AllKeys.RangeEnd },
                }
            );
            Assert.True(await stream.ResponseStream.MoveNext());
        }

        await PutAsync(keys: 8, valueBytes: MiB);

        await Task.WhenAll(streams.Select(stream => stream.ResponseStream.MoveNext()));
        Assert.All(streams, stream => Assert.Equal(8, stream.ResponseStream.Current.Events.Count));
        clients.ForEach(client => client.Dispose());
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Watchers_of_one_large_delete_do_not_wait_for_each_other_forever()
    {
        const int Keys = 20_000;
        for (var first = 0; first < Keys; first += 100)
        {
            await _etcd.Kv.TxnAsync(Txn(Enumerable.Range(first, 100).Select(key => Put($"many/{key}"))));
        }

        var address = _others.Http.GetLeftPart(UriPartial.Authority);
        var clients = Enumerable.Range(0, 5).Select(_ => new EtcdClient(address, overJson: true)).ToList();
        var create = new WatchRequest
        {
            CreateRequest = new() { Key = Bytes("many/"), RangeEnd = Bytes("many0") },
        };
        var streams = clients.ConvertAll(client => client.Watch.Watch());
        foreach (var stream in streams)
        {
            await stream.RequestStream.WriteAsync(create);
            Assert.True(await stream.ResponseStream.MoveNext());
        }

        await _etcd.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("many/"), RangeEnd = Bytes("many0") });

        await Task.WhenAll(streams.Select(stream => stream.ResponseStream.MoveNext()))
            .WaitAsync(TimeSpan.FromMinutes(1));
        Assert.All(streams, stream => Assert.Equal(Keys, stream.ResponseStream.Current.Events.Count));
        streams.ForEach(stream => stream.Dispose());
        clients.ForEach(client => client.Dispose());
    }

    [Fact]
    public async Task Watches_are_refused_when_the_account_is_full_and_released_with_their_stream()
    {
        var create = new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFrom(new byte[100_000]) } };
        using (var stream = _etcd.Watch.Watch())
        {
            var created = 0;
            do
            {
                await stream.RequestStream.WriteAsync(create);
                Assert.True(await stream.ResponseStream.MoveNext());
            } while (!stream.ResponseStream.Current.Canceled && ++created < 1_000);

            Assert.InRange(created, 50, 100);
            Assert.Contains("too many requests", stream.ResponseStream.Current.CancelReason, StringComparison.Ordinal);
        }

        await WaitUntilReleasedAsync();
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Znode_watches_close_their_connection_when_the_account_is_full()
    {
        using var client = await ZkClient.ConnectAsync(_others.Port);
        var path = "/" + new string('p', 500_000);

        await Assert.ThrowsAnyAsync<IOException>(async () =>
        {
            for (var i = 0; i < 40; i++)
            {
                await client.AskAsync(ZkRequest.Exists(path + i, watch: true));
            }
        });

        await WaitUntilReleasedAsync();
    }

    [Fact]
    public void A_znode_watcher_shrinks_its_queue_when_it_releases_its_charge()
    {
        using var connection = OpenConnection();
        using var account = connection.OpenRequest();
        var table = new WatchTable(_consul.Store, _consul.Services.GetRequiredService<IHostApplicationLifetime>());
        var watcher = new Watcher(table, 1, new ClientIdentity(IPAddress.Loopback, null, null), account, position: 1);
        var paths = Enumerable.Range(0, 1_000).Select(number => $"/{number}").ToList();
        EnqueueEvents();
        watcher.Send(new JuteWriter(), long.MaxValue);

        // A queue that had kept its size would not grow again.
        var allocated = GC.GetAllocatedBytesForCurrentThread();
        EnqueueEvents();
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocated, 16 * paths.Count, long.MaxValue);

        void EnqueueEvents() => paths.ForEach(path => watcher.Enqueue(1, ZnodeChange.Created, path));
    }

    [Fact]
    public async Task A_report_of_znode_paths_that_would_not_fit_is_refused()
    {
        using var client = await ZkClient.ConnectAsync(_others.Port);
        for (var number = 0; number < 4; number++)
        {
            await client.DoAsync(ZkRequest.Create($"/{number}".PadRight(500_000, 'p'), mode: ZkMode.Ephemeral));
        }

        Assert.Contains("too large", await ZkClient.WordAsync(_others.Port, "dump"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_ZooKeeper_request_that_arrives_in_small_pieces_is_charged()
    {
        using var slow = await ZkClient.ConnectAsync(_others.Port);
        using var other = await ZkClient.ConnectAsync(_others.Port);
        var frame = UnfinishedRequest(50_000);
        await Task.WhenAll(slow.DoAsync(ZkRequest.Ping()), other.DoAsync(ZkRequest.Ping()));
        var before = Memory.HeldBytes;

        foreach (var piece in frame.Chunk(200))
        {
            // The round trip keeps the pieces apart.
            await slow.SendBytesAsync(piece);
            await other.DoAsync(ZkRequest.Ping());
        }

        await Poll.UntilAsync("the pieces are charged", () => Memory.HeldBytes - before > 40_000);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Unfinished_requests_without_credentials_do_not_evict_that_of_a_user()
    {
        await _etcd.Auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "secret" });
        await _etcd.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await _etcd.Auth.AuthEnableAsync(new AuthEnableRequest());
        using var user = await ZkClient.ConnectAsync(_others.Port);
        await user.DoAsync(ZkRequest.Auth("root:secret"), ZkRequest.Exists("/"));
        await user.SendBytesAsync(UnfinishedRequest(1_000_000));
        await Poll.UntilAsync("the request is charged", () => Memory.HeldBytes > 900_000);

        var flood = await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => ZkClient.ConnectAsync(_others.Port)));
        await Task.WhenAll(
            flood.Select(client => Record.ExceptionAsync(() => client.SendBytesAsync(UnfinishedRequest(MiB / 2))))
        );
        await Task.WhenAny(flood.Select(client => Record.ExceptionAsync(client.ReceiveFrameAsync)));

        // A large request may not grow while many closed connections still hold their memory.
        Array.ForEach(flood, client => client.Dispose());
        await Poll.UntilAsync("the flood has ended", () => Memory.HeldBytes < 4 * MiB);
        await user.SendBytesAsync(new byte[4]);
        Assert.NotNull(await user.ReceiveFrameAsync());
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_request_of_many_empty_fields_is_refused_before_it_is_decoded()
    {
        var txn = new TxnRequest { Compare = { Enumerable.Repeat(new Compare(), 500_000) } };

        await AssertRpcErrorAsync(
            StatusCode.ResourceExhausted,
            "etcdserver: too many requests",
            _etcd.Kv.TxnAsync(txn)
        );
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_read_of_many_keys_returns_them_all_and_releases_its_memory()
    {
        await PutAsync(ManyKeys, valueBytes: 1);

        Assert.Equal(ManyKeys, (await _etcd.Kv.RangeAsync(AllKeys)).Kvs.Count);
        Assert.Equal(ManyKeys, (await Consul.OkAsync("GET kv/?recurse&index=99&wait=10ms")).Json.AsArray().Count);
        var tree = await Consul.OkAsync("""PUT txn [{"KV":{"Verb":"get-tree","Key":"k"}}]""");
        Assert.Equal(ManyKeys, tree.Json["Results"]!.AsArray().Count);
        using var stream = _etcd.Watch.Watch();
        await stream.RequestStream.WriteAsync(
            new()
            {
                CreateRequest = new()
                {
                    Key = AllKeys.Key,
                    RangeEnd = AllKeys.RangeEnd,
                    StartRevision = 1,
                },
            }
        );
        Assert.True(await stream.ResponseStream.MoveNext() && await stream.ResponseStream.MoveNext());
        Assert.Equal(ManyKeys, stream.ResponseStream.Current.Events.Count);
        await WaitUntilReleasedAsync();
    }

    [Fact]
    public async Task A_znode_write_that_changes_nothing_never_reaches_the_log()
    {
        using var client = await ZkClient.ConnectAsync(_others.Port);
        await client.DoAsync(ZkRequest.Create("/read-only", acl: [ZkAcl.World(ZkAcl.Read)]));
        var writes = 0;
        _consul.Store.BeforeCommand = command => writes += command is ZnodeWriteCommand or Kv.SequenceCommand ? 1 : 0;

        Assert.Equal(ZkError.NoAuth, (await client.AskAsync(ZkRequest.SetData("/read-only", "x"))).Error);
        Assert.Equal(ZkError.NoAuth, (await client.AskAsync(ZkRequest.Create("/read-only/child"))).Error);
        Assert.Equal(ZkError.NoNode, (await client.AskAsync(ZkRequest.Delete("/missing"))).Error);
        await client.DoAsync(ZkRequest.Multi(), ZkRequest.Multi(ZkRequest.Check("/read-only", 0)));
        Assert.Equal(0, writes);

        await client.DoAsync(ZkRequest.Delete("/read-only"));
        Assert.Equal(1, writes);
    }

    private static byte[] UnfinishedRequest(int bytes)
    {
        var frame = new byte[bytes];
        BinaryPrimitives.WriteInt32BigEndian(frame, bytes);
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(8), (int)ZkOp.Ping);
        return frame;
    }

    private ConnectionAccount OpenConnection() =>
        new(_consul.Services.GetRequiredService<ClientAccounts>(), new IPEndPoint(IPAddress.Loopback, 1), () => { });

    private async Task PutAsync(int keys, int valueBytes)
    {
        var value = new byte[valueBytes];
        var puts = Enumerable.Range(0, keys).Select(i => new PutOp(Encoding.UTF8.GetBytes($"consul/k{i}"), value));
        await _consul.Store.ExecuteAsync(new WriteCommand(new TxnOp([], [.. puts], [])), CancellationToken.None);
    }

    /// <summary>Only the fixed cost of the open connections may remain.</summary>
    private Task WaitUntilReleasedAsync() =>
        Poll.UntilAsync("the memory is released", () => Memory.HeldBytes < MiB / 2);
}
