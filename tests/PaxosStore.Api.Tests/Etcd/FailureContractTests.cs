using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;
using V3Electionpb;
using V3Lockpb;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Etcd;

/// <summary>Tests the errors that clients receive when the store cannot serve a request.</summary>
public sealed class FailureContractTests : IAsyncLifetime
{
    private static readonly Metadata RequireLeader = new() { { "hasleader", "true" } };

    private ApiHost api = null!;

    public async Task InitializeAsync() =>
        api = await ApiHost.StartAsync(common: o => o.LeaderLossGrace = TimeSpan.FromMilliseconds(300));

    public async Task DisposeAsync() => await api.DisposeAsync();

    [Theory]
    [InlineData(KvErrorCode.Overloaded, StatusCode.ResourceExhausted, "etcdserver: too many requests")]
    [InlineData(KvErrorCode.NoLeader, StatusCode.Unavailable, "etcdserver: no leader")]
    [InlineData(KvErrorCode.Timeout, StatusCode.Unavailable, "etcdserver: request timed out")]
    [InlineData(KvErrorCode.ClientSessionExpired, StatusCode.Unavailable, "etcdserver: request timed out")]
    [InlineData(KvErrorCode.LeaderChanged, StatusCode.Unavailable, "etcdserver: leader changed")]
    [InlineData(KvErrorCode.Stopped, StatusCode.Unavailable, "etcdserver: server stopped")]
    [InlineData(KvErrorCode.Corrupt, StatusCode.DataLoss, "etcdserver: corrupt cluster")]
    [InlineData(KvErrorCode.NoSpace, StatusCode.ResourceExhausted, "etcdserver: mvcc: database space exceeded")]
    [InlineData(KvErrorCode.RequestTooLarge, StatusCode.InvalidArgument, "etcdserver: request is too large")]
    public async Task Failures_of_the_store_have_etcds_words(KvErrorCode failure, StatusCode code, string text)
    {
        api.Store.Fault = new KvException(failure, KvOutcome.Unknown);
        await ErrorAsync(code, text, api.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k") }));
        await ErrorAsync(code, text, api.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k") }));
        await ErrorAsync(code, text, api.Client.Lease.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = 1 }));
        using var keepAlive = api.Client.Lease.LeaseKeepAlive();
        await keepAlive.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 1 });
        await ErrorAsync(code, text, () => keepAlive.ResponseStream.MoveNext(default));

        // A serializable read needs no other member.
        await api.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k"), Serializable = true });
    }

    [Fact]
    public async Task Every_error_code_of_the_store_has_an_answer()
    {
        // No request of etcd's API touches the catalog.
        foreach (
            var code in Enum.GetValues<KvErrorCode>()
                .Where(c =>
                    c is not (KvErrorCode.None or (>= KvErrorCode.NodeNotFound and <= KvErrorCode.SessionNotFound))
                )
        )
        {
            api.Store.Fault = new KvException(code);
            var error = await Assert.ThrowsAsync<RpcException>(() => api.Client.PutAsync("k"));

            // etcd also uses the status Unknown for this error only.
            Assert.Equal(code == KvErrorCode.UnhealthyCluster, error.StatusCode == StatusCode.Unknown);
            Assert.StartsWith("etcdserver: ", error.Status.Detail, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_deadline_passes_as_such()
    {
        api.Store.Stall = new TaskCompletionSource();
        var put = api.Client.Kv.PutAsync(
            new PutRequest { Key = Bytes("k") },
            deadline: DateTime.UtcNow.AddMilliseconds(200)
        );
        var error = await Assert.ThrowsAsync<RpcException>(() => put.ResponseAsync);
        Assert.Equal(StatusCode.DeadlineExceeded, error.StatusCode);
        api.Store.Stall.SetResult();
    }

    [Fact]
    public async Task Calls_that_require_a_leader_fail_without_one()
    {
        api.Store.LeaderId = 0;
        const string text = "etcdserver: no leader";
        await ErrorAsync(
            StatusCode.Unavailable,
            text,
            api.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k"), Serializable = true }, RequireLeader)
        );
        using var watch = api.Client.Watch.Watch(RequireLeader);
        await ErrorAsync(StatusCode.Unavailable, text, () => watch.ResponseStream.MoveNext(default));
        var status = await api.Client.Maintenance.StatusAsync(new StatusRequest());
        Assert.Equal([text], status.Errors);
    }

    [Fact]
    public async Task Streams_that_require_a_leader_end_when_it_stays_away_and_others_stay()
    {
        using var strict = api.Client.Watch.Watch(RequireLeader);
        using var lenient = api.Client.Watch.Watch();
        foreach (var stream in (AsyncDuplexStreamingCall<WatchRequest, WatchResponse>[])[strict, lenient])
        {
            await stream.RequestStream.WriteAsync(
                new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("k") } }
            );
            Assert.True(await stream.ResponseStream.MoveNext(default));
        }

        api.Store.LeaderId = 0;
        await ErrorAsync(StatusCode.Unavailable, "etcdserver: no leader", () =>
            strict.ResponseStream.MoveNext(default)
        );
        api.Store.LeaderId = 1;
        await api.Client.PutAsync("k");
        Assert.True(await lenient.ResponseStream.MoveNext(default));
    }

    [Fact]
    public async Task Every_long_call_that_requires_a_leader_ends_with_the_reason()
    {
        await api.Client.Lock.LockAsync(new LockRequest { Name = Bytes("lock") });
        var waiting = api.Client.Lock.LockAsync(new LockRequest { Name = Bytes("lock") }, RequireLeader);
        while (api.Store.View.Range(new RangeOp(new KeyRange("lock/"u8.ToArray(), "lock0"u8.ToArray()))).Count < 2)
        {
            await Task.Delay(5);
        }

        await api.Client.Election.CampaignAsync(new CampaignRequest { Name = Bytes("vote") });
        using var observer = api.Client.Election.Observe(new LeaderRequest { Name = Bytes("vote") }, RequireLeader);
        Assert.True(await observer.ResponseStream.MoveNext(default));
        using var keepAlive = api.Client.Lease.LeaseKeepAlive(RequireLeader);
        await keepAlive.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 1 });
        Assert.True(await keepAlive.ResponseStream.MoveNext(default));

        api.Store.LeaderId = 0;
        const string text = "etcdserver: no leader";
        await ErrorAsync(StatusCode.Unavailable, text, waiting);
        await ErrorAsync(StatusCode.Unavailable, text, () => observer.ResponseStream.MoveNext(default));
        await ErrorAsync(StatusCode.Unavailable, text, () => keepAlive.ResponseStream.MoveNext(default));
    }

    [Fact]
    public async Task A_server_that_stops_tells_its_streams()
    {
        using var watch = api.Client.Watch.Watch();
        await watch.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("k") } }
        );
        Assert.True(await watch.ResponseStream.MoveNext(default));
        var stop = api.StopAsync();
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
    public async Task Health_tells_why_not()
    {
        using var http = new HttpClient { BaseAddress = new Uri(api.Endpoint) };
        Assert.Equal("""{"health":"true","reason":""}""", await http.GetStringAsync("/health"));
        Assert.Equal("""{"etcdserver":"3.5.21","etcdcluster":"3.5.0"}""", await http.GetStringAsync("/version"));

        api.Store.Fault = new KvException(KvErrorCode.Timeout);
        var reply = await http.GetAsync("/health");
        Assert.Equal(503, (int)reply.StatusCode);
        Assert.Equal(
            """{"health":"false","reason":"RANGE ERROR:etcdserver: request timed out"}""",
            await reply.Content.ReadAsStringAsync()
        );
        api.Store.LeaderId = 0;
        reply = await http.GetAsync("/health");
        Assert.Equal("""{"health":"false","reason":"RAFT NO LEADER"}""", await reply.Content.ReadAsStringAsync());
        Assert.Equal(200, (int)(await http.GetAsync("/health?serializable=true")).StatusCode);
    }
}
