using PaxosStore.Client.Administration;
using PaxosStore.Embedded;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Client.Tests.Support;

internal static class Expect
{
    internal static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    internal static async Task<PaxosStoreException> FailsAsync(
        StoreError error,
        Task request,
        Outcome outcome = Outcome.DidNotHappen
    )
    {
        var failure = await Assert.ThrowsAsync<PaxosStoreException>(() => request.WaitAsync(Limit));
        Assert.True(
            failure.Error == error && failure.Outcome == outcome,
            $"{failure.Error}, {failure.Outcome}: {failure}"
        );
        return failure;
    }

    internal static async Task<T> NextAsync<T>(this IAsyncEnumerator<T> items)
    {
        Assert.True(await items.MoveNextAsync().AsTask().WaitAsync(Limit));
        return items.Current;
    }

    internal static Task CanceledAsync(CancellationToken token) =>
        Assert.ThrowsAsync<TaskCanceledException>(() => Task.Delay(Limit, token));

    internal static Task UntilAsync(Func<bool> condition) => UntilAsync(() => Task.FromResult(condition()));

    internal static Task UntilAsync(Func<Task<bool>> condition) => Poll.UntilAsync("the condition holds", condition);

    internal static Task UntilCountAsync(this IPaxosStoreClient store, string prefix, int count) =>
        UntilAsync(async () => await store.ListAsync(KeyRange.Prefix(prefix)).CountAsync() == count);

    /// <summary>
    /// Enables authentication. The user "app" may use the keys below "app/". All passwords are "secret".
    /// </summary>
    internal static async Task EnableUsersAsync(this PaxosStoreClient root)
    {
        foreach (var name in (string[])["root", "app"])
        {
            await root.Auth.AddUserAsync(name, "secret");
            await root.Auth.AddRoleAsync(name);
            await root.Auth.GrantRoleAsync(name, name);
        }

        await root.Auth.GrantPermissionAsync("app", KeyRange.Prefix("app/"), KeyAccess.ReadWrite);
        await root.Auth.EnableAsync();
    }

    internal static PaxosStoreClient SignIn(string endpoint, string user, string password = "secret") =>
        new(
            new PaxosStoreClientOptions
            {
                Endpoints = [endpoint],
                User = user,
                Password = password,
            }
        );

    internal static string FreeUrl() => $"http://127.0.0.1:{FreePorts.One()}";

    /// <summary>Starts a store on ports that other test processes do not take.</summary>
    internal static Task<TemporaryStore> StartStoreAsync(Action<EmbeddedOptions>? configure = null) =>
        TemporaryStore.StartAsync(options =>
        {
            options.ListenPeerUrl = FreeUrl();
            options.ListenClientUrl = FreeUrl();
            configure?.Invoke(options);
        });

    internal static Task<RealEtcd> StartEtcdAsync()
    {
        RealEtcd.Require();
        return RealEtcd.StartAsync("--heartbeat-interval=10", "--election-timeout=100");
    }
}
