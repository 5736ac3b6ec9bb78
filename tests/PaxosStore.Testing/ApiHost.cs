using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Testing;
using PaxosStore.Api;
using PaxosStore.Api.Etcd;

namespace PaxosStore.Testing;

/// <summary>Hosts the etcd API on a real port, backed by an in-memory store.</summary>
public sealed class ApiHost : IAsyncDisposable
{
    private readonly WebApplication _app;

    private ApiHost(WebApplication app, InMemoryKvStore store, int port)
    {
        _app = app;
        Store = store;
        Port = port;
        Client = new EtcdClient(Endpoint);
    }

    /// <summary>Gets the store behind the API.</summary>
    public InMemoryKvStore Store { get; }

    /// <summary>Gets the port that serves both gRPC and HTTP.</summary>
    public int Port { get; }

    /// <summary>Gets the address of the API.</summary>
    public string Endpoint => $"http://127.0.0.1:{Port}";

    /// <summary>Gets a client of the API.</summary>
    public EtcdClient Client { get; }

    /// <summary>Gets the services of the host.</summary>
    public IServiceProvider Services => _app.Services;

    /// <summary>Gets the log of the host.</summary>
    public FakeLoggerProvider Log { get; private init; } = null!;

    /// <summary>Starts a host.</summary>
    /// <param name="configure">Sets the options of the etcd API.</param>
    /// <param name="common">Sets the options that all APIs share. The default is the minimum bcrypt cost.</param>
    /// <param name="before">Called with every request before the API handles it.</param>
    /// <param name="store">The store, which the host then owns. The default is an empty one.</param>
    /// <param name="addServices">Adds or replaces services, such as the clock.</param>
    public static async Task<ApiHost> StartAsync(
        Action<EtcdApiOptions>? configure = null,
        Action<CommonOptions>? common = null,
        Action<HttpContext>? before = null,
        InMemoryKvStore? store = null,
        Action<IServiceCollection>? addServices = null
    )
    {
        var port = FreePorts.One();
        store ??= new InMemoryKvStore();
        var log = FakeLogs.Warnings();
        var etcd = new EtcdApiOptions();
        var shared = new CommonOptions { BcryptCost = 4 };
        configure?.Invoke(etcd);
        common?.Invoke(shared);
        var builder = TestApis.CreateBuilder(shared, etcd, store, log);
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.ListenShared(IPAddress.Loopback, port));
        addServices?.Invoke(builder.Services);
        var app = builder.Build();
        if (before is not null)
        {
            app.Use(
                (context, next) =>
                {
                    before(context);
                    return next(context);
                }
            );
        }

        app.UseBrowserPolicy(hosts: []);
        app.MapEtcdApi();
        await app.StartAsync();
        return new ApiHost(app, store, port) { Log = log };
    }

    /// <summary>Stops serving, like a process that gets SIGTERM.</summary>
    public Task StopAsync() => _app.StopAsync();

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        using (var limit = new CancellationTokenSource(TimeSpan.FromSeconds(5)))
        {
            await _app.StopAsync(limit.Token);
        }

        await _app.DisposeAsync();
        Store.Dispose();
    }
}
