using Akka.Actor;
using Akka.Cluster;
using Akka.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.AkkaNet;
using PaxosStore.Client;
using PaxosStore.Embedded;

namespace PaxosStore.TestKit;

/// <summary>One life of a node, from a start to a stop or a crash. It stands in for a process.</summary>
internal sealed class NodeHost(ApplicationNode node, StoreLink link)
{
    public const string Protocol = "akka.trttl.tcp";
    public const string Hostname = "127.0.0.1";

    private readonly Lock _gate = new();
    private IHost? _host;
    private ActorSystem? _system;
    private Task? _end;

    public string StoreEndpoint => link.Endpoint;

    public string? SystemName => _system?.Name;

    public IServiceProvider Services => _host!.Services;

    public ActorSystem? RunningSystem => _system is { WhenTerminated.IsCompleted: false } system ? system : null;

    /// <summary>Builds the host and its ActorSystem. It blocks while Akka starts.</summary>
    /// <param name="configure">Adds the application.</param>
    public void Create(Action<HostApplicationBuilder> configure)
    {
        _host = Build(configure);
        var akka = Services.GetService<AkkaConfigurationBuilder>()
            ?? throw new InvalidOperationException("Configure added no ActorSystem. Call builder.Services.AddAkka.");

        // The application has now configured Akka, so these settings replace its own.
        akka.AddSetup(new PaxosStoreSetup(Services.GetRequiredService<IPaxosStoreClient>()))
            .ConfigureLoggers(loggers => loggers.ClearLoggers().AddLoggerFactory())
            .AddHocon(CreateHocon(), HoconAddMode.Prepend);
        _system = Services.GetRequiredService<ActorSystem>();
    }

    /// <summary>Joins the cluster, if the application has one, and starts the hosted services.</summary>
    /// <param name="seeds">The seed nodes.</param>
    /// <param name="stopsByItself">Runs if the application ends its host, as it does when the node is downed.</param>
    public async Task StartAsync(IEnumerable<Address> seeds, Action stopsByItself)
    {
        if (_system!.Settings.HasCluster)
        {
            Cluster.Get(_system).JoinSeedNodes(seeds);
        }

        await _host!.StartAsync();
        Services
            .GetRequiredService<IHostApplicationLifetime>()
            .ApplicationStopping.Register(() =>
                EndAsync(() =>
                {
                    stopsByItself();
                    return _host.StopAsync();
                })
            );
    }

    /// <summary>Stops the host as SIGTERM does.</summary>
    public Task StopAsync() => EndAsync(() => _host!.StopAsync());

    /// <summary>Ends the host without stopping its hosted services.</summary>
    public Task CrashAsync(Func<Task> killActors)
    {
        link.Dispose();
        return EndAsync(killActors);
    }

    /// <summary>Ends the host in whatever state it is, also in the middle of a start or a stop.</summary>
    public Task AbortAsync()
    {
        link.Dispose();
        var end = EndAsync(Terminate);
        return Task.WhenAll(end, Terminate());

        Task Terminate() => RunningSystem is { } system ? Conductor.TerminateAsync(system) : Task.CompletedTask;
    }

    private IHost Build(Action<HostApplicationBuilder> configure)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Logging.SetMinimumLevel(LogLevel.Warning);
        configure(builder);
        if (builder.Services.Any(service => service.ServiceType == typeof(EmbeddedMember)))
        {
            throw new InvalidOperationException(
                "The scenario has a store of its own, and registers its client. Leave AddPaxosStore out of Configure."
            );
        }

        builder.Logging.AddProvider(node.Log);
        builder.Services.AddSingleton<IHostLifetime, NoSignals>();
        builder.Services.AddSingleton(services => new PaxosStoreClient(
            new PaxosStoreClientOptions
            {
                Endpoints = [link.Endpoint],
                LoggerFactory = services.GetRequiredService<ILoggerFactory>(),
            }
        ));
        builder.Services.AddSingleton<IPaxosStoreClient>(services => services.GetRequiredService<PaxosStoreClient>());
        return builder.Build();
    }

    private string CreateHocon() =>
        $$"""
            akka.remote.dot-netty.tcp {
              hostname = "{{Hostname}}"
              public-hostname = "{{Hostname}}"
              port = {{node.Port}}
              public-port = {{node.Port}}
              enable-ssl = off
              applied-adapters = [trttl]
            }
            akka.cluster.seed-nodes = []

            # The nodes share the process with the tests, and start at the same time.
            akka.coordinated-shutdown { exit-clr = off, run-by-clr-shutdown-hook = off }
            akka.logger-startup-timeout = 60s
            akka.actor.creation-timeout = 60s
            akka.remote.startup-timeout = 60s
            akka.stdout-logger-class = "{{typeof(SilentLogger).AssemblyQualifiedName}}"
            """;

    /// <summary>Ends the life in the given way, unless it is already ending in another.</summary>
    private Task EndAsync(Func<Task> end)
    {
        lock (_gate)
        {
            return _end ??= Task.Run(async () =>
            {
                using (link)
                await using ((IAsyncDisposable?)_host)
                {
                    await end();
                    if (RunningSystem is { } system)
                    {
                        await Conductor.TerminateAsync(system);
                    }
                }
            });
        }
    }

    /// <summary>Akka would print each shutdown to the console, after its own loggers have stopped.</summary>
    private sealed class SilentLogger : Akka.Event.MinimalLogger
    {
        protected override void Log(object message) { }
    }

    /// <summary>Leaves Ctrl+C and SIGTERM to the test runner.</summary>
    private sealed class NoSignals : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
