using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Common;
using PaxosStore.Api.Consul;
using PaxosStore.Kv;

namespace PaxosStore.Testing;

/// <summary>Consul's API on a real port in front of an in-memory store.</summary>
public sealed class ConsulHost : IAsyncDisposable
{
    private readonly WebApplication _app;

    private ConsulHost(WebApplication app, InMemoryKvStore store, int port)
    {
        _app = app;
        Store = store;
        Address = new Uri($"http://127.0.0.1:{port}");
    }

    /// <summary>What stands behind the API.</summary>
    public InMemoryKvStore Store { get; }

    /// <summary>Where it is served.</summary>
    public Uri Address { get; }

    /// <summary>Opens one.</summary>
    public static async Task<ConsulHost> StartAsync()
    {
        var port = FreePorts.One();
        var store = new InMemoryKvStore
        {
            Members = [new MemberInfo(InMemoryKvStore.Self, "n1", ["http://127.0.0.1:2380"], [], IsNonVoting: false)],
        };
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton<IKvStore>(store);
        builder.Services.AddSingleton<IStoreAdmin>(store);
        builder.Services.AddConsulApi(new ServerPlace("n1", "127.0.0.1"));
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.SetServerLimits();
            kestrel.Listen(IPAddress.Loopback, port, listen => listen.Protocols = HttpProtocols.Http1);
        });
        var app = builder.Build();
        app.MapConsulApi([port]);
        await app.StartAsync();
        return new ConsulHost(app, store, port);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _app.DisposeAsync();
        Store.Dispose();
    }
}
