using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Console;
using OpenTelemetry.Metrics;
using PaxosStore.Api;
using PaxosStore.Api.Consul;
using PaxosStore.Api.Etcd;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Node;
using PaxosStore.Server.Logging;
using PaxosStore.Server.Options;

namespace PaxosStore.Server.Hosting;

/// <summary>Combines the member and its APIs into one application.</summary>
internal static class ServerApp
{
    /// <summary>Builds the application. The member and the APIs start later.</summary>
    internal static WebApplication Build(ServerOptions options)
    {
        // Use an empty builder so that appsettings.json and ASPNETCORE_ variables cannot override the options and no
        // unused service is loaded.
        var builder = WebApplication.CreateEmptyBuilder(
            new WebApplicationOptions { ApplicationName = "PaxosStore.Server" }
        );
        builder.Services.AddSingleton(_ => new SharedTick(options.Member.HeartbeatInterval));
        builder.Services.AddSingleton<TimeProvider>(provider => provider.GetRequiredService<SharedTick>());
        AddLogging(builder.Logging, options.Values);
        builder.AddOtlpExport(options.Member.Name);
        builder.Services.Configure<ConsoleLifetimeOptions>(lifetime => lifetime.SuppressStatusMessages = true);
        builder.Services.AddSingleton(provider =>
            CreateCertificates(
                options,
                provider.GetRequiredService<ILoggerFactory>().CreateLogger("PaxosStore.Server.Tls"),
                provider.GetRequiredService<TimeProvider>()
            )
        );
        builder.Services.AddSingleton<ClientTls>(provider => provider.GetRequiredService<ClientCertificates>());
        builder.Services.AddHostedService<MemoryReleaser>();
        builder.Services.AddPaxosMember(options.Member);
        if (options.Backups is { } backups)
        {
            builder.Services.AddScheduledBackups(backups);
        }

        builder.Services.AddHostedService<AccessReporter>();
        AddAuditLog(builder.Services, options);
        AddApis(builder, options.Apis);
        builder.WebHost.ConfigureKestrel(kestrel => Listen(kestrel, options));
        return builder.Build();
    }

    /// <summary>Creates the TLS of all client ports. It reads no file yet.</summary>
    internal static ClientCertificates CreateCertificates(ServerOptions options, ILogger logger, TimeProvider time) =>
        new(options.ClientTls, options.Member, [.. CrossChecks.GetTlsUrls(options)], logger, time);

    /// <summary>Opens the data directory and starts the member, unless it runs already.</summary>
    /// <exception cref="MemberStartupException">The member can't start.</exception>
    internal static void StartMember(WebApplication app)
    {
        // The exporter must listen before the member records its first measurements.
        app.Services.GetRequiredService<MeterProvider>();
        app.Services.GetRequiredService<PaxosMember>();
    }

    /// <summary>Maps the API endpoints of the started member.</summary>
    internal static void MapApis(WebApplication app, ServerOptions options)
    {
        HttpAccessControl.Use(app, options);
        DashboardHosting.Map(app, options);
        if (options.Apis.Consul is not null)
        {
            app.MapConsulApi();
        }

        if (options.Apis.ZooKeeper is not null)
        {
            app.MapZooKeeperCommands();
        }

        app.MapEtcdApi();
    }

    private static void AddApis(WebApplicationBuilder builder, ApiOptions apis)
    {
        builder.AddApiServer(apis.Common);
        builder.Services.AddEtcdApi(apis.Etcd);
        if (apis.Consul is { } consul)
        {
            builder.Services.AddConsulApi(consul);
        }

        if (apis.ZooKeeper is { } zooKeeper)
        {
            builder.Services.AddZooKeeperApi(zooKeeper);
        }
    }

    private static void AddAuditLog(IServiceCollection services, ServerOptions options)
    {
        if (options.Get<string>("audit-log") is { Length: > 0 } path)
        {
            services.AddAuditLog(provider => new AuditFile(
                path,
                provider.GetRequiredService<ILoggerFactory>().CreateLogger("PaxosStore.Server"),
                provider.GetRequiredService<TimeProvider>()
            ));
        }
    }

    private static void Listen(KestrelServerOptions kestrel, ServerOptions options)
    {
        var tls = kestrel.ApplicationServices.GetRequiredService<ClientCertificates>();

        var takenOver = options.Get(OptionKeys.TakeOverUrls);
        EndPoint GetEndPoint(Uri url) =>
            takenOver.Contains(url) ? new TakeoverEndPoint(Ports.GetEndPoint(url)) : Ports.GetEndPoint(url);

        foreach (var url in Cleartext([.. options.EtcdUrls, .. takenOver]))
        {
            kestrel.ListenShared(GetEndPoint(url));
        }

        foreach (var url in Cleartext(CrossChecks.GetHttp1Urls(options)))
        {
            kestrel.Listen(DualStack.GetListenAddress(url), url.Port, SharedPort.UseHttp1);
        }

        foreach (var url in CrossChecks.GetTlsUrls(options).Except(options.Apis.ZooKeeperUrls))
        {
            kestrel.Listen(GetEndPoint(url), port =>
            {
                tls.Use(port);
                port.UseRequestRepair();
            });
        }

        foreach (var url in options.Apis.ZooKeeperUrls)
        {
            kestrel.Listen(DualStack.GetListenAddress(url), url.Port, port =>
                port.UseZooKeeper(MemberSettings.IsTls(url) ? tls : null)
            );
        }
    }

    private static IEnumerable<Uri> Cleartext(IEnumerable<Uri> urls) => urls.Where(url => !MemberSettings.IsTls(url));

    internal static void AddLogging(ILoggingBuilder logging, OptionValues values)
    {
        var asJson = values.Get<string>("log-format") == "json";
        var level = values.Get<string>("log-level") switch
        {
            "trace" => LogLevel.Trace,
            "debug" => LogLevel.Debug,
            "info" => LogLevel.Information,
            "warn" => LogLevel.Warning,
            "error" => LogLevel.Error,
            _ => LogLevel.Critical,
        };

        // Libraries log warnings only, so that an idle server logs nothing but the member's own messages.
        var libraryLevel = level switch
        {
            <= LogLevel.Debug => LogLevel.Information,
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
