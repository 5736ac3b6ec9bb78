using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Users;
using PaxosStore.Testing;
using PaxosStore.Testing.Users;

namespace PaxosStore.Api.Tests.Etcd.Auth;

/// <summary>An API host with authentication enabled and the users of <see cref="AuthTestUsers"/>.</summary>
internal sealed class AuthFixture : IAsyncDisposable
{
    private readonly Dictionary<string, string> _tokens = [];

    private AuthFixture(ApiHost api) => Api = api;

    internal ApiHost Api { get; }

    internal EtcdClient Client => Api.Client;

    internal static async Task<AuthFixture> CreateAsync()
    {
        var api = await ApiHost.StartAsync();
        var fixture = new AuthFixture(api);
        await AuthTestUsers.CreateAsync(api.Client);
        return fixture;
    }

    /// <summary>Returns metadata with the user's token. The token is cached after the first call.</summary>
    internal async Task<Metadata> CredentialsForAsync(string user)
    {
        if (!_tokens.TryGetValue(user, out var token))
        {
            token = (
                await Client.Auth.AuthenticateAsync(new AuthenticateRequest { Name = user, Password = user })
            ).Token;
            _tokens.Add(user, token);
        }

        return new Metadata { { "token", token } };
    }

    /// <summary>Sets root's password again before each client command, which outdates a command of root.</summary>
    internal void ChangeRootBeforeEveryCommand()
    {
        var hash = Api.Store.View.Auth.Users[AuthTestUsers.Root].PasswordHash!;
        var change = new UserPasswordCommand(AuthTestUsers.Root, hash) { Caller = Caller.Member };
        Api.Store.BeforeCommand = command =>
        {
            if (command.Caller is not { IsMember: true })
            {
                var changed = Api.Store.ExecuteAsync(change, default).AsTask();
                Assert.True(changed.IsCompletedSuccessfully);
            }
        };
    }

    internal void StopChangingRoot()
    {
        Api.Store.BeforeCommand = null;
        _tokens.Remove(AuthTestUsers.Root);
    }

    public ValueTask DisposeAsync() => Api.DisposeAsync();
}
