using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Common;
using PaxosStore.Api.Etcd;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Kv;

namespace PaxosStore.Testing;

/// <summary>
/// ZooKeeper's protocol on a real port in front of an in-memory store. Two hosts of one store stand for two members.
/// </summary>
public sealed class ZooKeeperHost : IAsyncDisposable
{
    private readonly WebApplication _app;

    private ZooKeeperHost(InMemoryKvStore store, Action<ZooKeeperOptions>? configure)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders().AddProvider(Log).SetMinimumLevel(LogLevel.Warning);
        builder.Services.AddSingleton<IKvStore>(store);
        builder.Services.AddSingleton<IStoreAdmin>(store);
        builder.Services.AddEtcdApi();
        builder.Services.AddZooKeeperApi(configure);
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.SetServerLimits();
            kestrel.Listen(IPAddress.Loopback, Port, listen => listen.UseZooKeeper());
            kestrel.ListenShared(IPAddress.Loopback, Http.Port);
        });
        _app = builder.Build();
        _app.MapEtcdApi();
        _app.MapZooKeeperCommands();
    }

    /// <summary>The port of ZooKeeper's protocol.</summary>
    public int Port { get; } = FreePorts.One();

    /// <summary>Where <c>/commands</c> and etcd's API are served.</summary>
    public Uri Http { get; } = new($"http://127.0.0.1:{FreePorts.One()}");

    /// <summary>The warnings and errors of the host.</summary>
    public LogCounter Log { get; } = new();

    /// <summary>Starts a host. The store stays the caller's.</summary>
    public static async Task<ZooKeeperHost> StartAsync(
        InMemoryKvStore store,
        Action<ZooKeeperOptions>? configure = null
    )
    {
        var host = new ZooKeeperHost(store, configure);
        await host._app.StartAsync();
        return host;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _app.StopAsync();
        await _app.DisposeAsync();
    }
}
