using System.Text;
using Authpb;
using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Users;
using PaxosStore.Testing.Processes;
using static PaxosStore.Testing.Expect;
using WirePermission = Authpb.Permission;

namespace PaxosStore.Api.Tests.Etcd.Auth;

public sealed class AuthContractTests : IAsyncLifetime
{
    private const string InvalidToken = "etcdserver: invalid auth token";
    private const string Denied = "etcdserver: permission denied";

    private AuthFixture _fixture = null!;

    private Etcdserverpb.Auth.AuthClient Auth => _fixture.Client.Auth;

    public async Task InitializeAsync() => _fixture = await AuthFixture.CreateAsync();

    public async Task DisposeAsync() => await _fixture.DisposeAsync();

    [Theory]
    [InlineData("token", "")]
    [InlineData("authorization", "")]
    [InlineData("authorization", "Bearer ")]
    [InlineData("authorization", "bearer ")]
    public async Task A_token_is_accepted_in_each_supported_header_format(string header, string prefix)
    {
        var token = (await SignInAsync("reader")).Token;
        Assert.Matches("^[A-Za-z]{16}\\.[0-9]+$", token);
        Assert.Single((await GetAsync("k/1", new Metadata { { header, prefix + token } })).Kvs);
    }

    [Fact]
    public async Task The_token_header_takes_precedence_over_the_authorization_header()
    {
        var token = (await SignInAsync("reader")).Token;
        await AssertRpcErrorAsync(StatusCode.Unauthenticated, InvalidToken, () =>
            GetAsync("k/1", new Metadata { { "authorization", token }, { "token", "x" } })
        );
        Assert.Single((await GetAsync("k/1", new Metadata { { "authorization", "x" }, { "token", token } })).Kvs);
    }

    [Fact]
    public async Task The_first_of_two_duplicate_token_headers_is_used()
    {
        var token = (await SignInAsync("reader")).Token;
        foreach (var header in (string[])["token", "authorization"])
        {
            Assert.Single((await GetAsync("k/1", new Metadata { { header, token }, { header, token } })).Kvs);
            Assert.Single((await GetAsync("k/1", new Metadata { { header, token }, { header, "x" } })).Kvs);
            await AssertRpcErrorAsync(StatusCode.Unauthenticated, InvalidToken, () =>
                GetAsync("k/1", new Metadata { { header, "x" }, { header, token } })
            );
        }
    }

    [Fact]
    public async Task Passwords_are_checked_and_kept_as_hashes_only()
    {
        const string failed = "etcdserver: authentication failed, invalid user ID or password";
        await AssertRpcErrorAsync(
            StatusCode.InvalidArgument,
            failed,
            Auth.AuthenticateAsync(new AuthenticateRequest { Name = "reader", Password = "wrong" })
        );
        await AssertRpcErrorAsync(
            StatusCode.InvalidArgument,
            failed,
            Auth.AuthenticateAsync(new AuthenticateRequest { Name = "nobody", Password = "reader" })
        );
        await AssertRpcErrorAsync(
            StatusCode.InvalidArgument,
            failed,
            Auth.AuthenticateAsync(new AuthenticateRequest())
        );
        for (var i = 0; i < 3; i++)
        {
            Assert.NotEmpty((await SignInAsync("reader")).Token);
        }

        await AssertRpcErrorAsync(
            StatusCode.InvalidArgument,
            failed,
            Auth.AuthenticateAsync(new AuthenticateRequest { Name = "reader", Password = "wrong" })
        );
        Assert.StartsWith("$2", _fixture.Api.Store.View.Auth.Users["reader"].PasswordHash, StringComparison.Ordinal);

        var root = await _fixture.CredentialsForAsync("root");
        await Auth.UserAddAsync(
            new AuthUserAddRequest
            {
                Name = "cn",
                Options = new UserAddOptions { NoPassword = true },
            },
            root
        );
        await AssertRpcErrorAsync(
            StatusCode.Unknown,
            "auth: authentication failed, password was given for no password user",
            Auth.AuthenticateAsync(new AuthenticateRequest { Name = "cn", Password = "" })
        );
        await AssertRpcErrorAsync(
            StatusCode.FailedPrecondition,
            "etcdserver: the user was added without a password, and can't get one; add another user with a password",
            Auth.UserChangePasswordAsync(new AuthUserChangePasswordRequest { Name = "cn", Password = "new" }, root)
        );
        await AssertRpcErrorAsync(
            StatusCode.InvalidArgument,
            "etcdserver: password is longer than 72 bytes",
            Auth.UserAddAsync(new AuthUserAddRequest { Name = "long", Password = new string('p', 73) }, root)
        );
    }

    [Fact]
    public async Task Tokens_are_not_stored_in_plain_text()
    {
        var token = (await SignInAsync("reader")).Token;
        using var pin = new MemoryStream();
        foreach (var chunk in KvSnapshot.Write(_fixture.Api.Store.View))
        {
            pin.Write(chunk.Span);
        }

        var text = Encoding.Latin1.GetString(pin.ToArray());
        Assert.DoesNotContain(token[..16], text, StringComparison.Ordinal);
        Assert.Contains("reader", text, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Using_a_token_extends_its_lifetime()
    {
        var used = (await SignInAsync("reader")).Token;
        var unused = (await SignInAsync("reader")).Token;
        for (var round = 0; round < 3; round++)
        {
            _fixture.Api.Store.TimeJump += TimeSpan.FromSeconds(150);
            var before = Deadline(used);

            // A use does not count while the previous renewal is still ending.
            await Poll.UntilAsync("the token is extended", async () =>
            {
                await GetAsync("k/1", new Metadata { { "token", used } });
                return Deadline(used) != before;
            });
        }

        Assert.Single((await GetAsync("k/1", new Metadata { { "token", used } })).Kvs);
        await AssertRpcErrorAsync(StatusCode.Unauthenticated, InvalidToken, () =>
            GetAsync("k/1", new Metadata { { "token", unused } })
        );

        TimeSpan Deadline(string token) =>
            _fixture.Api.Store.View.Auth.Token(Tokens.Id(token), TimeSpan.Zero)!.Deadline;
    }

    [Fact]
    public async Task A_password_change_revokes_only_the_tokens_of_that_user()
    {
        var reader = await _fixture.CredentialsForAsync("reader");
        var writer = await _fixture.CredentialsForAsync("writer");
        var root = await _fixture.CredentialsForAsync("root");
        await Auth.UserChangePasswordAsync(
            new AuthUserChangePasswordRequest { Name = "reader", Password = "new" },
            root
        );
        await AssertRpcErrorAsync(StatusCode.Unauthenticated, InvalidToken, () => GetAsync("k/1", reader));
        await _fixture.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k/1") }, writer);
        Assert.NotEmpty(
            (await Auth.AuthenticateAsync(new AuthenticateRequest { Name = "reader", Password = "new" })).Token
        );
    }

    /// <summary>
    /// A change to another user or role does not make the API send a command again.
    /// </summary>
    [Fact]
    public async Task A_command_is_not_outdated_by_a_concurrent_change_of_another_role()
    {
        var writer = await _fixture.CredentialsForAsync("writer");
        var changes = 0;
        var names = 0;
        _fixture.Api.Store.BeforeCommand = command =>
        {
            if (command.Caller is { IsMember: true } || changes++ > 1)
            {
                return;
            }

            var change = _fixture.Api.Store.ExecuteAsync(
                new RoleAddCommand($"r{names++}") { Caller = Caller.Member },
                default
            );
            Assert.True(change.IsCompletedSuccessfully);
        };
        await _fixture.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k/1") }, writer);
        Assert.Equal(1, changes);
        changes = 0;
        Assert.NotEmpty((await SignInAsync("reader")).Token);
        Assert.Equal(1, changes);
    }

    [Fact]
    public async Task A_watcher_is_canceled_when_its_permission_is_revoked()
    {
        var root = await _fixture.CredentialsForAsync("root");
        using var call = _fixture.Client.Watch.Watch(await _fixture.CredentialsForAsync("reader"));
        await call.RequestStream.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest { Key = Bytes("k/"), RangeEnd = Bytes("k0") },
            }
        );
        Assert.True((await NextAsync(call)).Created);
        await PutAsync();
        Assert.Single((await NextAsync(call)).Events);

        // Unrelated permission changes do not affect the watcher.
        await Auth.RoleAddAsync(new AuthRoleAddRequest { Name = "other" }, root);
        await PutAsync();
        Assert.Single((await NextAsync(call)).Events);
        await Auth.RoleRevokePermissionAsync(
            new AuthRoleRevokePermissionRequest
            {
                Role = "reader",
                Key = Bytes("k/"),
                RangeEnd = Bytes("k0"),
            },
            root
        );
        await PutAsync();
        var end = await NextAsync(call);
        Assert.Equal(
            (true, 0, $"rpc error: code = PermissionDenied desc = {Denied}"),
            (end.Canceled, end.Events.Count, end.CancelReason)
        );

        async Task PutAsync() => await _fixture.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k/1") }, root);
    }

    [Fact]
    public async Task An_anonymous_watcher_is_canceled_when_auth_is_enabled()
    {
        var root = await _fixture.CredentialsForAsync("root");
        await Auth.AuthDisableAsync(new AuthDisableRequest(), root);
        using var call = _fixture.Client.Watch.Watch();
        await call.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("k/1") } }
        );
        Assert.True((await NextAsync(call)).Created);
        await Auth.AuthEnableAsync(new AuthEnableRequest());
        root = new Metadata { { "token", (await SignInAsync("root")).Token } };
        await _fixture.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k/1") }, root);
        Assert.Equal(
            "rpc error: code = InvalidArgument desc = etcdserver: user name is empty",
            (await NextAsync(call)).CancelReason
        );
    }

    [Fact]
    public async Task A_keep_alive_requires_write_access_to_the_keys_of_the_lease()
    {
        var root = await _fixture.CredentialsForAsync("root");
        using var call = _fixture.Client.Lease.LeaseKeepAlive(await _fixture.CredentialsForAsync("writer"));
        await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 7 });
        Assert.True(await call.ResponseStream.MoveNext(default));
        await _fixture.Client.Kv.PutAsync(new PutRequest { Key = Bytes("y"), Lease = 7 }, root);
        await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 7 });
        await AssertRpcErrorAsync(StatusCode.PermissionDenied, Denied, () => call.ResponseStream.MoveNext(default));
    }

    [Fact]
    public async Task RoleGet_returns_the_granted_permissions()
    {
        var root = await _fixture.CredentialsForAsync("root");
        (WirePermission.Types.Type Type, string Key, string End)[] given =
        [
            (WirePermission.Types.Type.Write, "m", "n"),
            (WirePermission.Types.Type.Read, "a", ""),
            (WirePermission.Types.Type.Readwrite, "c", "\0"),
        ];
        foreach (var (type, key, end) in given)
        {
            var permission = new WirePermission
            {
                PermType = type,
                Key = Bytes(key),
                RangeEnd = Bytes(end),
            };
            await Auth.RoleGrantPermissionAsync(
                new AuthRoleGrantPermissionRequest { Name = "nothing", Perm = permission },
                root
            );
        }

        var shown = (await Auth.RoleGetAsync(new AuthRoleGetRequest { Role = "nothing" }, root)).Perm;
        Assert.Equal(
            given.OrderBy(g => g.Key),
            shown.Select(p => (p.PermType, p.Key.ToStringUtf8(), p.RangeEnd.ToStringUtf8()))
        );
        var all = Assert.Single((await Auth.RoleGetAsync(new AuthRoleGetRequest { Role = "root" }, root)).Perm);
        Assert.Equal(
            (WirePermission.Types.Type.Readwrite, "", "\0"),
            (all.PermType, all.Key.ToStringUtf8(), all.RangeEnd.ToStringUtf8())
        );
        await AssertRpcErrorAsync(
            StatusCode.InvalidArgument,
            "etcdserver: permission not given",
            Auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest(), root)
        );
        var backwards = new WirePermission { Key = Bytes("b"), RangeEnd = Bytes("a") };
        await AssertRpcErrorAsync(
            StatusCode.InvalidArgument,
            "etcdserver: invalid auth management",
            Auth.RoleGrantPermissionAsync(
                new AuthRoleGrantPermissionRequest { Name = "nothing", Perm = backwards },
                root
            )
        );
    }

    [Fact]
    public async Task A_caller_without_permission_raises_no_alarm()
    {
        await _fixture.Client.Kv.PutAsync(
            new PutRequest { Key = Bytes("k/1") },
            await _fixture.CredentialsForAsync("writer")
        );
        _fixture.Api.Store.QuotaBytes = _fixture.Api.Store.View.Used.Bytes;
        await AssertRpcErrorAsync(
            StatusCode.InvalidArgument,
            "etcdserver: user name is empty",
            _fixture.Client.Kv.PutAsync(new PutRequest { Key = Bytes("k/1") })
        );
        await AssertRpcErrorAsync(
            StatusCode.PermissionDenied,
            Denied,
            _fixture.Client.Kv.PutAsync(
                new PutRequest { Key = Bytes("x") },
                await _fixture.CredentialsForAsync("writer")
            )
        );
        Assert.Empty(_fixture.Api.Store.View.Alarms);
        var full = _fixture.Client.Kv.PutAsync(
            new PutRequest { Key = Bytes("k/2") },
            await _fixture.CredentialsForAsync("writer")
        );
        await AssertRpcErrorAsync(StatusCode.ResourceExhausted, "etcdserver: mvcc: database space exceeded", full);
        Assert.Single(_fixture.Api.Store.View.Alarms);
    }

    private async Task<AuthenticateResponse> SignInAsync(string user) =>
        await Auth.AuthenticateAsync(new AuthenticateRequest { Name = user, Password = user });

    private async Task<RangeResponse> GetAsync(string key, Metadata metadata) =>
        await _fixture.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes(key) }, metadata);

    private static async Task<WatchResponse> NextAsync(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call)
    {
        Assert.True(await call.ResponseStream.MoveNext(default).WaitAsync(TimeSpan.FromSeconds(20)));
        return call.ResponseStream.Current;
    }
}
