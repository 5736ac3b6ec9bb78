using Etcdserverpb;
using Grpc.Core;
using Grpc.Health.V1;
using PaxosStore.Testing;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Etcd;

public sealed class LeaseContractTests : IAsyncLifetime
{
    private ApiHost _api = null!;

    private Lease.LeaseClient Leases => _api.Client.Lease;

    public async Task InitializeAsync() => _api = await ApiHost.StartAsync();

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Fact]
    public async Task Grants_enforce_the_minimum_and_maximum_ttl()
    {
        Assert.Equal(2, (await Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = -3 })).TTL);
        Assert.Equal(
            9_000_000_000,
            (await Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 2, TTL = 9_000_000_000 })).TTL
        );
        Assert.True((await Leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 60 })).ID > 0);
        await AssertRpcErrorAsync(
            StatusCode.OutOfRange,
            "etcdserver: too large lease TTL",
            Leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 9_000_000_001 })
        );
        await AssertRpcErrorAsync(
            StatusCode.FailedPrecondition,
            "etcdserver: lease already exists",
            Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 2, TTL = 9 })
        );
        await AssertRpcErrorAsync(
            StatusCode.NotFound,
            "etcdserver: requested lease not found",
            Leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 77 })
        );
    }

    [Fact]
    public async Task A_lease_expires_with_its_keys_in_one_revision()
    {
        await Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = 600 });
        await _api.Client.PutAsync("a", lease: 1);
        await _api.Client.PutAsync("b", lease: 1);
        using var watch = _api.Client.Watch.Watch();
        var create = new WatchCreateRequest
        {
            Key = Bytes("a"),
            RangeEnd = Bytes("c"),
            StartRevision = 4,
        };
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create });
        Assert.True(await watch.ResponseStream.MoveNext(default));
        _api.Store.TimeJump = TimeSpan.FromSeconds(600);
        Assert.True(await watch.ResponseStream.MoveNext(default).WaitAsync(TimeSpan.FromSeconds(10)));
        var events = watch.ResponseStream.Current.Events;
        Assert.Equal([4L, 4L], events.Select(e => e.Kv.ModRevision));
        Assert.Equal(-1, (await Leases.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = 1 })).TTL);
    }

    [Fact]
    public async Task Keep_alives_are_answered_in_order_until_the_client_closes_the_stream()
    {
        await Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = 10 });
        await Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 2, TTL = 20 });
        using var call = Leases.LeaseKeepAlive();
        for (var i = 0; i < 3000; i++)
        {
            await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = i % 3 });
        }

        await call.RequestStream.CompleteAsync();
        var got = new List<(long, long)>();
        while (await call.ResponseStream.MoveNext(default))
        {
            got.Add((call.ResponseStream.Current.ID, call.ResponseStream.Current.TTL));
        }

        Assert.Equal(Enumerable.Range(0, 3000).Select(i => ((long)(i % 3), (long)(i % 3 * 10))), got);
    }

    [Fact]
    public async Task TimeToLive_lists_the_attached_keys()
    {
        await Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = 100 });
        await _api.Client.PutAsync("b", lease: 1);
        await _api.Client.PutAsync("a", lease: 1);
        var reply = await Leases.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = 1, Keys = true });
        Assert.Equal((100L, new[] { Bytes("a"), Bytes("b") }), (reply.GrantedTTL, reply.Keys.ToArray()), (x, y) =>
            x.Item1 == y.Item1 && x.Item2.SequenceEqual(y.Item2)
        );
        Assert.InRange(reply.TTL, 90, 100);
        Assert.Equal([1L], (await Leases.LeaseLeasesAsync(new LeaseLeasesRequest())).Leases.Select(l => l.ID));
    }

    [Fact]
    public async Task The_health_check_reports_Serving()
    {
        var reply = await _api.Client.Health.CheckAsync(new HealthCheckRequest());
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.Serving, reply.Status);
        await AssertRpcErrorAsync(
            StatusCode.NotFound,
            "unknown service",
            _api.Client.Health.CheckAsync(new HealthCheckRequest { Service = "x" })
        );
    }
}
