using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.Checks;
using PaxosStore.Api.Consul.Dns;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>
/// A stateless agent for an application's host. It forwards Consul's HTTP API and DNS to the servers.
/// </summary>
public static class ConsulAgent
{
    /// <summary>Builds the agent's application.</summary>
    /// <exception cref="IOException">A definition file is unreadable or invalid.</exception>
    public static WebApplication Build(WebApplicationBuilder builder, AgentOptions options)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(options);
        var files = DefinitionFiles.Read(options.ConfigDirectory, options.EnableLocalScriptChecks);
        builder.AddHttpServer();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(options.HttpEndPoint, port =>
            {
                var connections = port.ApplicationServices.GetRequiredService<AgentConnections>();
                port.Use(next => connection => connections.ServeAsync(connection, next));
                port.UseHttp1();
            }));
        builder.Services.Configure<SocketTransportOptions>(sockets =>
            sockets.MaxReadBufferSize = AgentConnections.ReadAheadBytes
        );

        // YARP warns of each abandoned blocking query. The agent reports failed servers itself.
        builder.Logging.AddFilter("Yarp", LogLevel.Error);
        var probeOptions = new ConsulOptions(options.NodeName, options.Address.ToString());
        builder
            .Services.AddHttpForwarder()
            .AddSingleton(TimeProvider.System)
            .AddSingleton(options)
            .AddSingleton(new CheckProbe(new LocalTargetResolver(), probeOptions))
            .AddSingleton<RefusalLog>()
            .AddSingleton<AgentConnections>()
            .AddSingleton<ServerSelector>()
            .AddSingleton<ServerClient>()
            .AddSingleton<AgentProxy>()
            .AddSingleton<LocalChecks>()
            .AddSingleton<IDnsResponder, DnsForwarder>()
            .AddSingleton(provider => ActivatorUtilities.CreateInstance<FileRegistrar>(provider, files))
            .AddHostedService(provider => provider.GetRequiredService<ServerSelector>())
            .AddHostedService(provider => provider.GetRequiredService<FileRegistrar>())
            .AddSingleton<SyncLoop>()
            .AddHostedService(provider => provider.GetRequiredService<SyncLoop>());
        if (options.DnsEndPoint is { } dns)
        {
            builder.Services.AddHostedService(provider =>
                ActivatorUtilities.CreateInstance<DnsListener>(provider, dns)
            );
        }

        var app = builder.Build();
        app.UseBrowserPolicy(hosts: [options.NodeName]);
        app.Run(app.Services.GetRequiredService<AgentProxy>().ServeAsync);
        return app;
    }

    /// <summary>Reports each renewal of the agent's lease: the reason of its failure, or null.</summary>
    public static void ObserveLease(IServiceProvider agent, Action<string?> report) =>
        agent.GetRequiredService<SyncLoop>().Attempted += report;

    /// <summary>Makes the agent read its definition files again. The agent logs the outcome.</summary>
    public static void RequestReload(IServiceProvider agent) =>
        agent.GetRequiredService<FileRegistrar>().RequestReload();
}
