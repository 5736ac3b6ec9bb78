using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using PaxosStore.Kv;

namespace PaxosStore.Api;

/// <summary>
/// Registers what all APIs share. A host adds its store, its logging, the APIs that it serves, and their ports.
/// </summary>
public static class ApiHosting
{
    // Watch streams end as soon as shutdown starts. The remaining connections are aborted after this timeout.
    private static readonly TimeSpan ConnectionDrainTimeout = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Registers the web server and the shared services. Register the <see cref="IKvStore"/> and the
    /// <see cref="IStoreAdmin"/> before, so that they stop last. Add the APIs and the ports afterwards, so that they
    /// get the limits.
    /// </summary>
    public static void AddApiServer(this WebApplicationBuilder builder, CommonOptions options)
    {
        builder.AddHttpServer();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.TrackConnections());
        var services = builder.Services;
        services.Configure<HostOptions>(host => host.ShutdownTimeout = ConnectionDrainTimeout);
        services.AddRouting();
        services.AddCommon(options);
    }

    /// <summary>Turns the audit log on, for all APIs.</summary>
    public static IServiceCollection AddAuditLog(
        this IServiceCollection services,
        Func<IServiceProvider, IAuditSink> createSink
    ) => services.AddSingleton(createSink).AddHostedService<AuditWriter>();
}
