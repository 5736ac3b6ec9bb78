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

    /// <summary>Adds a role before each client command, so that the caller's auth revision is always stale.</summary>
    internal void ChangeAuthBeforeEveryCommand()
    {
        var n = 0;
        Api.Store.BeforeCommand = command =>
        {
            if (command.Caller is { IsMember: true })
            {
                return;
            }

            var change = Api.Store.ExecuteAsync(new RoleAddCommand($"change{n++}") { Caller = Caller.Member }, default);
            Assert.True(change.IsCompletedSuccessfully);
        };
    }

    internal void StopChangingAuth() => Api.Store.BeforeCommand = null;

    public ValueTask DisposeAsync() => Api.DisposeAsync();
}
