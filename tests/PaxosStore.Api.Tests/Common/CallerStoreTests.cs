using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Diagnostics;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Common;

/// <summary><c>CallerStore</c> enforces the permissions of the authenticated user for every protocol.</summary>
public sealed class CallerStoreTests : IAsyncLifetime, IDisposable
{
    private readonly InMemoryKvStore _store = new();
    private readonly TestRequest _request = new();
    private ServiceProvider _services = null!;

    private Authenticator Authenticator => _services.GetRequiredService<Authenticator>();

    public async Task InitializeAsync()
    {
        var services = new ServiceCollection();
        services.AddLogging();
        services.AddSingleton<IKvStore>(_store);
        services.AddSingleton<IStoreAdmin>(_store);
        services.AddSingleton<IStatusSource>(_store);
        services.AddCommon(new CommonOptions { BcryptCost = 4 });
        _services = services.BuildServiceProvider();
        KvCommand[] setup =
        [
            new UserAddCommand("root", null),
            new RoleAddCommand("root"),
            new UserRoleCommand("root", "root", Grant: true),
            new RoleAddCommand("a-only"),
            new RoleGrantCommand("a-only", new Permission(Access.ReadWrite, KeyRange.SingleKey("a"u8.ToArray()))),
            new UserAddCommand("ann", await HashAsync("secret")),
            new UserRoleCommand("ann", "a-only", Grant: true),
            new UserAddCommand("passwordless", null),
            new AuthSwitchCommand(Enable: true),
        ];
        foreach (var command in setup)
        {
            await AsMemberAsync(command);
        }
    }

    public async Task DisposeAsync() => await _services.DisposeAsync();

    public void Dispose()
    {
        _request.Dispose();
        _store.Dispose();
    }

    [Fact]
    public async Task Tokens_passwords_and_certificates_identify_the_user()
    {
        var token = (await Authenticator.SignInAsync(new Login("ann", "secret"), _request.Account, default)).Token;
        foreach (
            var credentials in (Credentials[])
                [new(token), new(Login: new Login("ann", "secret")), new(CertifiedUser: "ann")]
        )
        {
            Assert.Equal(KvErrorCode.None, await PutAsync(StoreFor(credentials), "a"));
            Assert.Equal(KvErrorCode.PermissionDenied, await PutAsync(StoreFor(credentials), "b"));
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_certificate_or_a_Consul_token_names_the_author_on_an_open_API(bool isAuthEnabled)
    {
        const string Known = "11111111-1111-4111-8111-111111111111";
        const string Unknown = "22222222-2222-4222-8222-222222222222";
        await AsMemberAsync(new AclTokenCommand(AclTokenMode.Create, [], new("web", Known, "", [], false, 0, 0)));
        await AsMemberAsync(new AuthSwitchCommand(isAuthEnabled));
        Credentials[] clients =
        [
            new(CertifiedUser: "kube"),
            new() { Secret = Known },
            new() { Secret = Unknown },
            new(),
        ];

        foreach (var (i, credentials) in clients.Index())
        {
            Assert.Equal(
                KvErrorCode.None,
                await PutAsync(StoreFor(credentials with { Api = ClientApi.Consul }), $"consul/{i}")
            );
        }

        var authors = ChangeReader
            .Unrestricted(_store.View)
            .Newest(EntryFilter.All)
            .Select(change => change.Stamp.Author!.User);
        Assert.Equal(["kube", "consul-web", $"token:{Tokens.Id(Unknown)[..8]}", ""], authors.Reverse());
    }

    [Fact]
    public async Task Invalid_and_missing_credentials_give_different_errors()
    {
        Credentials[] wrong =
        [
            new("nonsense"),
            new(Login: new Login("ann", "guess")),
            new(Login: new Login("nobody", "secret")),
            new(Login: new Login("passwordless", "")),
            new(Login: new Login("", "")),
            // The token takes precedence, so a valid certificate does not override an invalid token.
            new("nonsense", CertifiedUser: "ann"),
        ];
        foreach (var credentials in wrong)
        {
            Assert.Equal(KvErrorCode.AuthFailed, await PutAsync(StoreFor(credentials), "a"));
        }

        Assert.Equal(KvErrorCode.UserEmpty, await PutAsync(StoreFor(new Credentials()), "a"));
    }

    [Fact]
    public async Task A_long_running_call_survives_a_password_change_but_not_a_revoked_role()
    {
        var credentials = new Credentials(Login: new Login("ann", "secret"));
        var connection = Authenticator.For(
            ChangeSource.Etcd,
            () => credentials,
            isLong: true,
            _request.Account,
            default
        );
        await connection.AdmitAsync(AccessRule.ByContent);
        await AsMemberAsync(new UserPasswordCommand("ann", await HashAsync("changed")));

        Assert.Equal(KvErrorCode.None, await PutAsync(connection, "a"));
        Assert.Equal(KvErrorCode.AuthFailed, await PutAsync(StoreFor(credentials), "a"));

        await AsMemberAsync(new UserRoleCommand("ann", "a-only", Grant: false));
        Assert.Equal(KvErrorCode.PermissionDenied, await PutAsync(connection, "a"));
    }

    [Theory]
    [InlineData(AccessRule.Anyone, KvErrorCode.None, KvErrorCode.None)]
    [InlineData(AccessRule.ByContent, KvErrorCode.None, KvErrorCode.None)]
    [InlineData(AccessRule.User, KvErrorCode.UserEmpty, KvErrorCode.None)]
    [InlineData(AccessRule.Root, KvErrorCode.UserEmpty, KvErrorCode.PermissionDenied)]
    [InlineData(AccessRule.LocalRoot, KvErrorCode.UserEmpty, KvErrorCode.PermissionDenied)]
    internal async Task Each_access_rule_admits_the_expected_callers(
        AccessRule rule,
        KvErrorCode anonymous,
        KvErrorCode user
    )
    {
        Assert.Equal(anonymous, await CodeAsync(() => StoreFor(new Credentials()).AdmitAsync(rule)));
        Assert.Equal(user, await CodeAsync(() => StoreFor(new Credentials(CertifiedUser: "ann")).AdmitAsync(rule)));
        Assert.Equal(
            KvErrorCode.None,
            await CodeAsync(() => StoreFor(new Credentials(CertifiedUser: "root")).AdmitAsync(rule))
        );
    }

    [Theory]
    [InlineData(null, KvErrorCode.UserEmpty)]
    [InlineData("ann", KvErrorCode.PermissionDenied)]
    public async Task A_denied_command_does_not_reach_the_log(string? user, KvErrorCode expected)
    {
        var key = "b"u8.ToArray();
        KvCommand[] commands =
        [
            new WriteCommand(new PutOp(key, key)),
            new CompactCommand(1),
            new UserAddCommand("eve", null),
            new ConsulTxnCommand([new ConsulKvOp(ConsulVerb.Set, key)]),
            new FireEventCommand(new CatalogEvent("name", key, "", "", "")),
        ];
        var proposed = new List<KvCommand>();
        _store.BeforeCommand = proposed.Add;
        var store = StoreFor(new Credentials(CertifiedUser: user));

        foreach (var command in commands)
        {
            Assert.Equal(expected, await CodeAsync(async () => await store.ExecuteAsync(command, default)));
        }

        Assert.Empty(proposed);
    }

    private CallerStore StoreFor(Credentials credentials) =>
        Authenticator.For(ChangeSource.Etcd, () => credentials, isLong: false, _request.Account, default);

    private Task<string> HashAsync(string password) =>
        _services.GetRequiredService<Passwords>().HashAsync(password, _request.Account, default);

    private async Task AsMemberAsync(KvCommand command) =>
        await _store.ExecuteAsync(command with { Caller = Caller.Member }, default);

    private static Task<KvErrorCode> PutAsync(CallerStore store, string key) =>
        CodeAsync(async () =>
            await store.ExecuteAsync(
                new WriteCommand(new PutOp(System.Text.Encoding.ASCII.GetBytes(key), "v"u8.ToArray())),
                default
            )
        );

    private static async Task<KvErrorCode> CodeAsync(Func<ValueTask> step)
    {
        try
        {
            await step();
            return KvErrorCode.None;
        }
        catch (KvException e)
        {
            return e.Code;
        }
    }
}
