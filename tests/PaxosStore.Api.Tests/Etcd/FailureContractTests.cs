using System.Net;
using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using V3Electionpb;
using V3Lockpb;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Etcd;

/// <summary>Tests the errors that clients receive when the store cannot serve a request.</summary>
public sealed class FailureContractTests : IAsyncLifetime
{
    private const string OutOfService = "etcdserver: this member is out of service; ask another member";

    private static readonly Metadata RequireLeader = new() { { "hasleader", "true" } };

    private ApiHost _api = null!;

    public async Task InitializeAsync() =>
        _api = await ApiHost.StartAsync(common: o => o.LeaderLossGrace = TimeSpan.FromMilliseconds(300));

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Theory]
    [InlineData(KvErrorCode.Overloaded, StatusCode.ResourceExhausted, "etcdserver: too many requests")]
    [InlineData(KvErrorCode.NoLeader, StatusCode.Unavailable, "etcdserver: no leader")]
    [InlineData(KvErrorCode.Timeout, StatusCode.Unavailable, "etcdserver: request timed out")]
    [InlineData(KvErrorCode.ClientSessionExpired, StatusCode.Unavailable, "etcdserver: request timed out")]
    [InlineData(KvErrorCode.LeaderChanged, StatusCode.Unavailable, "etcdserver: leader changed")]
    [InlineData(KvErrorCode.Stopped, StatusCode.Unavailable, "etcdserver: server stopped")]
    [InlineData(KvErrorCode.OutOfService, StatusCode.Unavailable, OutOfService)]
    [InlineData(KvErrorCode.Corrupt, StatusCode.DataLoss, "etcdserver: corrupt cluster")]
    [InlineData(KvErrorCode.NoSpace, StatusCode.ResourceExhausted, "etcdserver: mvcc: database space exceeded")]
    [InlineData(KvErrorCode.RequestTooLarge, StatusCode.InvalidArgument, "etcdserver: request is too large")]
    public async Task Store_failures_map_to_etcd_errors(KvErrorCode failure, StatusCode code, string text)
    {
        _api.Store.Fault = new KvException(failure);
        await AssertRpcErrorAsync(code, text, _api.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k") }));
        await AssertRpcErrorAsync(code, text, _api.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k") }));
        await AssertRpcErrorAsync(
            code,
            text,
            _api.Client.Lease.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = 1 })
        );
        using var keepAlive = _api.Client.Lease.LeaseKeepAlive();
        await keepAlive.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 1 });
        await AssertRpcErrorAsync(code, text, () => keepAlive.ResponseStream.MoveNext(default));

        // A serializable read needs no other member.
        await _api.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k"), Serializable = true });
    }

    [Fact]
    public async Task Every_store_error_code_maps_to_an_etcd_error()
    {
        // No request of etcd's API touches the catalog.
        foreach (
            var code in Enum.GetValues<KvErrorCode>()
                .Where(c => c is not (KvErrorCode.None or (>= KvErrorCode.NodeNotFound and <= KvErrorCode.QueryExists)))
        )
        {
            _api.Store.Fault = new KvException(code);
            var error = await Assert.ThrowsAsync<RpcException>(() => _api.Client.PutAsync("k"));

            // etcd also uses the status Unknown for this error only.
            Assert.Equal(code == KvErrorCode.UnhealthyCluster, error.StatusCode == StatusCode.Unknown);
            Assert.StartsWith("etcdserver: ", error.Status.Detail, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task An_expired_deadline_returns_DeadlineExceeded()
    {
        _api.Store.Stall = new TaskCompletionSource();
        var get = _api.Client.Kv.RangeAsync(
            new RangeRequest { Key = Bytes("k") },
            deadline: DateTime.UtcNow.AddMilliseconds(200)
        );
        var error = await Assert.ThrowsAsync<RpcException>(() => get.ResponseAsync);
        Assert.Equal(StatusCode.DeadlineExceeded, error.StatusCode);
        _api.Store.Stall.SetResult();
    }

    [Fact]
    public async Task Calls_that_require_a_leader_fail_without_one()
    {
        _api.Store.LeaderId = 0;
        const string text = "etcdserver: no leader";
        await AssertRpcErrorAsync(
            StatusCode.Unavailable,
            text,
            _api.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k"), Serializable = true }, RequireLeader)
        );
        using var watch = _api.Client.Watch.Watch(RequireLeader);
        await AssertRpcErrorAsync(StatusCode.Unavailable, text, () => watch.ResponseStream.MoveNext(default));
        var status = await _api.Client.Maintenance.StatusAsync(new StatusRequest());
        Assert.Equal([text], status.Errors);
    }

    [Fact]
    public async Task During_an_election_a_new_watch_begins_and_a_new_write_waits()
    {
        await using var api = await ApiHost.StartAsync(common: o => o.LeaderLossGrace = TimeSpan.FromHours(1));
        api.Store.LeaderId = 0;

        var put = api.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k") }, RequireLeader).ResponseAsync;
        using var watch = api.Client.Watch.Watch(RequireLeader);
        await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = Bytes("k") } });
        Assert.True(await watch.ResponseStream.MoveNext(default));
        Assert.False(put.IsCompleted);

        api.Store.LeaderId = InMemoryKvStore.Self;
        await put;
        Assert.True(await watch.ResponseStream.MoveNext(default));
        Assert.Single(watch.ResponseStream.Current.Events);
    }

    [Fact]
    public async Task A_waiter_at_a_partitioned_member_fails_at_once_and_leaves_the_queue_when_the_member_is_back()
    {
        var queue = new RangeOp(new KeyRange("lock/"u8.ToArray(), "lock0"u8.ToArray()));
        await _api.Client.Lock.LockAsync(new LockRequest { Name = Bytes("lock") });
        var lease = await _api.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 });
        var waiting = _api.Client.Lock.LockAsync(new LockRequest { Name = Bytes("lock"), Lease = lease.ID });
        await Poll.UntilAsync("the call waits", () => _api.Store.View.Range(queue).Count == 2);

        // The first attempt of the clean-up hangs, and then fails.
        var partition = _api.Store.Stall = new TaskCompletionSource();
        _api.Store.Outage = Outage.Partitioned;
        await Assert.ThrowsAsync<RpcException>(() => waiting.ResponseAsync.WaitAsync(TimeSpan.FromSeconds(30)));
        _api.Store.Stall = null;
        _api.Store.Outage = Outage.None;
        partition.SetException(new KvException(KvErrorCode.Timeout));

        await Poll.UntilAsync("the entry is gone", () => _api.Store.View.Range(queue).Count == 1);
    }

    [Theory]
    [InlineData(Outage.Lagging, false, OutOfService)]
    [InlineData(Outage.Lagging, true, OutOfService)]
    [InlineData(Outage.Partitioned, false, OutOfService)]
    [InlineData(Outage.Partitioned, true, "etcdserver: no leader")]
    public async Task An_outage_ends_a_watch_and_refuses_the_next(Outage outage, bool requiresLeader, string text)
    {
        var headers = requiresLeader ? RequireLeader : [];
        using var watch = _api.Client.Watch.Watch(headers);
        await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = Bytes("k") } });
        Assert.True(await watch.ResponseStream.MoveNext(default));

        _api.Store.Outage = outage;

        await AssertRpcErrorAsync(StatusCode.Unavailable, text, () => watch.ResponseStream.MoveNext(default));
        using var next = _api.Client.Watch.Watch(headers);
        await AssertRpcErrorAsync(StatusCode.Unavailable, text, () => next.ResponseStream.MoveNext(default));
    }

    [Fact]
    public async Task A_member_out_of_service_refuses_a_write_with_the_text_after_which_Go_repeats_it()
    {
        var revision = _api.Store.View.Revision;
        _api.Store.Outage = Outage.Lagging;

        var put = _api.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k") });

        await AssertRpcErrorAsync(StatusCode.Unavailable, "there is no connection available", put);
        Assert.Equal(revision, _api.Store.View.Revision);
    }

    [Theory]
    [InlineData("/v3/kv/put")]
    [InlineData("/v3/kv/range")]
    [InlineData("/v3/lease/keepalive")]
    public async Task The_gateway_of_a_member_out_of_service_hangs_up_so_that_Patroni_moves(string path)
    {
        _api.Store.Outage = Outage.Lagging;
        using var http = new HttpClient { BaseAddress = new Uri(_api.Endpoint) };
        using var body = new StringContent("{}");

        await Assert.ThrowsAsync<HttpRequestException>(() => http.PostAsync(path, body));

        using var status = await http.PostAsync("/v3/maintenance/status", body);
        Assert.Equal(HttpStatusCode.OK, status.StatusCode);
    }

    [Fact]
    public async Task All_probes_report_an_outage_and_none_asks_for_a_restart()
    {
        const string text = "this member is out of service: it is repairing many damaged values";
        _api.Store.Outage = Outage.Repairing;
        using var http = new HttpClient { BaseAddress = new Uri(_api.Endpoint) };

        foreach (var path in (string[])["/health", "/readyz"])
        {
            using var reply = await http.GetAsync(path);
            Assert.Equal(HttpStatusCode.ServiceUnavailable, reply.StatusCode);
            Assert.Contains(text, await reply.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        }

        Assert.Contains(text, (await _api.Client.Maintenance.StatusAsync(new StatusRequest())).Errors);
        Assert.Equal("NotServing", $"{(await _api.Client.Health.CheckAsync(new())).Status}");
        await http.GetStringAsync("/livez");
        await http.GetStringAsync("/health?serializable=true");
    }

    [Fact]
    public async Task Leader_loss_closes_only_the_streams_that_require_a_leader()
    {
        using var strict = _api.Client.Watch.Watch(RequireLeader);
        using var lenient = _api.Client.Watch.Watch();
        foreach (var stream in (AsyncDuplexStreamingCall<WatchRequest, WatchResponse>[])[strict, lenient])
        {
            await stream.RequestStream.WriteAsync(
                new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("k") } }
            );
            Assert.True(await stream.ResponseStream.MoveNext(default));
        }

        _api.Store.LeaderId = 0;
        await AssertRpcErrorAsync(StatusCode.Unavailable, "etcdserver: no leader", () =>
            strict.ResponseStream.MoveNext(default)
        );
        _api.Store.LeaderId = 1;
        await _api.Client.PutAsync("k");
        Assert.True(await lenient.ResponseStream.MoveNext(default));
    }

    [Fact]
    public async Task Leader_loss_fails_every_long_running_call_that_requires_a_leader()
    {
        await _api.Client.Lock.LockAsync(new LockRequest { Name = Bytes("lock") });
        var waiting = _api.Client.Lock.LockAsync(new LockRequest { Name = Bytes("lock") }, RequireLeader);
        var queue = new RangeOp(new KeyRange("lock/"u8.ToArray(), "lock0"u8.ToArray()));
        await Poll.UntilAsync("the call waits", () => _api.Store.View.Range(queue).Count >= 2);

        await _api.Client.Election.CampaignAsync(new CampaignRequest { Name = Bytes("vote") });
        using var observer = _api.Client.Election.Observe(new LeaderRequest { Name = Bytes("vote") }, RequireLeader);
        Assert.True(await observer.ResponseStream.MoveNext(default));
        using var keepAlive = _api.Client.Lease.LeaseKeepAlive(RequireLeader);
        await keepAlive.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 1 });
        Assert.True(await keepAlive.ResponseStream.MoveNext(default));

        _api.Store.LeaderId = 0;
        const string text = "etcdserver: no leader";
        await AssertRpcErrorAsync(StatusCode.Unavailable, text, waiting);
        await AssertRpcErrorAsync(StatusCode.Unavailable, text, () => observer.ResponseStream.MoveNext(default));
        await AssertRpcErrorAsync(StatusCode.Unavailable, text, () => keepAlive.ResponseStream.MoveNext(default));
    }

    [Fact]
    public async Task Shutdown_closes_streams_with_a_server_stopped_error()
    {
        using var watch = _api.Client.Watch.Watch();
        await watch.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("k") } }
        );
        Assert.True(await watch.ResponseStream.MoveNext(default));
        var stop = _api.StopAsync();
        var error = await Assert.ThrowsAsync<RpcException>(() =>
            watch.ResponseStream.MoveNext(default).WaitAsync(TimeSpan.FromSeconds(5))
        );

        // .NET's client sometimes notices the end of the connection before it has read the status.
        Assert.True(
            (error.StatusCode, error.Status.Detail) == (StatusCode.Unavailable, "etcdserver: server stopped")
                || error.Status.Detail.Contains("NO_ERROR", StringComparison.Ordinal),
            error.ToString()
        );
        await stop.WaitAsync(TimeSpan.FromSeconds(5));
    }

    [Fact]
    public async Task The_health_endpoint_reports_the_reason_for_a_failure()
    {
        using var http = new HttpClient { BaseAddress = new Uri(_api.Endpoint) };
        Assert.Equal("""{"health":"true","reason":""}""", await http.GetStringAsync("/health"));
        Assert.Equal("""{"etcdserver":"3.5.33","etcdcluster":"3.5.0"}""", await http.GetStringAsync("/version"));

        _api.Store.Fault = new KvException(KvErrorCode.Timeout);
        var reply = await http.GetAsync("/health");
        Assert.Equal(503, (int)reply.StatusCode);
        Assert.Equal(
            """{"health":"false","reason":"RANGE ERROR:etcdserver: request timed out"}""",
            await reply.Content.ReadAsStringAsync()
        );
        _api.Store.LeaderId = 0;
        reply = await http.GetAsync("/health");
        Assert.Equal("""{"health":"false","reason":"RAFT NO LEADER"}""", await reply.Content.ReadAsStringAsync());
        Assert.Equal(200, (int)(await http.GetAsync("/health?serializable=true")).StatusCode);
    }
}
