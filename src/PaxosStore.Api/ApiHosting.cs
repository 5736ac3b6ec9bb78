using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using PaxosStore.Api.Consul;
using PaxosStore.Api.Etcd;
using PaxosStore.Api.Http;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Kv;

namespace PaxosStore.Api;

/// <summary>
/// Composes the APIs of a member, for the server, the embedded member and the tests alike. A host adds only its store,
/// its logging and its ports.
/// </summary>
public static class ApiHosting
{
    // Watch streams end as soon as shutdown starts. The remaining connections are aborted after this timeout.
    private static readonly TimeSpan ConnectionDrainTimeout = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Registers the web server and the enabled APIs. Register the <see cref="IKvStore"/> and the
    /// <see cref="IStoreAdmin"/> before, so that they stop last. Add the ports afterwards, so that they get the limits.
    /// </summary>
    public static void AddApis(this WebApplicationBuilder builder, ApiOptions options)
    {
        builder.AddHttpServer();
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.TrackConnections();
            kestrel.ConfigureForEtcd(options.Etcd);
        });
        var services = builder.Services;
        services.Configure<HostOptions>(host => host.ShutdownTimeout = ConnectionDrainTimeout);
        services.AddSingleton(options);
        services.AddRouting();
        services.AddCommon(options.Common);
        services.AddEtcdApi(options.Etcd);
        services.AddHttpApi(options.Etcd.MaxRequestBytes);
        if (options.Consul is { } consul)
        {
            services.AddConsulApi(consul);
        }

        if (options.ZooKeeper is { } zooKeeper)
        {
            services.AddZooKeeperApi(zooKeeper);
        }
    }

    /// <summary>Turns the audit log on, for all APIs.</summary>
    public static IServiceCollection AddAuditLog(
        this IServiceCollection services,
        Func<IServiceProvider, IAuditSink> createSink
    ) => services.AddSingleton(createSink).AddHostedService<AuditWriter>();

    /// <summary>Maps the HTTP endpoints of the enabled APIs. They need the store, so start it first.</summary>
    public static void MapApis(this WebApplication app)
    {
        var options = app.Services.GetRequiredService<ApiOptions>();
        if (options.Consul is not null)
        {
            app.MapConsulApi([.. options.ConsulUrls.Select(url => url.Port)]);
        }

        if (options.ZooKeeper is not null)
        {
            app.MapZooKeeperCommands();
        }

        app.MapHttpApi();
        app.MapEtcdApi();
    }
}
