using Akka.Cluster.Hosting;
using Akka.Cluster.Sharding;
using Akka.Hosting;
using Akka.Remote;
using Akka.Remote.Hosting;
using Akka.Remote.Transport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using PaxosStore.AkkaNet.Tests.Support;
using PaxosStore.Testing;
using AkkaCluster = Akka.Cluster.Cluster;

namespace PaxosStore.AkkaNet.Tests.Scenarios;

/// <summary>An application node with a singleton and shards. Its timing is that of the guide.</summary>
internal sealed class ShopNode : IAsyncDisposable
{
    public const string Singleton = "singleton";

    // These settings allow for a slow start and let the tests inject faults.
    private static readonly string Hocon = $"""
        akka.logger-startup-timeout = 60s
        akka.actor.creation-timeout = 60s
        akka.remote.startup-timeout = 60s
        akka.remote.dot-netty.tcp.applied-adapters = [trttl]
        {ActorPause.Hocon}
        """;

    private readonly IHost _host;

    public ShopNode(IPaxosStoreClient store, Dictionary<string, FencedResource> resources)
    {
        Link = new StoreLink(store);
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Logging.AddProvider(Log);
        builder.Services.AddSingleton<IPaxosStoreClient>(Link);
        builder.Services.AddAkka("shop", akka => Configure(akka, resources));
        _host = builder.Build();
    }

    public FakeLoggerProvider Log { get; } = FakeLogs.Warnings();

    public ActorPause Pause { get; } = new();

    public StoreLink Link { get; }

    public ExtendedActorSystem System { get; private set; } = null!;

    public AkkaCluster Cluster => AkkaCluster.Get(System);

    public Address Address => Cluster.SelfAddress;

    public bool IsDown => System.WhenTerminated.IsCompleted;

    public IActorRef Region => ActorRegistry.For(System).Get<ShardRegion>();

    public ActorSelection LocalSingleton => System.ActorSelection($"/user/{Singleton}/*");

    public async Task StartAsync()
    {
        await Task.Run(() => _host.StartAsync());
        System = (ExtendedActorSystem)_host.Services.GetRequiredService<ActorSystem>();
    }

    /// <summary>Stops the host as SIGTERM does.</summary>
    public Task StopAsync() => _host.StopAsync();

    public async Task BlackholeAsync(ShopNode other)
    {
        var command = new SetThrottle(other.Address, ThrottleTransportAdapter.Direction.Both, Blackhole.Instance);
        Assert.True(await ((RemoteActorRefProvider)System.Provider).Transport.ManagementCommand(command));
    }

    public async ValueTask DisposeAsync()
    {
        Link.Heal();
        Pause.End();
        if (System is { WhenTerminated.IsCompleted: false })
        {
            // Starting at the last phase skips the handover of singletons and shards.
            await CoordinatedShutdown
                .Get(System)
                .Run(CoordinatedShutdown.ClusterDowningReason.Instance, CoordinatedShutdown.PhaseActorSystemTerminate);
        }

        await _host.StopAsync();
        _host.Dispose();
    }

    private void Configure(AkkaConfigurationBuilder akka, Dictionary<string, FencedResource> resources)
    {
        var lease = new PaxosLeaseOption();
        var retry = TimeSpan.FromSeconds(2);
        akka.AddSetup(Pause)
            .ConfigureLoggers(loggers => loggers.ClearLoggers().AddLoggerFactory())
            .WithRemoting("127.0.0.1", FreePorts.One())
            .WithClustering()
            .WithPaxosDowning()
            .WithPaxosLease(timeToLive: TimeSpan.FromSeconds(15))
            .WithSingleton<Worker>(
                Singleton,
                Props.Create<Worker>(resources[Singleton]),
                new ClusterSingletonOptions { LeaseImplementation = lease, LeaseRetryInterval = retry }
            )
            .WithShardRegion<ShardRegion>(
                "orders",
                id => Props.Create<Worker>(resources[id]),
                new OneEntityPerShard(),
                new ShardOptions
                {
                    StateStoreMode = StateStoreMode.DData,
                    LeaseImplementation = lease,
                    LeaseRetryInterval = retry,
                }
            )
            .AddHocon(Hocon, HoconAddMode.Prepend);
    }

    private sealed class OneEntityPerShard : IMessageExtractor
    {
        public string? EntityId(object message) => message as string;

        public object EntityMessage(object message) => message;

        public string? ShardId(object message) => message as string;

        public string ShardId(string entityId, object? messageHint = null) => entityId;
    }
}
