using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Kv.Users;
using PaxosStore.Testing;
using V3Electionpb;
using V3Lockpb;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Etcd.Auth;

/// <summary>
/// A long-running call keeps its user after the token expires, and uses that user's current permissions.
/// </summary>
public sealed class LongCallTests : IAsyncLifetime
{
    private const string Denied = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";

    private AuthWorld world = null!;

    public async Task InitializeAsync() => world = await AuthWorld.CreateAsync();

    public async Task DisposeAsync() => await world.DisposeAsync();

    [Theory]
    [InlineData(false, "expired")]
    [InlineData(false, "password")]
    [InlineData(true, "expired")]
    public async Task A_watch_stream_older_than_its_token_goes_on(bool overJson, string end)
    {
        using var client = new EtcdClient(world.Api.Endpoint, overJson);
        var reader = await world.AsAsync("reader");
        using var used = client.Watch.Watch(reader);
        Assert.Equal((true, false), await CreateAsync(used, "k/1"));
        await EndTokenAsync("reader", end);

        Assert.Equal((true, false), await CreateAsync(used, "k/2"));
        await world.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k/1") }, await SignInAsync("root"));
        Assert.Equal(Bytes("k/1"), Assert.Single((await NextAsync(used)).Events).Kv.Key);
        Assert.Equal((true, true), await CreateAsync(used, "x"));
        await ErrorAsync(
            StatusCode.Unauthenticated,
            "etcdserver: invalid auth token",
            world.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k/1") }, reader)
        );
    }

    [Fact]
    public async Task A_user_that_is_gone_takes_its_streams_along_even_if_another_one_gets_its_name()
    {
        using var stream = world.Client.Watch.Watch(await world.AsAsync("reader"));
        await CreateAsync(stream, "k/1");
        var root = await world.AsAsync("root");
        await world.Client.Auth.UserDeleteAsync(new AuthUserDeleteRequest { Name = "reader" }, root);
        await world.Client.Auth.UserAddAsync(new AuthUserAddRequest { Name = "reader", Password = "reader" }, root);
        await world.Client.Auth.UserGrantRoleAsync(
            new AuthUserGrantRoleRequest { User = "reader", Role = "reader" },
            root
        );

        await world.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k/1") }, root);
        var gone = await NextAsync(stream);
        Assert.Equal((true, Denied), (gone.Canceled, gone.CancelReason));
        Assert.Equal((true, true), await CreateAsync(stream, "k/2"));
    }

    [Fact]
    public async Task A_right_that_is_taken_and_given_back_counts_on_the_open_stream()
    {
        using var stream = world.Client.Watch.Watch(await world.AsAsync("reader"));
        await CreateAsync(stream, "k/1");
        var root = await world.AsAsync("root");
        await world.Client.Auth.UserRevokeRoleAsync(
            new AuthUserRevokeRoleRequest { Name = "reader", Role = "reader" },
            root
        );
        Assert.Equal((true, true), await CreateAsync(stream, "k/2"));
        await world.Client.Auth.UserGrantRoleAsync(
            new AuthUserGrantRoleRequest { User = "reader", Role = "reader" },
            root
        );
        Assert.Equal((true, false), await CreateAsync(stream, "k/2"));
    }

    [Theory]
    [InlineData("expired")]
    [InlineData("password")]
    public async Task A_lease_is_renewed_on_a_stream_older_than_its_token(string end)
    {
        using var stream = world.Client.Lease.LeaseKeepAlive(await world.AsAsync("writer"));
        Assert.Equal(600, await RenewAsync(stream, 7));
        await EndTokenAsync("writer", end);
        Assert.Equal(600, await RenewAsync(stream, 7));
        await ErrorAsync(StatusCode.PermissionDenied, "etcdserver: permission denied", () => RenewAsync(stream, 8));
    }

    /// <summary>
    /// A client that connected before authentication was enabled has no user. It must keep its lease, or it would lose
    /// its lock or its role as a database primary.
    /// </summary>
    [Theory]
    [InlineData("")]
    [InlineData("of another time")]
    public async Task Switching_users_on_ends_no_renewal_that_runs(string token)
    {
        var metadata = token.Length == 0 ? [] : new Metadata { { "token", token } };
        await world.Client.Auth.AuthDisableAsync(new AuthDisableRequest(), await world.AsAsync("root"));
        using var running = world.Client.Lease.LeaseKeepAlive(metadata);
        Assert.Equal(600, await RenewAsync(running, 8));
        await world.Client.Auth.AuthEnableAsync(new AuthEnableRequest());

        Assert.Equal(600, await RenewAsync(running, 8));
        using var stranger = world.Client.Lease.LeaseKeepAlive(metadata);
        await Assert.ThrowsAsync<RpcException>(() => RenewAsync(stranger, 8));
        Assert.Equal(600, await RenewAsync(running, 8));
    }

    [Fact]
    public async Task Switching_users_on_in_the_middle_of_a_renewal_does_not_end_it()
    {
        await world.Client.Auth.AuthDisableAsync(new AuthDisableRequest(), await world.AsAsync("root"));
        using var running = world.Client.Lease.LeaseKeepAlive();
        Assert.Equal(600, await RenewAsync(running, 8));
        world.Api.Store.BeforeCommand = command =>
        {
            world.Api.Store.BeforeCommand = null;
            var enabling = world.Api.Store.ExecuteAsync(new AuthSwitchCommand(true), default);
            Assert.True(enabling.IsCompletedSuccessfully);
        };
        Assert.Equal(600, await RenewAsync(running, 8));
        Assert.True(world.Api.Store.View.Auth.Enabled);
    }

    [Fact]
    public async Task A_wait_for_a_lock_outlasts_its_token()
    {
        var both = await world.AsAsync("both");
        var root = await world.AsAsync("root");
        await world.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 9, TTL = 6000 }, root);
        var first = await world.Client.Lock.LockAsync(new LockRequest { Name = Bytes("k/lock"), Lease = 9 }, root);
        await world.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 10, TTL = 6000 }, root);
        var waiting = world.Client.Lock.LockAsync(new LockRequest { Name = Bytes("k/lock"), Lease = 10 }, both);
        while (world.Api.Store.View.Lease(10) is not { Keys.Length: 1 })
        {
            await Task.Delay(10);
        }

        await EndTokenAsync("both", "password");
        await world.Client.Lock.UnlockAsync(new UnlockRequest { Key = first.Key }, root);
        Assert.Equal(Bytes("k/lock/a"), (await waiting.ResponseAsync.WaitAsync(TimeSpan.FromSeconds(20))).Key);
    }

    [Fact]
    public async Task A_watcher_of_an_election_outlasts_its_token()
    {
        var root = await world.AsAsync("root");
        using var nonVoting = world.Client.Election.Observe(
            new LeaderRequest { Name = Bytes("k/vote") },
            await world.AsAsync("reader")
        );
        var told = nonVoting.ResponseStream.MoveNext(default);
        await world.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 9, TTL = 6000 }, root);
        var leader = (
            await world.Client.Election.CampaignAsync(
                new CampaignRequest
                {
                    Name = Bytes("k/vote"),
                    Lease = 9,
                    Value = Bytes("1"),
                },
                root
            )
        ).Leader;
        Assert.True(await told.WaitAsync(TimeSpan.FromSeconds(20)));
        await EndTokenAsync("reader", "password");
        told = nonVoting.ResponseStream.MoveNext(default);
        await world.Client.Election.ResignAsync(new ResignRequest { Leader = leader }, root);
        await world.Client.Election.CampaignAsync(
            new CampaignRequest
            {
                Name = Bytes("k/vote"),
                Lease = 9,
                Value = Bytes("2"),
            },
            root
        );
        Assert.True(await told.WaitAsync(TimeSpan.FromSeconds(20)));
        Assert.Equal(Bytes("2"), nonVoting.ResponseStream.Current.Kv.Value);
    }

    private async Task EndTokenAsync(string user, string how)
    {
        var root = await world.AsAsync("root");
        if (how == "expired")
        {
            world.Api.Store.TimeJump += TimeSpan.FromSeconds(400);
        }
        else
        {
            await world.Client.Auth.UserChangePasswordAsync(
                new AuthUserChangePasswordRequest { Name = user, Password = "new" },
                root
            );
        }
    }

    private async Task<Metadata> SignInAsync(string user) =>
        new()
        {
            {
                "token",
                (
                    await world.Client.Auth.AuthenticateAsync(new AuthenticateRequest { Name = user, Password = user })
                ).Token
            },
        };

    private static async Task<(bool Created, bool Canceled)> CreateAsync(
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream,
        string key
    )
    {
        await stream.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes(key) } }
        );
        var reply = await NextAsync(stream);
        return (reply.Created, reply.Canceled);
    }

    private static async Task<WatchResponse> NextAsync(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream)
    {
        Assert.True(await stream.ResponseStream.MoveNext(default).WaitAsync(TimeSpan.FromSeconds(20)));
        return stream.ResponseStream.Current;
    }

    private static async Task<long> RenewAsync(
        AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream,
        long lease
    )
    {
        await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease });
        Assert.True(await stream.ResponseStream.MoveNext(default).WaitAsync(TimeSpan.FromSeconds(20)));
        return stream.ResponseStream.Current.TTL;
    }
}
