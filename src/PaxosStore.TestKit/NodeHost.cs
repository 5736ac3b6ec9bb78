using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;
using Akka.Actor;
using Akka.Cluster;
using Akka.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using PaxosStore.AkkaNet;
using PaxosStore.Client;
using PaxosStore.Embedded;

namespace PaxosStore.TestKit;

/// <summary>One life of a node, from a start to a stop or a crash. It stands in for a process.</summary>
[SuppressMessage(
    "Design",
    "CA1001",
    Justification = "The end of the life closes the link, and the token has no timer."
)]
internal sealed class NodeHost
{
    public const string Protocol = "akka.tcp";
    public const string Hostname = "127.0.0.1";

    private readonly ScenarioStore _store;
    private readonly StoreLink _link;
    private readonly Action<Exception?> _stopsByItself;
    private readonly CancellationTokenSource _killed = new();
    private readonly Lock _gate = new();
    private volatile IHost? _host;
    private volatile LocalMember? _member;
    private volatile PaxosStoreClient? _client;
    private volatile ActorSystem? _system;
    private volatile Task? _end;

    /// <param name="node">The node.</param>
    /// <param name="network">Relays the node's connections.</param>
    /// <param name="store">The scenario's store.</param>
    /// <param name="stopsByItself">Runs if the application ends its host, with the exception that caused it.</param>
    public NodeHost(ApplicationNode node, Network network, ScenarioStore store, Action<Exception?> stopsByItself)
    {
        Node = node;
        _store = store;
        _stopsByItself = stopsByItself;
        _link = new StoreLink(socket =>
            network.ForwardAsync(this, socket, EmbedsMember ? ScenarioStore.ClientPortOf(node) : store.Ports[0])
        );
    }

    public ApplicationNode Node { get; }

    /// <summary>Cancelled at the moment of a crash.</summary>
    public CancellationToken Killed => _killed.Token;

    public bool EmbedsMember { get; private set; }

    /// <summary>Whether the node runs a member that does not serve yet, or that still waits for its vote.</summary>
    public bool IsMemberJoining =>
        !HasEnded && _member is { } member && (!member.Ready.IsCompleted || member.Engine.Store.Status.LacksVote);

    public string StoreEndpoint => _link.Endpoint;

    public string? SystemName => _system?.Name;

    public IServiceProvider Services => _host!.Services;

    public bool HasEnded => _killed.IsCancellationRequested || _end is { IsCompleted: true };

    public ActorSystem? RunningSystem => HasEnded ? null : _system;

    private IHostApplicationLifetime Lifetime => Services.GetRequiredService<IHostApplicationLifetime>();

    /// <summary>Builds the host. Nothing runs yet.</summary>
    /// <param name="configure">Adds the application.</param>
    /// <param name="placement">Places the member, if the application embeds one.</param>
    public void Build(Action<HostApplicationBuilder> configure, MemberPlacement placement)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Logging.SetMinimumLevel(LogLevel.Warning);
        configure(builder);
        builder.Logging.AddProvider(Node.Log);
        var services = builder.Services;
        services.AddSingleton<IHostLifetime, NoSignals>();
        var mayEmbed = services.Any(service => service.ServiceType == typeof(EmbeddedMember));
        if (mayEmbed)
        {
            services.PostConfigure<EmbeddedOptions>(options => placement.Place(options, this));
        }
        else
        {
            services.AddSingleton(provider => _store.CreateClient(this, provider.GetRequiredService<ILoggerFactory>()));
            services.AddSingleton<IPaxosStoreClient>(provider => provider.GetRequiredService<PaxosStoreClient>());
        }

        _host = builder.Build();
        EmbedsMember =
            mayEmbed && !new InstancePlan(Services.GetRequiredService<IOptions<EmbeddedOptions>>().Value).IsClient;
    }

    /// <summary>Starts the member, if there is one, and the ActorSystem. It blocks while Akka starts.</summary>
    public void Create(RelayOpener openRelay)
    {
        _member = Services.GetService<EmbeddedMember>()?.Local;
        _client = Services.GetRequiredService<PaxosStoreClient>();
        var akka = Services.GetService<AkkaConfigurationBuilder>()
            ?? throw new InvalidOperationException("Configure added no ActorSystem. Call builder.Services.AddAkka.");

        // The application has now configured Akka, so these settings replace its own.
        akka.AddSetup(new PaxosStoreSetup(Services.GetRequiredService<IPaxosStoreClient>()))
            .AddSetup(new RelayedTransport.RelaySetup(openRelay))
            .ConfigureLoggers(loggers => loggers.ClearLoggers().AddLoggerFactory())
            .AddHocon(CreateHocon(), HoconAddMode.Prepend);
        _system = Services.GetRequiredService<ActorSystem>();
        Node.Log.WatchGuardian(_system);
    }

    /// <summary>Joins the cluster, if the application has one, and starts the hosted services.</summary>
    public async Task StartAsync(IEnumerable<Address> seeds)
    {
        if (_system!.Settings.HasCluster)
        {
            Cluster.Get(_system).JoinSeedNodes(seeds);
        }

        var stopping = Lifetime.ApplicationStopping;
        try
        {
            await _host!.StartAsync(CancellationToken.None);
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested && FindCauseOfStop() is { } cause)
        {
            // The failure of one service has cancelled the start of the next.
            ExceptionDispatchInfo.Throw(cause);
        }

        stopping.Register(() => EndAsync(isByItself: true));
        if (_system.Settings.HasCluster && !HasEnded)
        {
            Cluster.Get(_system).RegisterOnMemberUp(StopClusterBootstrap);
        }
    }

    /// <summary>Stops the host as SIGTERM does.</summary>
    public Task StopAsync() => EndAsync(isByItself: false);

    /// <summary>Ends the host as <c>kill -9</c> does, also in the middle of a start or a stop.</summary>
    public async Task KillAsync()
    {
        await SilenceAsync();
        await Task.WhenAll(EndAsync(isByItself: false), TerminateAsync());
    }

    /// <summary>The moment of a crash. The other nodes and the store hear nothing more from this one.</summary>
    public async Task SilenceAsync()
    {
        // Actors can't end without their PostStop, and Akka.Remote says goodbye. So the connections close first, and
        // the member, which the application reaches without a connection, goes silent.
        var closed = _killed.CancelAsync();
        _member?.Abort();

        // An actor that waits for the store in its PostStop would otherwise outlive the crash by a whole timeout.
        _client?.Dispose();
        await closed;
    }

    /// <summary>
    /// In production, Cluster Bootstrap ends when it has joined its node. Here the kit has joined the node, so:
    /// <list type="number">
    /// <item>Bootstrap would go on to probe, while the scenario crashes the other nodes.</item>
    /// <item>It would find only its own node, and ask Akka.Cluster to join an empty list of seed nodes.</item>
    /// <item>A node that is a member already throws at that request, and shuts down.</item>
    /// </list>
    /// </summary>
    private void StopClusterBootstrap() =>
        _system!.ActorSelection("/system/bootstrapCoordinator").Tell(PoisonPill.Instance);

    private string CreateHocon() =>
        $$"""
            # Akka.Remote does not find an adapter whose name contains a space.
            akka.remote.adapters.relay = "{{typeof(RelayedTransport.Provider).FullName}},PaxosStore.TestKit"
            akka.remote.dot-netty.tcp {
              hostname = "{{Hostname}}"
              public-hostname = "{{Hostname}}"
              port = {{Node.Port}}
              public-port = {{Node.Port}}
              enable-ssl = off
              applied-adapters = [relay]
            }

            # The kit joins the nodes, so that the first role is the oldest.
            akka.cluster.seed-nodes = []
            akka.paxos-store.downing.form-cluster = off

            # The nodes share the process with the tests, and start at the same time.
            akka.coordinated-shutdown { exit-clr = off, run-by-clr-shutdown-hook = off }
            akka.logger-startup-timeout = 60s
            akka.actor.creation-timeout = 60s
            akka.remote.startup-timeout = 60s
            akka.stdout-logger-class = "{{typeof(SilentLogger).AssemblyQualifiedName}}"
            """;

    /// <summary>Returns the exception for which the application ends its host, or null.</summary>
    private Exception? FindCauseOfStop()
    {
        var behavior = Services.GetRequiredService<IOptions<HostOptions>>().Value.BackgroundServiceExceptionBehavior;
        var fault = Services
            .GetServices<IHostedService>()
            .OfType<BackgroundService>()
            .Select(service => service.ExecuteTask?.Exception?.InnerException)
            .FirstOrDefault(exception => exception is not (null or OperationCanceledException));
        if (fault is not null && behavior == BackgroundServiceExceptionBehavior.StopHost)
        {
            return fault;
        }

        // A node that is downed has logged errors about its leases and links, but does not die of them.
        var isOutOfCluster =
            CoordinatedShutdown.Get(_system).ShutdownReason
            is CoordinatedShutdown.ClusterDowningReason
                or CoordinatedShutdown.ClusterLeavingReason;
        return Node.Log.FatalError ?? (isOutOfCluster ? null : Node.Log.RecentError);
    }

    /// <summary>Ends the life, unless it is already ending.</summary>
    private Task EndAsync(bool isByItself)
    {
        lock (_gate)
        {
            if (_end is not null)
            {
                return _end;
            }

            // The cause is an error that was logged just now, so the search can't wait for the thread pool.
            isByItself &= !Killed.IsCancellationRequested;
            var cause = isByItself ? FindCauseOfStop() : null;
            return _end = Task.Run(() => RunToEndAsync(isByItself, cause), CancellationToken.None);
        }
    }

    private async Task RunToEndAsync(bool isByItself, Exception? cause)
    {
        try
        {
            using (_link)
            await using ((IAsyncDisposable?)_host)
            {
                if (isByItself)
                {
                    _stopsByItself(cause);
                }

                await StopServicesAsync();
            }
        }
        catch (Exception e) when (cause is null && !Killed.IsCancellationRequested)
        {
            // This exception would leave the application's Main.
            _stopsByItself(e);
        }
        catch (Exception e)
        {
            // The node has already died of something else.
            Node.Log.Add($"The end of the host has thrown {e}");
        }

        await (_member?.Released ?? Task.CompletedTask);
    }

    private async Task StopServicesAsync()
    {
        try
        {
            if (!Killed.IsCancellationRequested)
            {
                Lifetime.StopApplication();
                await _host!.StopAsync(CancellationToken.None);
            }
        }
        finally
        {
            await TerminateAsync();
            await (_member?.DisposeAsync() ?? ValueTask.CompletedTask);
        }
    }

    /// <summary>Ends the ActorSystem without any task of its coordinated shutdown, whatever its settings are.</summary>
    private Task TerminateAsync()
    {
        if (_system is not ExtendedActorSystem { WhenTerminated.IsCompleted: false } system)
        {
            return Task.CompletedTask;
        }

        // ActorSystem.Terminate would run the coordinated shutdown, and so would Akka.Cluster when its actors stop.
        // That shutdown runs only once, so starting it at its last phase uses it up.
        _ = CoordinatedShutdown
            .Get(system)
            .Run(CoordinatedShutdown.UnknownReason.Instance, CoordinatedShutdown.PhaseActorSystemTerminate);
        system.Guardian.Stop();
        return system.WhenTerminated;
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
