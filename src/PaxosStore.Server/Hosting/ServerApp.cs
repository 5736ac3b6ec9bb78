using System.Diagnostics.Metrics;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Console;
using OpenTelemetry.Metrics;
using PaxosStore.Api.Common;
using PaxosStore.Api.Consul;
using PaxosStore.Api.Etcd;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Kv.Auth;
using PaxosStore.Node;
using PaxosStore.Server.Logging;
using PaxosStore.Server.Options;

namespace PaxosStore.Server.Hosting;

/// <summary>Combines the node and its APIs into one application.</summary>
internal static class ServerApp
{
    // Watch streams end as soon as shutdown starts. The remaining connections are aborted after this timeout.
    private static readonly TimeSpan ConnectionDrainTimeout = TimeSpan.FromSeconds(3);
    private const int ElectionsWithoutLeader = 3;

    /// <summary>Builds the application. The node and the APIs start later.</summary>
    internal static WebApplication Build(ServerOptions options)
    {
        // Use an empty builder so that appsettings.json and ASPNETCORE_ variables cannot override the options and no
        // unused service is loaded.
        var builder = WebApplication.CreateEmptyBuilder(
            new WebApplicationOptions { ApplicationName = "PaxosStore.Server" }
        );
        builder.Services.AddSingleton(TimeProvider.System);
        AddLogging(builder.Logging, options.Get(OptionTable.Level), options.Get(OptionTable.LogsJson));
        builder.AddOtlpExport(options.Node.Name);
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = ConnectionDrainTimeout);
        builder.Services.Configure<ConsoleLifetimeOptions>(lifetime => lifetime.SuppressStatusMessages = true);
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => Listen(kestrel, options));
        builder.Services.AddSingleton(provider => new ClientCertificates(
            options,
            provider.GetRequiredService<ILoggerFactory>().CreateLogger("PaxosStore.Server.Tls"),
            provider.GetRequiredService<TimeProvider>()
        ));
        builder.Services.AddRouting();
        builder.Services.AddHostedService<MemoryReleaser>();
        builder.Services.AddPaxosNode(options.Node);
        builder.Services.AddHostedService<AccessReporter>();
        builder.Services.Configure<CommonOptions>(common =>
        {
            common.LeaderLossGrace = options.Node.ElectionTimeout * ElectionsWithoutLeader;
            common.BcryptCost = options.Get(OptionTable.BcryptCost);
            common.AuthToken = options.Get(OptionTable.AuthToken);
            common.AuthTokenTtl = TimeSpan.FromSeconds(options.Get(OptionTable.AuthTokenTtl));
            common.SlowRequestTime = options.Get(OptionTable.SlowRequestTime);
            common.MemberName = options.Node.Name;
            common.TakeOverUrls = options.Get(OptionTable.TakeOverUrls);
            common.ServedApis =
            [
                ClientApi.Etcd,
                .. options.ConsulUrls.Take(1).Select(_ => ClientApi.Consul),
                .. options.ZooKeeperUrls.Take(1).Select(_ => ClientApi.ZooKeeper),
            ];
        });
        builder.Services.AddEtcdApi(api =>
        {
            api.ReportedVersion = options.Get(OptionTable.ReportedVersion);
            api.MaxTxnOps = options.Get(OptionTable.MaxTxnOps);
            api.MaxRequestBytes = options.MaxRequestBytes ?? api.MaxRequestBytes;
            api.WatchProgressInterval = options.Get(OptionTable.WatchProgressInterval);
        });
        AddAuditLog(builder.Services, options);
        AddConsul(builder.Services, options);
        AddZooKeeper(builder.Services, options);
        return builder.Build();
    }

    /// <summary>Maps the API endpoints. This may create the node and can therefore throw startup errors.</summary>
    internal static void MapApis(WebApplication app, ServerOptions options)
    {
        // The exporter must listen before the node records its first measurements.
        app.Services.GetRequiredService<MeterProvider>();
        var meter = app.Services.GetRequiredService<IMeterFactory>().Create("PaxosStore.Server");
        app.Services.GetRequiredService<ClientCertificates>().RegisterMetrics(meter);
        HttpAccessControl.Use(app, options);
        DashboardHosting.Map(app, options);
        if (options.ConsulUrls.Count > 0)
        {
            app.MapConsulApi([.. options.ConsulUrls.Select(url => url.Port)]);
        }

        if (options.ZooKeeperUrls.Count > 0)
        {
            app.MapZooKeeperCommands();
        }

        app.MapEtcdApi();
    }

    private static void AddAuditLog(IServiceCollection services, ServerOptions options)
    {
        if (options.Get(OptionTable.AuditLog) is { Length: > 0 } path)
        {
            services.AddAuditLog(provider => new AuditFile(
                path,
                provider.GetRequiredService<ILoggerFactory>().CreateLogger("PaxosStore.Server"),
                provider.GetRequiredService<TimeProvider>()
            ));
        }
    }

    private static void AddConsul(IServiceCollection services, ServerOptions options)
    {
        if (options.ConsulUrls.Count == 0)
        {
            return;
        }

        var dnsPort = options.Get(OptionTable.ConsulDnsPort);
        var addresses = options.ConsulUrls.Select(Ports.Address).Distinct();
        var consul = new ConsulOptions(options.Node.Name, options.Node.AdvertiseClientUrls[0].IdnHost)
        {
            Datacenter = options.Get(OptionTable.ConsulDatacenter),
            TrustedProxies = options.Get(OptionTable.ConsulTrustedProxies),
            UseSharedNode = options.Get(OptionTable.ConsulSharedNode),
            CheckNetworks = options.Get(OptionTable.ConsulCheckNetworks),
            DnsEndPoints = dnsPort == 0 ? [] : [.. addresses.Select(address => new IPEndPoint(address, dnsPort))],
            Domain = options.Get(OptionTable.ConsulDomain),
            Recursors = options.Get(OptionTable.ConsulRecursors),
            ServiceTtl = options.Get(OptionTable.ConsulServiceTtl),
            NodeTtl = options.Get(OptionTable.ConsulNodeTtl),
        };
        consul = consul with { MaxRequestBytes = options.MaxRequestBytes ?? consul.MaxRequestBytes };
        services.AddConsulApi(consul).AddConsulChecks();
    }

    private static void AddZooKeeper(IServiceCollection services, ServerOptions options)
    {
        if (options.ZooKeeperUrls is not [var first, ..])
        {
            return;
        }

        services.AddZooKeeperApi(api =>
        {
            api.ClientPort = first.Port;
            api.MaxRequestBytes = options.MaxRequestBytes ?? api.MaxRequestBytes;
            options.ConfigureZooKeeper(api);
        });
    }

    private static void Listen(KestrelServerOptions kestrel, ServerOptions options)
    {
        kestrel.SetServerLimits();
        kestrel.ConfigureForEtcd();
        SetHttp2Limits(kestrel.Limits.Http2, options);
        var tls = kestrel.ApplicationServices.GetRequiredService<ClientCertificates>();

        var takenOver = options.Get(OptionTable.TakeOverUrls);
        EndPoint GetEndPoint(Uri url) =>
            takenOver.Contains(url) ? new TakeoverEndPoint(Ports.GetEndPoint(url)) : Ports.GetEndPoint(url);

        foreach (var url in Cleartext([.. options.EtcdUrls, .. takenOver]))
        {
            kestrel.ListenShared(GetEndPoint(url));
        }

        foreach (var url in Cleartext(CrossChecks.GetHttp1Urls(options)))
        {
            kestrel.Listen(Ports.Address(url), url.Port, SharedPort.UseHttp1);
        }

        foreach (var url in CrossChecks.GetTlsUrls(options).Except(options.ZooKeeperUrls))
        {
            kestrel.Listen(GetEndPoint(url), port =>
            {
                tls.Use(port);
                port.UseRequestRepair();
            });
        }

        foreach (var url in options.ZooKeeperUrls)
        {
            kestrel.Listen(Ports.Address(url), url.Port, port =>
                port.UseZooKeeper(NodeSettings.IsTls(url) ? tls : null)
            );
        }
    }

    private static IEnumerable<Uri> Cleartext(IEnumerable<Uri> urls) => urls.Where(url => !NodeSettings.IsTls(url));

    private static void SetHttp2Limits(Http2Limits http2, ServerOptions options)
    {
        http2.MaxStreamsPerConnection = (int)
            Math.Min(options.Get(OptionTable.MaxConcurrentStreams), http2.MaxStreamsPerConnection);
        http2.KeepAlivePingDelay = ZeroAsInfinite(options.Get(OptionTable.KeepAliveInterval));
        http2.KeepAlivePingTimeout = ZeroAsInfinite(options.Get(OptionTable.KeepAliveTimeout));
    }

    private static TimeSpan ZeroAsInfinite(TimeSpan time) => time > TimeSpan.Zero ? time : TimeSpan.MaxValue;

    internal static void AddLogging(ILoggingBuilder logging, LogLevel level, bool asJson)
    {
        // Libraries log warnings only, so that an idle server logs nothing but the node's own messages.
        var libraryLevel = level switch
        {
            LogLevel.Debug => LogLevel.Information,
            > LogLevel.Warning => level,
            _ => LogLevel.Warning,
        };
        logging.SetMinimumLevel(libraryLevel);
        logging.AddFilter("PaxosStore", level);

        // This category logs each URL, which may hold a Consul token, and gives each request an activity and a scope.
        logging.AddFilter("Microsoft.AspNetCore.Hosting.Diagnostics", LogLevel.None);

        // Lifecycle logs failures to start and to stop.
        logging.AddFilter("Microsoft.Extensions.Hosting.Internal.Host", LogLevel.Critical);
        logging.AddConsole(console =>
        {
            console.FormatterName = asJson ? ConsoleFormatterNames.Json : LineFormatter.FormatterName;
            console.LogToStandardErrorThreshold = LogLevel.Trace;
        });
        logging.Services.Configure<JsonConsoleFormatterOptions>(json =>
        {
            json.UseUtcTimestamp = true;
            json.TimestampFormat = LineFormatter.TimestampFormat;
        });
        logging.Services.AddSingleton<ConsoleFormatter, LineFormatter>();
    }
}
