using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Testing;
using PaxosStore.Api;
using PaxosStore.Api.Etcd;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Kv.Auth;

namespace PaxosStore.Testing;

/// <summary>
/// Hosts the ZooKeeper API on a real port, backed by an in-memory store. Two hosts that share a store simulate two
/// members.
/// </summary>
public sealed class ZooKeeperHost : IAsyncDisposable
{
    private readonly WebApplication _app;

    private ZooKeeperHost(InMemoryKvStore store, Action<ZooKeeperOptions>? configure, TimeProvider time)
    {
        var options = new ZooKeeperOptions();
        configure?.Invoke(options);
        var common = new CommonOptions { ServedApis = [ClientApi.Etcd, ClientApi.ZooKeeper] };
        var builder = TestApis.CreateBuilder(common, new EtcdApiOptions(), store, Log);
        builder.Services.AddSingleton(time).AddZooKeeperApi(options);
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.Listen(IPAddress.Loopback, Port, listen => listen.UseZooKeeper());
            kestrel.ListenShared(IPAddress.Loopback, Http.Port);
        });
        _app = builder.Build();
        _app.MapZooKeeperCommands();
        _app.MapEtcdApi();
    }

    /// <summary>Gets the port of ZooKeeper's protocol.</summary>
    public int Port { get; } = FreePorts.One();

    /// <summary>Gets the base address of <c>/commands</c> and the etcd API.</summary>
    public Uri Http { get; } = new($"http://127.0.0.1:{FreePorts.One()}");

    /// <summary>Gets the services of the host.</summary>
    public IServiceProvider Services => _app.Services;

    /// <summary>Gets the warnings and errors of the host.</summary>
    public FakeLoggerProvider Log { get; } = FakeLogs.Warnings();

    /// <summary>Starts a host. The caller retains ownership of the store.</summary>
    public static async Task<ZooKeeperHost> StartAsync(
        InMemoryKvStore store,
        Action<ZooKeeperOptions>? configure = null,
        TimeProvider? time = null
    )
    {
        var host = new ZooKeeperHost(store, configure, time ?? TimeProvider.System);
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
