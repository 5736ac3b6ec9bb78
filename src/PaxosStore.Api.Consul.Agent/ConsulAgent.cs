using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.Checks;
using PaxosStore.Api.Consul.Dns;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>
/// The agent of an application's host. It keeps the host's services and checks, and forwards the rest of Consul's HTTP
/// API and DNS to the servers.
/// </summary>
public static class ConsulAgent
{
    /// <summary>Builds the agent's application.</summary>
    /// <exception cref="IOException">A definition file or the data directory is unusable.</exception>
    public static WebApplication Build(WebApplicationBuilder builder, AgentOptions options)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(options);
        var files = DefinitionFiles.Read(options);
        options = files.Settings.Complete(options);
        if (options.EnableLocalScriptChecks)
        {
            // A script would inherit what this process ignores.
            IgnoredSignals.AllowHangUp();
            IgnoredSignals.HandleBrokenPipes();
        }

        builder.AddHttpServer();
        foreach (var http in options.HttpEndPoints)
        {
            builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(http, port =>
                {
                    var connections = port.ApplicationServices.GetRequiredService<AgentConnections>();
                    port.Use(next => connection => connections.ServeAsync(connection, next));
                    port.UseHttp1();
                }));
        }

        builder.Services.Configure<SocketTransportOptions>(sockets =>
            sockets.MaxReadBufferSize = AgentConnections.ReadAheadBytes
        );

        // YARP warns of each abandoned blocking query. The agent reports failed servers itself.
        builder.Logging.AddFilter("Yarp", LogLevel.Error);
        var apiOptions = new ConsulOptions(options.NodeName, options.Address.ToString())
        {
            Recursors = options.Recursors,
        };
        builder
            .Services.AddHttpForwarder()
            .AddSingleton(TimeProvider.System)
            .AddSingleton(options)
            .AddSingleton(apiOptions)
            .AddSingleton(files)
            .AddSingleton(new MemberRequirements(options, files.Settings))
            .AddSingleton(new CheckProbe(new LocalTargetResolver(), apiOptions))
            .AddSingleton<RefusalLog>()
            .AddSingleton<AgentConnections>()
            .AddSingleton<ServerSelector>()
            .AddSingleton<ServerClient>()
            .AddSingleton<AgentProxy>()
            .AddSingleton<BodyBudget>()
            .AddSingleton<AgentDirectory>()
            .AddSingleton<HostStore>()
            .AddSingleton<KnownRights>()
            .AddSingleton<SyncLoop>()
            .AddSingleton<HostWriter>()
            .AddSingleton<HostEndpoint>()
            .AddSingleton<LocalRouter>()
            .AddSingleton<DnsRecursors>()
            .AddSingleton<IDnsResponder, DnsForwarder>()
            .AddHostedService(provider => provider.GetRequiredService<HostStore>())
            .AddHostedService(provider => provider.GetRequiredService<ServerSelector>())
            .AddHostedService<MemberRequirements.Retry>()
            .AddHostedService(provider => provider.GetRequiredService<SyncLoop>())
            .AddHostedService<LocalChecks>();
        foreach (var dns in options.DnsEndPoints)
        {
            // AddHostedService would keep only the first service of a type.
            builder.Services.AddSingleton<IHostedService>(provider =>
                ActivatorUtilities.CreateInstance<DnsListener>(provider, dns)
            );
        }

        var app = builder.Build();
        try
        {
            app.UseBrowserPolicy(hosts: [options.NodeName]);
            app.Run(app.Services.GetRequiredService<LocalRouter>().ServeAsync);
            return app;
        }
        catch (IOException)
        {
            // Release the lock of the data directory.
            ((IDisposable)app).Dispose();
            throw;
        }
    }

    /// <summary>Checks the files as a start does. It opens no port, and leaves the data directory alone.</summary>
    /// <returns>False if no member has answered, so that the settings which depend on them are unchecked.</returns>
    /// <exception cref="IOException">A start would fail.</exception>
    public static Task<bool> ValidateAsync(AgentOptions options, CancellationToken cancellation)
    {
        ArgumentNullException.ThrowIfNull(options);
        var settings = DefinitionFiles.Read(options).Settings;
        return new MemberRequirements(settings.Complete(options), settings).TryVerifyAsync(cancellation);
    }

    /// <summary>Compares the files with the members, before a built agent starts and registers its node.</summary>
    /// <exception cref="IOException">The members differ from the files.</exception>
    public static Task CheckMembersAsync(IServiceProvider agent, CancellationToken cancellation) =>
        agent.GetRequiredService<MemberRequirements>().TryVerifyAsync(cancellation);

    /// <summary>Returns the difference from the members for which the agent has stopped, or null.</summary>
    public static IOException? FindFailure(IServiceProvider agent) =>
        agent.GetRequiredService<MemberRequirements>().Failure;

    /// <summary>Reports each renewal of the agent's lease: the reason of its failure, or null.</summary>
    public static void ObserveLease(IServiceProvider agent, Action<string?> report) =>
        agent.GetRequiredService<SyncLoop>().Attempted += report;

    /// <summary>Makes the agent read its definition files again. The agent logs the outcome.</summary>
    public static void Reload(IServiceProvider agent) => agent.GetRequiredService<HostStore>().Reload();
}
