using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Common;
using PaxosStore.Api.Etcd;
using PaxosStore.Node;

namespace PaxosStore.Embedded;

/// <summary>
/// Holds the member's access checks and its optional client port in a separate container, so that their options and
/// filters never reach the host's web server or logging.
/// </summary>
internal static class ApiApplication
{
    private static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(3);

    internal static WebApplication Build(PaxosNode node, NodeSettings settings, ILoggerFactory hostLoggers)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Logging.SetMinimumLevel(LogLevel.Warning).AddProvider(new HostLoggerProvider(hostLoggers));
        builder.Services.AddSingleton<IHostLifetime>(new NoOpHostLifetime());
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = ShutdownTimeout);
        builder.Services.AddSingleton(node.Store);
        builder.Services.AddSingleton(node.Admin);
        builder.Services.AddRouting();
        builder.Services.AddEtcdApi();
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => Configure(kestrel, settings));
        return builder.Build();
    }

    internal static Task ListenAsync(WebApplication api, CancellationToken cancellationToken)
    {
        api.UseBrowserPolicy(hosts: []);
        api.MapEtcdApi();
        return api.StartAsync(cancellationToken);
    }

    private static void Configure(KestrelServerOptions kestrel, NodeSettings settings)
    {
        kestrel.SetServerLimits();
        kestrel.ConfigureForEtcd();
        foreach (var url in settings.ListenClientUrls)
        {
            var address = url.Host == "localhost" ? IPAddress.Loopback : IPAddress.Parse(url.DnsSafeHost);
            kestrel.ListenShared(address, url.Port);
        }
    }

    private sealed class HostLoggerProvider(ILoggerFactory loggers) : ILoggerProvider
    {
        public ILogger CreateLogger(string categoryName) => loggers.CreateLogger(categoryName);

        public void Dispose() { }
    }

    /// <summary>Leaves Ctrl+C and SIGTERM to the host.</summary>
    private sealed class NoOpHostLifetime : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
