using System.Runtime.CompilerServices;
using System.Text.Json;
using Akka.Discovery;
using Akka.Hosting;
using Akka.Persistence.Hosting;
using PaxosStore.AkkaNet.Downing;
using PaxosStore.AkkaNet.Persistence;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet;

/// <summary>Adds PaxosStore to an ActorSystem that Akka.Hosting configures.</summary>
public static class AkkaHostingExtensions
{
    // With passive connections, Akka.Remote can lose one direction of a link for good (akka/akka-core#24393):
    // 1. A node restarts, and it and a seed node connect to each other at the same time.
    // 2. The seed node closes its own connection, and writes on the one that the node has opened.
    // 3. The node gets the handshake of the closed connection last, and from then on reads only from that one.
    // Both keep the open connection alive, so the node never hears the answer to its request to join.
    internal const string NoPassiveConnections = "akka.remote.use-passive-connections = off";

    private static readonly TimeSpan MinDuration = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxDuration = TimeSpan.FromDays(1);

    /// <summary>
    /// Starts the facade actor, registers it as <see cref="PaxosStoreFacade"/>, and makes <see cref="PaxosLease"/>
    /// available.
    /// </summary>
    /// <param name="builder">The builder.</param>
    /// <param name="endpoints">
    /// The members' client URLs. The default is <c>akka.paxos-store.endpoints</c>, or else the host's
    /// <see cref="IPaxosStoreClient"/> service, such as an embedded member.
    /// </param>
    public static AkkaConfigurationBuilder WithPaxosStore(
        this AkkaConfigurationBuilder builder,
        params string[] endpoints
    )
    {
        SetIfNotNull(builder, "akka.paxos-store.endpoints", endpoints.Length > 0 ? endpoints : null);
        return builder
            .AddHocon(PaxosStoreExtension.DefaultConfig, HoconAddMode.Append)
            .WithActors(
                (system, registry) =>
                    registry.Register<PaxosStoreFacade>(PaxosStoreExtension.Get(system).Facade, overwrite: true)
            );
    }

    /// <summary>Adds PaxosStore with client options, such as credentials and certificates.</summary>
    public static AkkaConfigurationBuilder WithPaxosStore(
        this AkkaConfigurationBuilder builder,
        PaxosStoreClientOptions options
    )
    {
        ArgumentNullException.ThrowIfNull(options);
        return builder.AddSetup(new PaxosStoreSetup(options)).WithPaxosStore();
    }

    /// <summary>
    /// Makes the store the default journal and snapshot store, for persistent actors and for the entities that
    /// sharding remembers.
    /// </summary>
    /// <param name="builder">The builder.</param>
    /// <param name="configureJournal">Adds event adapters or a health check to the journal.</param>
    /// <param name="configureSnapshots">Adds a health check to the snapshot store.</param>
    /// <remarks>
    /// <para>
    /// A health check writes and deletes the key <c>%health</c>, so it fails in a full store, and for a user who may
    /// only read.
    /// </para>
    /// <para>
    /// A compaction does not disturb a recovery. A recovery fails if a second actor saves a snapshot or deletes events
    /// meanwhile, because its state could be incomplete.
    /// </para>
    /// <para>
    /// <c>DeleteMessages</c> to a number inside a <c>PersistAll</c> call must store the rest of that call again. A full
    /// store deletes the earlier calls, and then reports a failure. A call that is too large is a failure instead of a
    /// rejection if the client's first attempt to send it timed out.
    /// </para>
    /// </remarks>
    public static AkkaConfigurationBuilder WithPaxosPersistence(
        this AkkaConfigurationBuilder builder,
        Action<AkkaPersistenceJournalBuilder>? configureJournal = null,
        Action<AkkaPersistenceSnapshotBuilder>? configureSnapshots = null
    ) =>
        builder
            .WithPaxosStore()
            .WithJournal(new PaxosJournalOptions(), configureJournal)
            .WithSnapshot(new PaxosSnapshotOptions(), configureSnapshots);

    /// <summary>
    /// Lets the node find its cluster in the store, without seed nodes. It joins the recorded cluster, and starts a new
    /// one only if there is none. Only nodes of that cluster get leases for singletons and shards.
    /// </summary>
    /// <remarks>
    /// It includes <see cref="WithPaxosFailover"/>. To choose another time, call that method too.
    /// </remarks>
    public static AkkaConfigurationBuilder WithPaxosClustering(this AkkaConfigurationBuilder builder)
    {
        var hasFailover = builder.Configuration.Select(Failover.IsOn).GetOrElse(false);
        SetIfNotNull(builder, $"{DowningSettings.ConfigPath}.form-cluster", true);
        return hasFailover ? builder.WithPaxosDowning() : builder.WithPaxosFailover();
    }

    /// <summary>
    /// Moves singletons and shards away from a node that has crashed, pauses or is cut off, within seconds. It includes
    /// <see cref="WithPaxosDowning"/> and <see cref="WithPaxosHealthCheck"/>, gives all singletons and shards the
    /// lease, and shortens the intervals of Akka.Cluster's gossip. The failure detector stays as it is.
    /// </summary>
    /// <param name="builder">The builder.</param>
    /// <param name="time">
    /// How long a node may be silent before the others take over. The default is 8 seconds, the minimum 5. An outage of
    /// the store that exceeds 60% of this time can stop the singletons and shards until the store is back.
    /// </param>
    /// <remarks>To change one of its settings, add that afterwards with <c>HoconAddMode.Prepend</c>.</remarks>
    public static AkkaConfigurationBuilder WithPaxosFailover(
        this AkkaConfigurationBuilder builder,
        TimeSpan? time = null
    ) => builder.AddHocon(Failover.CreateConfig(time), HoconAddMode.Prepend).WithPaxosDowning().WithPaxosHealthCheck();

    /// <summary>
    /// Adds the health check <c>akka.paxos-store</c>. It is degraded while the node lacks its session or can't use the
    /// record of survivors, and unhealthy once the node has downed itself. It sends no request.
    /// </summary>
    public static AkkaConfigurationBuilder WithPaxosHealthCheck(this AkkaConfigurationBuilder builder) =>
        builder
            .WithPaxosStore()
            .WithHealthCheck(
                "akka.paxos-store",
                (system, _, _) => Task.FromResult(NodeHealth.Check(PaxosStoreExtension.Get(system))),
                tags: ["akka", "paxos-store"]
            );

    /// <summary>Resolves the cluster's crashes and partitions by recording the survivors in the store.</summary>
    /// <param name="builder">The builder.</param>
    /// <param name="stableAfter">
    /// How long a node may be unreachable before it is downed. The default is 22 seconds, the minimum 3.
    /// </param>
    /// <remarks>
    /// Also turns <c>akka.remote.use-passive-connections</c> off, unless the application sets it. With passive
    /// connections, a node that restarts may never join again.
    /// </remarks>
    public static AkkaConfigurationBuilder WithPaxosDowning(
        this AkkaConfigurationBuilder builder,
        TimeSpan? stableAfter = null
    )
    {
        if (stableAfter is { } duration)
        {
            ArgumentOutOfRangeException.ThrowIfLessThan(duration, DowningSettings.MinStableAfter, nameof(stableAfter));
        }

        SetIfNotNull(builder, "akka.cluster.downing-provider-class", PaxosDowningProvider.ClassName);
        SetIfNotNull(builder, $"{DowningSettings.ConfigPath}.stable-after", ToHoconDuration(stableAfter));
        return builder
            .AddHocon(NoPassiveConnections, HoconAddMode.Append)
            .WithPaxosStore()
            .WithActors((system, _) => DowningSettings.ThrowIfDefeated(system.Settings));
    }

    /// <summary>Sets the timing of all leases that use <see cref="PaxosLeaseOption"/>.</summary>
    /// <param name="builder">The builder.</param>
    /// <param name="timeToLive">How long a crashed holder keeps the lease. The default is 15 seconds.</param>
    /// <param name="operationTimeout">The time limit for acquiring and releasing. The default is 15 seconds.</param>
    public static AkkaConfigurationBuilder WithPaxosLease(
        this AkkaConfigurationBuilder builder,
        TimeSpan? timeToLive = null,
        TimeSpan? operationTimeout = null
    )
    {
        SetIfNotNull(builder, $"{PaxosLease.ConfigPath}.heartbeat-timeout", ToHoconDuration(timeToLive));
        SetIfNotNull(builder, $"{PaxosLease.ConfigPath}.lease-operation-timeout", ToHoconDuration(operationTimeout));
        return builder.WithPaxosStore();
    }

    /// <summary>Makes the store the default discovery method, and registers this node in it.</summary>
    public static AkkaConfigurationBuilder WithPaxosDiscovery(
        this AkkaConfigurationBuilder builder,
        Action<PaxosDiscoveryOptions>? configure = null
    )
    {
        var options = new PaxosDiscoveryOptions();
        configure?.Invoke(options);
        SetIfNotNull(builder, "akka.discovery.method", PaxosDiscovery.Method);
        SetIfNotNull(builder, $"{PaxosDiscovery.ConfigPath}.register", options.Register);
        SetIfNotNull(builder, $"{PaxosDiscovery.ConfigPath}.service-name", options.ServiceName);
        SetIfNotNull(builder, $"{PaxosDiscovery.ConfigPath}.public-hostname", options.HostName);
        SetIfNotNull(builder, $"{PaxosDiscovery.ConfigPath}.public-port", options.Port);
        SetIfNotNull(builder, $"{PaxosDiscovery.ConfigPath}.time-to-live", ToHoconDuration(options.TimeToLive));
        return builder
            .WithPaxosStore()
            .WithActors((system, _) => Discovery.Get(system).LoadServiceDiscovery(PaxosDiscovery.Method));
    }

    private static void SetIfNotNull(AkkaConfigurationBuilder builder, string path, object? value)
    {
        if (value is not null)
        {
            // JSON is valid HOCON.
            builder.AddHocon($"{path} = {JsonSerializer.Serialize(value)}", HoconAddMode.Prepend);
        }
    }

    private static string? ToHoconDuration(
        TimeSpan? value,
        [CallerArgumentExpression(nameof(value))] string? name = null
    )
    {
        if (value is not { } duration)
        {
            return null;
        }

        ArgumentOutOfRangeException.ThrowIfLessThan(duration, MinDuration, name);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(duration, MaxDuration, name);
        return $"{(long)duration.TotalMilliseconds}ms";
    }
}
