using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Kv.Users;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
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

    private AuthFixture _fixture = null!;

    public async Task InitializeAsync() => _fixture = await AuthFixture.CreateAsync();

    public async Task DisposeAsync() => await _fixture.DisposeAsync();

    [Theory]
    [InlineData(false, "expired")]
    [InlineData(false, "password")]
    [InlineData(true, "expired")]
    public async Task A_watch_stream_continues_after_its_token_becomes_invalid(bool overJson, string reason)
    {
        using var client = new EtcdClient(_fixture.Api.Endpoint, overJson);
        var reader = await _fixture.CredentialsForAsync("reader");
        using var used = client.Watch.Watch(reader);
        Assert.Equal((true, false), await CreateAsync(used, "k/1"));
        await InvalidateTokenAsync("reader", reason);

        Assert.Equal((true, false), await CreateAsync(used, "k/2"));
        await _fixture.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k/1") }, await SignInAsync("root"));
        Assert.Equal(Bytes("k/1"), Assert.Single((await NextAsync(used)).Events).Kv.Key);
        Assert.Equal((true, true), await CreateAsync(used, "x"));
        await AssertRpcErrorAsync(
            StatusCode.Unauthenticated,
            "etcdserver: invalid auth token",
            _fixture.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k/1") }, reader)
        );
    }

    [Fact]
    public async Task Deleting_a_user_cancels_its_watchers_even_if_the_name_is_reused()
    {
        using var stream = _fixture.Client.Watch.Watch(await _fixture.CredentialsForAsync("reader"));
        await CreateAsync(stream, "k/1");
        var root = await _fixture.CredentialsForAsync("root");
        await _fixture.Client.Auth.UserDeleteAsync(new AuthUserDeleteRequest { Name = "reader" }, root);
        await _fixture.Client.Auth.UserAddAsync(new AuthUserAddRequest { Name = "reader", Password = "reader" }, root);
        await _fixture.Client.Auth.UserGrantRoleAsync(
            new AuthUserGrantRoleRequest { User = "reader", Role = "reader" },
            root
        );

        await _fixture.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k/1") }, root);
        var canceled = await NextAsync(stream);
        Assert.Equal((true, Denied), (canceled.Canceled, canceled.CancelReason));
        Assert.Equal((true, true), await CreateAsync(stream, "k/2"));
    }

    [Fact]
    public async Task Role_changes_apply_to_an_open_stream()
    {
        using var stream = _fixture.Client.Watch.Watch(await _fixture.CredentialsForAsync("reader"));
        await CreateAsync(stream, "k/1");
        var root = await _fixture.CredentialsForAsync("root");
        await _fixture.Client.Auth.UserRevokeRoleAsync(
            new AuthUserRevokeRoleRequest { Name = "reader", Role = "reader" },
            root
        );
        Assert.Equal((true, true), await CreateAsync(stream, "k/2"));
        await _fixture.Client.Auth.UserGrantRoleAsync(
            new AuthUserGrantRoleRequest { User = "reader", Role = "reader" },
            root
        );
        Assert.Equal((true, false), await CreateAsync(stream, "k/2"));
    }

    [Theory]
    [InlineData("expired")]
    [InlineData("password")]
    public async Task A_keep_alive_stream_continues_after_its_token_becomes_invalid(string reason)
    {
        using var stream = _fixture.Client.Lease.LeaseKeepAlive(await _fixture.CredentialsForAsync("writer"));
        Assert.Equal(600, await RenewAsync(stream, 7));
        await InvalidateTokenAsync("writer", reason);
        Assert.Equal(600, await RenewAsync(stream, 7));
        await AssertRpcErrorAsync(StatusCode.PermissionDenied, "etcdserver: permission denied", () =>
            RenewAsync(stream, 8)
        );
    }

    /// <summary>
    /// A client that connected before authentication was enabled has no user. It must keep its lease, or it would lose
    /// its lock or its role as a database primary.
    /// </summary>
    [Theory]
    [InlineData("")]
    [InlineData("stale-token")]
    public async Task Enabling_auth_does_not_close_an_open_keep_alive_stream(string token)
    {
        var metadata = token.Length == 0 ? [] : new Metadata { { "token", token } };
        await _fixture.Client.Auth.AuthDisableAsync(
            new AuthDisableRequest(),
            await _fixture.CredentialsForAsync("root")
        );
        using var running = _fixture.Client.Lease.LeaseKeepAlive(metadata);
        Assert.Equal(600, await RenewAsync(running, 8));
        await _fixture.Client.Auth.AuthEnableAsync(new AuthEnableRequest());

        Assert.Equal(600, await RenewAsync(running, 8));
        using var newStream = _fixture.Client.Lease.LeaseKeepAlive(metadata);
        await Assert.ThrowsAsync<RpcException>(() => RenewAsync(newStream, 8));
        Assert.Equal(600, await RenewAsync(running, 8));
    }

    [Fact]
    public async Task Enabling_auth_does_not_fail_a_keep_alive_in_progress()
    {
        await _fixture.Client.Auth.AuthDisableAsync(
            new AuthDisableRequest(),
            await _fixture.CredentialsForAsync("root")
        );
        using var running = _fixture.Client.Lease.LeaseKeepAlive();
        Assert.Equal(600, await RenewAsync(running, 8));
        _fixture.Api.Store.BeforeCommand = command =>
        {
            _fixture.Api.Store.BeforeCommand = null;
            var enabling = _fixture.Api.Store.ExecuteAsync(new AuthSwitchCommand(true), default);
            Assert.True(enabling.IsCompletedSuccessfully);
        };
        Assert.Equal(600, await RenewAsync(running, 8));
        Assert.True(_fixture.Api.Store.View.Auth.Enabled);
    }

    [Fact]
    public async Task A_pending_lock_call_continues_after_its_token_is_revoked()
    {
        var both = await _fixture.CredentialsForAsync("both");
        var root = await _fixture.CredentialsForAsync("root");
        await _fixture.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 9, TTL = 6000 }, root);
        var first = await _fixture.Client.Lock.LockAsync(new LockRequest { Name = Bytes("k/lock"), Lease = 9 }, root);
        await _fixture.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 10, TTL = 6000 }, both);
        var waiting = _fixture.Client.Lock.LockAsync(new LockRequest { Name = Bytes("k/lock"), Lease = 10 }, both);
        await Poll.UntilAsync("the call waits", () => _fixture.Api.Store.View.Lease(10) is { Keys.Length: 1 });

        await InvalidateTokenAsync("both", "password");
        await _fixture.Client.Lock.UnlockAsync(new UnlockRequest { Key = first.Key }, root);
        Assert.Equal(Bytes("k/lock/a"), (await waiting.ResponseAsync.WaitAsync(TimeSpan.FromSeconds(20))).Key);
    }

    [Fact]
    public async Task An_election_observer_continues_after_its_token_is_revoked()
    {
        var root = await _fixture.CredentialsForAsync("root");
        using var observer = _fixture.Client.Election.Observe(
            new LeaderRequest { Name = Bytes("k/vote") },
            await _fixture.CredentialsForAsync("reader")
        );
        var next = observer.ResponseStream.MoveNext(default);
        await _fixture.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 9, TTL = 6000 }, root);
        var leader = (
            await _fixture.Client.Election.CampaignAsync(
                new CampaignRequest
                {
                    Name = Bytes("k/vote"),
                    Lease = 9,
                    Value = Bytes("1"),
                },
                root
            )
        ).Leader;
        Assert.True(await next.WaitAsync(TimeSpan.FromSeconds(20)));
        await InvalidateTokenAsync("reader", "password");
        next = observer.ResponseStream.MoveNext(default);
        await _fixture.Client.Election.ResignAsync(new ResignRequest { Leader = leader }, root);
        await _fixture.Client.Election.CampaignAsync(
            new CampaignRequest
            {
                Name = Bytes("k/vote"),
                Lease = 9,
                Value = Bytes("2"),
            },
            root
        );
        Assert.True(await next.WaitAsync(TimeSpan.FromSeconds(20)));
        Assert.Equal(Bytes("2"), observer.ResponseStream.Current.Kv.Value);
    }

    private async Task InvalidateTokenAsync(string user, string reason)
    {
        var root = await _fixture.CredentialsForAsync("root");
        if (reason == "expired")
        {
            _fixture.Api.Store.TimeJump += TimeSpan.FromSeconds(400);
        }
        else
        {
            await _fixture.Client.Auth.UserChangePasswordAsync(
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
                    await _fixture.Client.Auth.AuthenticateAsync(
                        new AuthenticateRequest { Name = user, Password = user }
                    )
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
