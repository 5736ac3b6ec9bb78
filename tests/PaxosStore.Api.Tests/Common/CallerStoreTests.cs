using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Api.Common;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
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
    private ServiceProvider _services = null!;

    private GuardedStore Guarded => _services.GetRequiredService<GuardedStore>();

    public async Task InitializeAsync()
    {
        var services = new ServiceCollection();
        services.AddLogging();
        services.AddSingleton<IKvStore>(_store);
        services.AddSingleton<IStoreAdmin>(_store);
        services.Configure<CommonOptions>(options => options.BcryptCost = 4);
        services.AddCommon();
        _services = services.BuildServiceProvider();
        KvCommand[] people =
        [
            new UserAddCommand("root", null),
            new RoleAddCommand("root"),
            new UserRoleCommand("root", "root", Grant: true),
            new RoleAddCommand("a-only"),
            new RoleGrantCommand("a-only", new Permission(Access.ReadWrite, KeyRange.SingleKey("a"u8.ToArray()))),
            new UserAddCommand("ann", await HashAsync("secret")),
            new UserRoleCommand("ann", "a-only", Grant: true),
            new UserAddCommand("unspoken", null),
            new AuthSwitchCommand(Enable: true),
        ];
        foreach (var command in people)
        {
            await AsNodeAsync(command);
        }
    }

    public async Task DisposeAsync() => await _services.DisposeAsync();

    public void Dispose() => _store.Dispose();

    [Fact]
    public async Task All_kinds_of_credentials_stand_for_their_user()
    {
        var token = (await Guarded.SignInAsync(new Login("ann", "secret"), default)).Token;
        foreach (
            var shown in (Credentials[])[new(token), new(Login: new Login("ann", "secret")), new(CertifiedUser: "ann")]
        )
        {
            Assert.Equal(KvErrorCode.None, await PutAsync(Short(shown), "a"));
            Assert.Equal(KvErrorCode.PermissionDenied, await PutAsync(Short(shown), "b"));
        }
    }

    [Fact]
    public async Task Wrong_credentials_are_told_from_none()
    {
        Credentials[] wrong =
        [
            new("nonsense"),
            new(Login: new Login("ann", "guess")),
            new(Login: new Login("nobody", "secret")),
            new(Login: new Login("unspoken", "")),
            new(Login: new Login("", "")),
            // The token takes precedence, so a valid certificate does not override an invalid token.
            new("nonsense", CertifiedUser: "ann"),
        ];
        foreach (var shown in wrong)
        {
            Assert.Equal(KvErrorCode.AuthFailed, await PutAsync(Short(shown), "a"));
        }

        Assert.Equal(KvErrorCode.UserEmpty, await PutAsync(Short(new Credentials()), "a"));
    }

    [Fact]
    public async Task A_long_call_outlasts_the_password_it_was_opened_with_but_not_its_users_rights()
    {
        var shown = new Credentials(Login: new Login("ann", "secret"));
        var connection = Guarded.For(() => shown, isLong: true, connection: null, default);
        await connection.AdmitAsync(AccessRule.ByContent);
        await AsNodeAsync(new UserPasswordCommand("ann", await HashAsync("changed")));

        Assert.Equal(KvErrorCode.None, await PutAsync(connection, "a"));
        Assert.Equal(KvErrorCode.AuthFailed, await PutAsync(Short(shown), "a"));

        await AsNodeAsync(new UserRoleCommand("ann", "a-only", Grant: false));
        Assert.Equal(KvErrorCode.PermissionDenied, await PutAsync(connection, "a"));
    }

    [Theory]
    [InlineData(AccessRule.Anyone, KvErrorCode.None, KvErrorCode.None)]
    [InlineData(AccessRule.ByContent, KvErrorCode.None, KvErrorCode.None)]
    [InlineData(AccessRule.User, KvErrorCode.UserEmpty, KvErrorCode.None)]
    [InlineData(AccessRule.Root, KvErrorCode.UserEmpty, KvErrorCode.PermissionDenied)]
    [InlineData(AccessRule.LocalRoot, KvErrorCode.UserEmpty, KvErrorCode.PermissionDenied)]
    internal async Task A_rule_lets_in_whom_it_names(AccessRule rule, KvErrorCode stranger, KvErrorCode user)
    {
        Assert.Equal(stranger, await CodeAsync(() => Short(new Credentials()).AdmitAsync(rule)));
        Assert.Equal(user, await CodeAsync(() => Short(new Credentials(CertifiedUser: "ann")).AdmitAsync(rule)));
        Assert.Equal(
            KvErrorCode.None,
            await CodeAsync(() => Short(new Credentials(CertifiedUser: "root")).AdmitAsync(rule))
        );
    }

    private CallerStore Short(Credentials shown) => Guarded.For(() => shown, isLong: false, connection: null, default);

    private Task<string> HashAsync(string password) =>
        _services.GetRequiredService<Passwords>().HashAsync(password, default);

    private async Task AsNodeAsync(KvCommand command) =>
        await _store.ExecuteAsync(command with { Caller = _store.View.Auth.ThisNode }, default);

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
