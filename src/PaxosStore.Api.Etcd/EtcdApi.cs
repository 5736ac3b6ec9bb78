using System.Diagnostics.CodeAnalysis;
using System.Diagnostics.Metrics;
using Etcdserverpb;
using Grpc.AspNetCore.Server;
using Grpc.AspNetCore.Server.Model;
using Grpc.Health.V1;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Admin;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Http;
using PaxosStore.Api.Etcd.Metrics;
using PaxosStore.Api.Etcd.Routing;
using PaxosStore.Api.Etcd.Services;
using PaxosStore.Kv;

namespace PaxosStore.Api.Etcd;

/// <summary>
/// The etcd API: etcd's v3 gRPC API and its JSON form, with our own services and the HTTP facade on the same ports.
/// The service container must have an <see cref="IKvStore"/>, an <see cref="IStoreAdmin"/> and an
/// <see cref="IStatusSource"/>.
/// </summary>
public static class EtcdApi
{
    // Kestrel stores twice this number in an int, so the largest int would overflow.
    private const int MaxStreamsPerConnection = 1 << 20;

    // Patroni prints this response in its log.
    private const string NoV2Api =
        "PaxosStore has no v2 API: use a v3 client (in Patroni, rename the section etcd to etcd3).";

    /// <summary>Registers the API's services.</summary>
    public static IServiceCollection AddEtcdApi(this IServiceCollection services, EtcdApiOptions options)
    {
        services.AddSingleton(Options.Create(options));
        services.Configure<KestrelServerOptions>(kestrel => ConfigureHttp2(kestrel, options));
        services.AddGrpc(grpc =>
        {
            grpc.MaxSendMessageSize = null;
            grpc.MaxReceiveMessageSize = options.MaxReceiveBytes;

            // The call path maps all failures that occur after parsing, so detailed errors only describe malformed
            // messages.
            grpc.EnableDetailedErrors = true;
        });

        // Suppress gRPC's logging of client errors, such as rejected requests and malformed messages. The call path
        // logs server errors.
        services.AddLogging(logging =>
            logging
                .AddFilter("Grpc", LogLevel.Warning)
                .AddFilter("Grpc.AspNetCore.Server.ServerCallHandler", LogLevel.None)
        );
        services.TryAddSingleton<GrpcMetrics>();
        services.TryAddSingleton<GrpcMessages>();
        services.AddMemberMetrics();
        services.TryAddSingleton<CallPath>();
        services.TryAddSingleton<ReplyHeaders>();
        services.TryAddSingleton<EtcdMethods>();
        services.AddSingleton<IServiceMethodProvider<EtcdMethods>>(provider =>
            provider.GetRequiredService<EtcdMethods>()
        );
        services.TryAddSingleton<JsonGateway>();
        AddService<KvService>(services, (methods, kv) => kv.Bind(methods));
        AddService<SequenceService>(services, (methods, sequence) => sequence.Bind(methods));
        AddService<WatchService>(services, (methods, watch) => watch.Bind(methods));
        AddService<LeaseService>(services, Lease.BindService);
        AddService<LockService>(services, V3Lockpb.Lock.BindService);
        AddService<ElectionService>(services, V3Electionpb.Election.BindService);
        AddService<ClusterService>(services, Cluster.BindService);
        AddService<MaintenanceService>(services, Maintenance.BindService);
        AddService<AuthService>(services, Auth.BindService);
        AddService<RetryService>(services, Paxosstorepb.Retry.BindService);
        AddService<ApisService>(services, Paxosstorepb.Apis.BindService);
        AddService<QuotasService>(services, Paxosstorepb.Quotas.BindService);
        AddService<LeasesService>(services, Paxosstorepb.Leases.BindService);
        AddService<RestoreService>(services, Paxosstorepb.Restore.BindService);
        AddService<HistoryService>(services, Paxosstorepb.History.BindService);
        AddService<LoadService>(services, Paxosstorepb.Load.BindService);
        AddService<ReportService>(services, Paxosstorepb.Report.BindService);
        AddService<HealthService>(services, Health.BindService);
        return services.AddHttpApi();
    }

    private static void AddService<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TService
    >(IServiceCollection services, Action<EtcdMethods, TService> bind)
        where TService : class
    {
        services.TryAddSingleton<TService>();
        services.AddSingleton<ServiceBinding>(provider =>
            methods => bind(methods, provider.GetRequiredService<TService>())
        );
    }

    /// <summary>
    /// Maps the gRPC services, the JSON gateway, the HTTP facade, and the health, version and metrics endpoints. They
    /// need the store, so start it first.
    /// </summary>
    public static IEndpointRouteBuilder MapEtcdApi(this IEndpointRouteBuilder endpoints)
    {
        var services = endpoints.ServiceProvider;
        services.GetRequiredService<IStatusSource>().Attach(services.GetRequiredService<ApiReporter>().Describe);
        endpoints.MapHttpApi();
        MapMetrics(endpoints);
        MapServices(endpoints);
        MapPages(endpoints);
        MapGateway(endpoints, "/v3");
        MapGateway(endpoints, "/v3beta");
        endpoints.MapFallback("{**path}", http =>
            PlainText.WriteAsync(http, StatusCodes.Status404NotFound, "404 page not found")
        );
        return endpoints;
    }

    private static void MapMetrics(IEndpointRouteBuilder endpoints)
    {
        var services = endpoints.ServiceProvider;
        var pipeline = endpoints.CreateApplicationBuilder().Use(OnlyGetAsync);
        services.GetRequiredService<TextMetricsPage>().Serve(pipeline);
        endpoints.Map("/metrics", pipeline.Build());
        var meter = services.GetRequiredService<IMeterFactory>().CreateApiMeter();
        var options = services.GetRequiredService<IOptions<EtcdApiOptions>>().Value;
        new StoreMetrics(meter, services.GetRequiredService<IKvStore>(), options).Register();
        new StatusMetrics(
            meter,
            services.GetRequiredService<IStatusSource>(),
            services.GetRequiredService<HealthMonitor>()
        ).Register();

        static async Task OnlyGetAsync(HttpContext http, RequestDelegate next)
        {
            if (!await EtcdHttp.RejectIfNotGetAsync(http))
            {
                await next(http);
            }
        }
    }

    private static void MapServices(IEndpointRouteBuilder endpoints)
    {
        endpoints.MapGrpcService<EtcdMethods>().Add(GrpcMessages.PassAccount);
        var services = endpoints.ServiceProvider;
        var path = services.GetRequiredService<CallPath>();
        var messages = services.GetRequiredService<GrpcMessages>();
        foreach (var method in services.GetRequiredService<EtcdMethods>().Unary)
        {
            endpoints
                .MapPost(method.FullName, http => GrpcExchange.ServeAsync(http, method, path, messages))
                .WithMetadata(new GrpcMethodMetadata(typeof(EtcdMethods), method.Contract));
        }
    }

    private static void MapPages(IEndpointRouteBuilder endpoints)
    {
        var services = endpoints.ServiceProvider;
        var store = services.GetRequiredService<IKvStore>();
        var options = services.GetRequiredService<IOptions<EtcdApiOptions>>().Value;

        // Every handler takes only the HttpContext. To bind other parameters, ASP.NET would load several libraries and
        // compile code at every start.
        endpoints.Map("/version", http => EtcdHttp.HandleVersionAsync(http, options));
        endpoints.Map("/health", http => EtcdHttp.HandleHealthAsync(http, store, options));
        endpoints.Map("/livez/{check?}", http => Probes.HandleLivezAsync(http, store, options));
        endpoints.Map("/readyz/{check?}", http => Probes.HandleReadyzAsync(http, store, options));
        endpoints.Map("/v2/{**path}", http => PlainText.WriteAsync(http, StatusCodes.Status404NotFound, NoV2Api));
        endpoints.Map("/debug/vars", DebugVars.WriteAsync);
    }

    private static void MapGateway(IEndpointRouteBuilder endpoints, string version)
    {
        var gateway = endpoints.ServiceProvider.GetRequiredService<JsonGateway>();
        var pipeline = endpoints.CreateApplicationBuilder();
        pipeline.UseWebSockets();
        pipeline.Run(http => gateway.ServeAsync(http, http.Request.Path.Value![version.Length..].TrimStart('/')));
        endpoints.Map(version + "/{**path}", pipeline.Build());
    }

    /// <summary>Configures HTTP/2 for etcd clients: many streams per connection, and keep-alive pings.</summary>
    private static void ConfigureHttp2(KestrelServerOptions kestrel, EtcdApiOptions options)
    {
        var http2 = kestrel.Limits.Http2;
        http2.MaxStreamsPerConnection = (int)Math.Min(options.MaxConcurrentStreams, MaxStreamsPerConnection);
        http2.InitialConnectionWindowSize = 8 * 1024 * 1024;
        http2.InitialStreamWindowSize = 1024 * 1024;
        http2.KeepAlivePingDelay = ToPingTime(options.KeepAliveInterval);
        http2.KeepAlivePingTimeout = ToPingTime(options.KeepAliveTimeout);
    }

    /// <summary>Zero means never. Kestrel throws for less than a second, where etcd starts.</summary>
    private static TimeSpan ToPingTime(TimeSpan time) =>
        time > TimeSpan.Zero ? new TimeSpan(Math.Max(time.Ticks, TimeSpan.TicksPerSecond)) : TimeSpan.MaxValue;
}
