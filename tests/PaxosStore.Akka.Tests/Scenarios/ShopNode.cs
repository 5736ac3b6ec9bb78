using System.Net;
using Akka.Cluster.Hosting;
using Akka.Cluster.Hosting.SBR;
using Akka.Cluster.Sharding;
using Akka.Coordination;
using Akka.Hosting;
using Akka.Http.Dsl;
using Akka.Management;
using Akka.Management.Cluster.Bootstrap;
using Akka.Management.Dsl;
using Akka.Remote;
using Akka.Remote.Hosting;
using Akka.Remote.Transport;
using Ceen.Httpd;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Testing;
using AkkaCluster = Akka.Cluster.Cluster;

namespace PaxosStore.AkkaNet.Tests.Scenarios;

/// <summary>
/// An application node without seed nodes. It runs a singleton and shards under <c>lease-majority</c>.
/// </summary>
internal sealed class ShopNode : IAsyncDisposable
{
    public const string Singleton = "singleton";

    private const string Hocon = """
        akka.logger-startup-timeout = 60s
        akka.actor.creation-timeout = 60s
        akka.log-dead-letters = off
        akka.remote.startup-timeout = 60s
        akka.remote.dot-netty.tcp.applied-adapters = [trttl]
        akka.cluster {
          gossip-interval = 500ms
          leader-actions-interval = 500ms
          failure-detector.acceptable-heartbeat-pause = 6s
          split-brain-resolver.stable-after = 4s
          split-brain-resolver.down-all-when-unstable = off
          # The scenario releases the lease once the losing side is down, however slow the machine is.
          split-brain-resolver.lease-majority.release-after = 1h
        }
        akka.management.cluster.bootstrap {
          contact-point-discovery.stable-margin = 1s
          contact-point.probe-interval = 1s
          contact-point.filter-on-fallback-port = off
        }
        """;

    private static readonly TimeSpan TimeToLive = TimeSpan.FromSeconds(12);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly IHost _host;
    private Task _managementServer = null!;

    public ShopNode(int clusterSize, Dictionary<string, FencedResource> resources, Action<IServiceCollection> addStore)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Logging.AddProvider(Log);
        addStore(builder.Services);
        builder.Services.AddAkka("shop", akka => Configure(akka, clusterSize, resources));
        _host = builder.Build();
    }

    public LogCounter Log { get; } = new();

    public ActorPause Pause { get; } = new();

    public IServiceProvider Services => _host.Services;

    public ExtendedActorSystem System { get; private set; } = null!;

    public AkkaCluster Cluster => AkkaCluster.Get(System);

    public Address Address => Cluster.SelfAddress;

    public bool IsDown => System.WhenTerminated.IsCompleted;

    public IActorRef Region => ActorRegistry.For(System).Get<ShardRegion>();

    public IActorRef Facade => ActorRegistry.For(System).Get<PaxosStoreFacade>();

    public Lease ResolverLease =>
        LeaseProvider.Get(System).GetLease("shop-akka-sbr", PaxosLease.ConfigPath, Address.HostPort());

    public async Task StartAsync()
    {
        await Task.Run(() => _host.StartAsync());
        System = (ExtendedActorSystem)Services.GetRequiredService<ActorSystem>();
        ServeManagementRoutes();
        await ClusterBootstrap.Get(System).Start();
    }

    /// <summary>Fails with the cause if the node no longer answers the probes of Cluster Bootstrap.</summary>
    public void AssertServing() =>
        Assert.False(
            _managementServer.IsCompleted,
            $"The management server of {Address} ended: {_managementServer.Exception?.ToString() ?? "its host stopped"}"
        );

    public async Task BlackholeAsync(ShopNode other)
    {
        var command = new SetThrottle(other.Address, ThrottleTransportAdapter.Direction.Both, Blackhole.Instance);
        Assert.True(await ((RemoteActorRefProvider)System.Provider).Transport.ManagementCommand(command));
    }

    public async ValueTask DisposeAsync()
    {
        Pause.End();
        if (System is not null)
        {
            // Starting at the last phase skips the handover of singletons and shards.
            await CoordinatedShutdown
                .Get(System)
                .Run(CoordinatedShutdown.ClusterDowningReason.Instance, CoordinatedShutdown.PhaseActorSystemTerminate);
        }

        await _host.StopAsync();
        _host.Dispose();
    }

    // AkkaManagement.Start does the same, but only with Ceen.Httpd 0.9.9, which not every feed has.
    private void ServeManagementRoutes()
    {
        var management = AkkaManagement.Get(System);
        var config = new ServerConfig { Router = new AkkaRouter(System, management.Routes()) };
        var endpoint = new IPEndPoint(IPAddress.Loopback, management.Settings.Http.Port);
        var stopping = Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        _managementServer = HttpServer.ListenAsync(endpoint, usessl: false, config, stopping);
    }

    private void Configure(AkkaConfigurationBuilder akka, int clusterSize, Dictionary<string, FencedResource> resources)
    {
        var lease = new PaxosLeaseOption();
        akka.AddSetup(Pause)
            .ConfigureLoggers(loggers => loggers.ClearLoggers().AddLoggerFactory())
            .WithPaxosLease(TimeToLive, operationTimeout: TimeSpan.FromSeconds(20))
            .WithPaxosDiscovery()
            .WithRemoting("127.0.0.1", FreePorts.One())
            .WithClustering(
                new ClusterOptions { SplitBrainResolver = new LeaseMajorityOption { LeaseImplementation = lease } }
            )
            .WithAkkaManagement("127.0.0.1", FreePorts.One())
            .WithClusterBootstrap(requiredContactPoints: clusterSize, autoStart: false)
            .WithSingleton<Worker>(
                Singleton,
                Props.Create<Worker>(resources[Singleton]),
                new ClusterSingletonOptions { LeaseImplementation = lease, LeaseRetryInterval = RetryInterval }
            )
            .WithShardRegion<ShardRegion>(
                "orders",
                id => Props.Create<Worker>(resources[id]),
                new OneEntityPerShard(),
                new ShardOptions
                {
                    StateStoreMode = StateStoreMode.DData,
                    LeaseImplementation = lease,
                    LeaseRetryInterval = RetryInterval,
                }
            )
            .AddHocon($"{Hocon}\n{ActorPause.Hocon}", HoconAddMode.Prepend);
    }

    private sealed class OneEntityPerShard : IMessageExtractor
    {
        public string? EntityId(object message) => message as string;

        public object EntityMessage(object message) => message;

        public string? ShardId(object message) => message as string;

        public string ShardId(string entityId, object? messageHint = null) => entityId;
    }
}
