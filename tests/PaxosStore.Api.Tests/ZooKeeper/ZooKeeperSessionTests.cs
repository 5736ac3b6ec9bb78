using System.Buffers.Binary;
using System.Net;
using Etcdserverpb;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;
using static PaxosStore.Testing.ZkError;
using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Api.Tests.ZooKeeper;

/// <summary>Tests sessions, including their behavior when the store fails.</summary>
public sealed class ZooKeeperSessionTests : ZooKeeperTest
{
    [Fact]
    public async Task Resuming_with_a_wrong_password_does_not_affect_the_existing_connection()
    {
        var victim = await ConnectAsync();
        Assert.Equal(
            0,
            (await ConnectAsync(resume: victim.Session with { Password = (await ConnectAsync()).Session.Password }))
                .Session
                .Id
        );
        Assert.Equal([Ok], await PipelineAsync(victim, Create("/e", mode: ZkMode.Ephemeral)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_old_connection_of_a_moved_session_cannot_write(bool closes)
    {
        var old = await ConnectAsync();
        await old.DoAsync(Create("/e", mode: ZkMode.Ephemeral));
        var moved = await ConnectAsync(await AddHostAsync(), resume: old.Session);
        await Assert.ThrowsAnyAsync<IOException>(() => old.AskAsync(closes ? CloseSession() : Delete("/e")));
        Assert.Equal([Ok], await PipelineAsync(moved, SetData("/e", "x")));
    }

    [Theory]
    [InlineData(true, Ok)]
    [InlineData(false, AuthFailed)]
    public async Task Requests_after_closeSession_or_a_failed_auth_are_dropped(bool closes, ZkError error)
    {
        var last = closes ? CloseSession() : Auth("x", "nothing");
        Assert.Equal(
            [Ok, error, null],
            await PipelineAsync(await ConnectAsync(), Create("/before"), last, Create("/behind"))
        );
        Assert.Equal("before zookeeper", await ChildrenAsync(await ConnectAsync(), "/"));
    }

    [Theory]
    [InlineData(KvErrorCode.NoLeader)]
    [InlineData(KvErrorCode.Overloaded)]
    [InlineData(KvErrorCode.Timeout)]
    public async Task An_unavailable_store_closes_connections_but_keeps_sessions(KvErrorCode code)
    {
        var writer = await ConnectAsync();
        var syncer = await ConnectAsync();
        await writer.DoAsync(Create("/lock", mode: ZkMode.Ephemeral));
        Store.Fault = new KvException(code);
        Assert.Equal([null], await PipelineAsync(writer, SetData("/lock", "x")));
        Assert.Equal([null], await PipelineAsync(syncer, Sync()));
        await Assert.ThrowsAnyAsync<IOException>(() => ConnectAsync(resume: writer.Session));

        Store.Fault = null;
        Assert.Equal(
            [Ok],
            await PipelineAsync(await ConnectAsync(resume: writer.Session), SetData("/lock", "x", version: 0))
        );
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_session_outlasts_a_read_that_waits_for_memory()
    {
        const int PingXid = -2;
        Store.Memory.LimitBytes = 384 << 20;
        var host = await AddHostAsync(options => options.TickTime = TimeSpan.FromMilliseconds(500));
        var client = await ConnectAsync(host, timeoutMs: 3_000);
        await client.DoAsync(Create("/lock", mode: ZkMode.Ephemeral));
        var accounts = host.Services.GetRequiredService<ClientAccounts>();
        using var neighbour = new ConnectionAccount(accounts, new IPEndPoint(IPAddress.Loopback, 1), () => { });
        RequestAccount unread = null!;
        ExecutionContext.Run(ExecutionContext.Capture()!, _ => unread = new RequestAccount(neighbour), null);
        unread.Clock.Operation = "Read";
        unread.Memory.ChargeReply(60 << 20);

        // Eight pings take four seconds, which is longer than the session's timeout and its tick.
        await client.SendAsync(GetChildren("/"));
        for (var pings = 0; pings < 8; pings++)
        {
            Assert.Equal(PingXid, BinaryPrimitives.ReadInt32BigEndian(await client.ReceiveFrameAsync()));
        }

        unread.Dispose();
        Assert.Equal("lock zookeeper", await ChildrenAsync(await ConnectAsync(), "/"));
        while (BinaryPrimitives.ReadInt32BigEndian(await client.ReceiveFrameAsync()) is PingXid)
        {
            // More pings may precede the reply. A closed connection fails the test.
        }
    }

    [Fact]
    public async Task Writes_pipelined_after_a_lost_write_are_not_applied()
    {
        var client = await ConnectAsync();
        await client.DoAsync(Create("/p"));
        var commands = 0;
        Store.BeforeCommand = _ =>
        {
            if (Interlocked.Increment(ref commands) == 2)
            {
                throw new KvException(KvErrorCode.Timeout, KvOutcome.Unknown);
            }
        };
        var names = Enumerable.Range(1_000, 500).ToList();
        var errors = await PipelineAsync(
            client,
            [.. names.Select(name => name % 100 == 99 ? Sync() : Create($"/p/{name}"))]
        );

        var made = (await (await ConnectAsync()).DoAsync(GetChildren("/p"))).Names!.Select(int.Parse).Order().ToList();
        Assert.Null(errors[^1]);
        Assert.Equal(names.Where(name => name % 100 != 99).Take(made.Count), made);
        Assert.All(names.Where((name, i) => name % 100 != 99 && errors[i] == Ok), name => Assert.Contains(name, made));
    }

    /// <summary>
    /// After a ping reply, a client assumes that it holds its locks for two thirds of the session timeout.
    /// </summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_that_cannot_renew_a_session_stops_answering_pings_before_expiry()
    {
        var owner = await ConnectAsync(timeoutMs: 4_500);
        await owner.DoAsync(Create("/lock", mode: ZkMode.Ephemeral));
        Store.Stall = new TaskCompletionSource();
        var expiry = Store.View.NextLeaseDeadline!.Value;
        var answered = TimeSpan.Zero;
        await Assert.ThrowsAnyAsync<IOException>(() =>
            UntilAsync(async () =>
            {
                var sent = Store.LogTimeEstimate;
                await owner.DoAsync(Ping());
                answered = sent;
                return false;
            })
        );
        Assert.InRange(expiry - answered, TimeSpan.FromSeconds(3), TimeSpan.MaxValue);
        Store.Stall.SetResult();
    }

    [Fact]
    public async Task A_full_store_rejects_new_data_but_lets_clients_connect_read_and_delete()
    {
        await (await ConnectAsync()).DoAsync(Create("/a"), Create("/b"));
        Store.QuotaBytes = 1;
        var client = await ConnectAsync();
        Assert.Equal([ConnectionLoss], await PipelineAsync(client, Create("/c")));
        var errors = await PipelineAsync(client, Delete("/a"), SetData("/b", "x"), GetData("/b"), CloseSession());
        Assert.Equal([Ok, Ok, Ok, Ok], errors);
        Assert.Equal(AlarmKind.NoSpace, Assert.Single(Store.View.Alarms).Kind);
        Assert.Equal("b zookeeper", await ChildrenAsync(await ConnectAsync(), "/"));
    }

    [Fact]
    public async Task Etcd_clients_cannot_access_sessions_or_znodes()
    {
        var client = await ConnectAsync();
        await client.DoAsync(Create("/e", mode: ZkMode.Ephemeral), CreateTtl("/t", 600_000));
        using var etcd = new EtcdClient(Host.Http.OriginalString);
        var id = client.Session.Id;
        var all = Expect.Bytes("\0");
        const string unknown = "etcdserver: requested lease not found";

        Assert.Empty((await etcd.Lease.LeaseLeasesAsync(new LeaseLeasesRequest())).Leases);
        Assert.Equal(
            -1,
            (await etcd.Lease.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = id, Keys = true })).TTL
        );
        await Expect.AssertRpcErrorAsync(
            StatusCode.NotFound,
            unknown,
            etcd.Lease.LeaseRevokeAsync(new LeaseRevokeRequest { ID = id })
        );
        await Expect.AssertRpcErrorAsync(StatusCode.NotFound, unknown, () => etcd.PutAsync("k", lease: id));
        await Assert.ThrowsAsync<RpcException>(() =>
            etcd.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = 2 }).ResponseAsync
        );
        using var renewal = etcd.Lease.LeaseKeepAlive();
        await renewal.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id });
        Assert.True(await renewal.ResponseStream.MoveNext(default));
        Assert.Equal(0, renewal.ResponseStream.Current.TTL);
        Assert.Equal(0, (await etcd.Kv.RangeAsync(new RangeRequest { Key = all, RangeEnd = all })).Count);
        Assert.Equal(0, (await etcd.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = all, RangeEnd = all })).Deleted);

        await etcd.PutAsync("/k");
        Assert.Equal("e t zookeeper", await ChildrenAsync(client, "/"));
    }
}
