using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using PaxosStore.Api.Consul.Acl;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Checks;
using PaxosStore.Api.Consul.Dns;
using PaxosStore.Api.Consul.Endpoints;
using PaxosStore.Api.Consul.Http;
using PaxosStore.Api.Consul.Queries;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul;

/// <summary>Serves Consul's HTTP API and DNS from the <see cref="IKvStore"/> in the service container.</summary>
public static class ConsulApi
{
    /// <summary>The Consul version that the server reports to clients.</summary>
    internal const string Version = "1.8.7";

    /// <summary>Registers the services of the HTTP API, the DNS listeners and the health checks.</summary>
    public static IServiceCollection AddConsulApi(this IServiceCollection services, ConsulOptions options)
    {
        services
            .AddSingleton(options)
            .AddSingleton(provider => new CatalogIndex(provider.GetRequiredService<IKvStore>().Memory))
            .AddSingleton<ConsulStore>()
            .AddSingleton<ConsulRouter>()
            .AddSingleton<AgentAuthenticator>()
            .AddSingleton<MemberLease>()
            .AddSingleton<CheckOutputs>()
            .AddSingleton<ClientNodes>()
            .AddSingleton<IClientNodes>(provider => provider.GetRequiredService<ClientNodes>())
            .AddSingleton<AclStore>()
            .AddSingleton<JwtVerifiers>()
            .AddSingleton<QueryExecutor>()
            .AddSingleton<DnsRecursors>()
            .AddSingleton<IDnsResponder, DnsResponder>()
            .AddSingleton<IConsulEndpoint, KvEndpoint>()
            .AddSingleton<IConsulEndpoint, TxnEndpoint>()
            .AddSingleton<IConsulEndpoint, SessionEndpoint>()
            .AddSingleton<IConsulEndpoint, CatalogEndpoint>()
            .AddSingleton<IConsulEndpoint, HealthEndpoint>()
            .AddSingleton<IConsulEndpoint, AgentEndpoint>()
            .AddSingleton<IConsulEndpoint, AgentServiceEndpoint>()
            .AddSingleton<IConsulEndpoint, AgentCheckEndpoint>()
            .AddSingleton<IConsulEndpoint, AgentHealthEndpoint>()
            .AddSingleton<IConsulEndpoint, AgentSyncEndpoint>()
            .AddSingleton<IConsulEndpoint, MaintenanceEndpoint>()
            .AddSingleton<IConsulEndpoint, EventEndpoint>()
            .AddSingleton<IConsulEndpoint, OperatorEndpoint>()
            .AddSingleton<IConsulEndpoint, CoordinateEndpoint>()
            .AddSingleton<IConsulEndpoint, AclPolicyEndpoint>()
            .AddSingleton<IConsulEndpoint, AclTokenEndpoint>()
            .AddSingleton<IConsulEndpoint, AclRoleEndpoint>()
            .AddSingleton<IConsulEndpoint, AclAuthMethodEndpoint>()
            .AddSingleton<IConsulEndpoint, AclBindingRuleEndpoint>()
            .AddSingleton<IConsulEndpoint, AclLoginEndpoint>()
            .AddSingleton<IConsulEndpoint, QueryEndpoint>()
            .AddSingleton<IConsulEndpoint, UiEndpoint>()
            .AddSingleton<IConsulEndpoint, SnapshotEndpoint>()
            .AddSingleton<IConsulEndpoint, UnsupportedEndpoint>();
        foreach (var endPoint in options.DnsEndPoints)
        {
            services.AddSingleton<IHostedService>(provider =>
                ActivatorUtilities.CreateInstance<DnsListener>(provider, endPoint)
            );
        }

        if (options.RunsChecks)
        {
            services
                .AddSingleton<IProbeTargetResolver, CheckGuard>()
                .AddSingleton<CheckProbe>()
                .AddHostedService<CheckRunner>()
                .AddHostedService(provider => provider.GetRequiredService<MemberLease>());
        }

        return services;
    }

    /// <summary>Dedicates the ports of <see cref="ConsulOptions.Urls"/> to the HTTP API.</summary>
    public static void MapConsulApi(this IApplicationBuilder app)
    {
        var ports = app.ApplicationServices.GetRequiredService<ConsulOptions>().Urls.Select(url => url.Port).ToArray();
        var router = app.ApplicationServices.GetRequiredService<ConsulRouter>();
        app.MapWhen(http => ports.Contains(http.Connection.LocalPort), api => api.Run(router.ServeAsync));
    }
}
