using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Components.Authorization;
using Microsoft.AspNetCore.Components.Server;
using Microsoft.AspNetCore.Components.Web;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Connections;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using MudBlazor;
using MudBlazor.Services;
using PaxosStore.Api.Consul;
using PaxosStore.Api.Etcd;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Dashboard.Access;
using PaxosStore.Dashboard.Cluster;
using PaxosStore.Dashboard.Common;
using PaxosStore.Dashboard.Locks;
using PaxosStore.Dashboard.Trees;
using PaxosStore.Dashboard.Users;
using PaxosStore.Kv;

namespace PaxosStore.Dashboard.Hosting;

/// <summary>Composes the dashboard in a service container of its own, which can be built after the server's.</summary>
/// <remarks>
/// If the serving member fails, every page turns grey, links to the other members, and reloads when the member is back.
/// </remarks>
internal static class DashboardApp
{
    public static RequestDelegate Build(IServiceProvider server, ClusterRecorder recorder)
    {
        var services = new ServiceCollection();
        AddServerServices(services, server);
        AddBlazor(services);
        services.AddSingleton(recorder);
        services.AddSingleton<SignIns>();
        services.AddSingleton<CircuitLimit>();
        services.AddSingleton<RequestHandler>();
        services.AddScoped(provider => Visitor.Of(provider.GetRequiredService<AuthenticationStateProvider>()));
        services.AddScoped<Modals>();
        services.AddScoped<Drafts>();
        services.AddScoped<KeySource>();
        services.AddScoped<ZnodeSource>();
        services.AddScoped<LockReader>();
        services.AddScoped<UserForms>();
        var container = services.BuildServiceProvider();

        var app = new ApplicationBuilder(container);
        app.UsePathBase(DashboardEndpoints.BasePath);
        app.UseWebSockets();
        app.Use(container.GetRequiredService<RequestHandler>().HandleAsync);
        app.UseRouting();
        app.UseEndpoints(endpoints => endpoints.MapBlazorHub(hub => hub.Transports = HttpTransportType.WebSockets));
        var pipeline = app.Build();
        return async http =>
        {
            // Routing skips a request that already has an endpoint.
            http.SetEndpoint(null);
            http.Request.RouteValues.Clear();
            await using var scope = container.CreateAsyncScope();
            http.RequestServices = scope.ServiceProvider;
            await pipeline(http);
        };
    }

    private static void AddServerServices(ServiceCollection services, IServiceProvider server)
    {
        Type[] shared =
        [
            typeof(IConfiguration),
            typeof(IHostApplicationLifetime),
            typeof(IHostEnvironment),
            typeof(IWebHostEnvironment),
            typeof(ILoggerFactory),
            typeof(DiagnosticListener),
            typeof(TimeProvider),
            typeof(IKvStore),
            typeof(Authenticator),
            typeof(Passwords),
            typeof(HealthMonitor),
            typeof(IStatusSource),
            typeof(IOptions<EtcdApiOptions>),
        ];
        foreach (var type in shared)
        {
            services.AddSingleton(type, server.GetRequiredService(type));
        }

        services.AddSingleton(
            new OptionalApis(
                server.GetService<ConsulOptions>(),
                server.GetService<ZooKeeperOptions>(),
                server.GetService<Clients>()
            )
        );
    }

    [UnconditionalSuppressMessage(
        "Trimming",
        "IL2026",
        Justification = "The server's NativeRoots.xml keeps what Blazor finds by reflection."
    )]
    private static void AddBlazor(ServiceCollection services)
    {
        services.AddLogging();
        services.AddMetrics();
        services.AddRouting();
        services.AddRazorComponents().AddInteractiveServerComponents(ConfigureCircuits);

        // Circuits end with the process, so their keys need no file.
        services.AddSingleton<IDataProtectionProvider>(new EphemeralDataProtectionProvider());
        services.AddMudServices(mud =>
        {
            mud.SnackbarConfiguration.PositionClass = Defaults.Classes.Position.BottomRight;
            mud.SnackbarConfiguration.ShowTransitionDuration = 150;
            mud.SnackbarConfiguration.HideTransitionDuration = 150;
            mud.SnackbarConfiguration.VisibleStateDuration = 3000;
        });
    }

    private static void ConfigureCircuits(CircuitOptions circuits)
    {
        circuits.RootComponents.RegisterForJavaScript<App>("app");
        circuits.RootComponents.MaxJSRootComponents = 1;

        // A circuit ends with its connection, so CircuitLimit bounds all circuits and nobody else can resume one.
        circuits.DisconnectedCircuitMaxRetained = 0;
        circuits.PersistedCircuitInMemoryMaxRetained = 0;
    }
}
