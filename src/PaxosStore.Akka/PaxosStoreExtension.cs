using System.Collections.Concurrent;
using Akka;
using Akka.Actor;
using Akka.Configuration;
using Akka.DependencyInjection;
using Akka.Streams.Dsl;
using Microsoft.Extensions.Logging;
using PaxosStore.AkkaNet.Actors;
using PaxosStore.AkkaNet.Downing;
using PaxosStore.AkkaNet.Persistence;
using PaxosStore.AkkaNet.Sessions;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet;

/// <summary>The connection of an ActorSystem to the store.</summary>
public sealed class PaxosStoreExtension : IExtension
{
    /// <summary>The name of the <c>Meter</c> that measures the session, the leases and downing.</summary>
    public const string MeterName = "PaxosStore.Akka";

    private readonly KeyLayout _layout;
    private readonly string _persistencePrefix;
    private readonly ConcurrentDictionary<string, StreamRegistry> _streams = new();

    internal PaxosStoreExtension(ExtendedActorSystem system)
    {
        if (!system.Settings.Config.HasPath("akka.actor.serializers.paxos-store"))
        {
            system.Settings.InjectTopLevelFallback(DefaultConfig);
        }

        var config = system.Settings.Config.GetConfig("akka.paxos-store");
        if (config.GetBoolean("downing.trust-leases") || config.GetBoolean("downing.form-cluster"))
        {
            DowningSettings.ThrowIfDefeated(system.Settings);
        }

        _layout = new KeyLayout(config.GetString("key-prefix"));
        (Client, var ownClient) = ResolveClient(system, config);
        Status = new NodeStatus(system.Name);
        Work = new LeasedWork(system);
        var keys = new SessionKeys(system, ClusterPrefix(system.Name), _layout.Leases);
        Sessions = new NodeSessions(system, new SessionContext(Client, keys, Status), ownClient);
        _persistencePrefix = _layout.Application(config.GetOptional("persistence.application-name") ?? system.Name);
        var props = Props.Create<FacadeActor>(Client, new FacadeSettings(system.Settings.Config));
        Facade = system.SystemActorOf(props.WithDeploy(Deploy.Local), "paxos-store");
    }

    /// <summary>
    /// The defaults. Without Akka.Hosting, add them as a fallback to the ActorSystem's configuration.
    /// </summary>
    public static Config DefaultConfig { get; } =
        ConfigurationFactory.FromResource<PaxosStoreExtension>("PaxosStore.Akka.reference.conf");

    /// <summary>The client that the facade, persistence, downing, leases and discovery share.</summary>
    public IPaxosStoreClient Client { get; }

    /// <summary>The facade actor, <c>/system/paxos-store</c>.</summary>
    public IActorRef Facade { get; }

    internal LeasedWork Work { get; }

    internal NodeSessions Sessions { get; }

    internal NodeStatus Status { get; }

    /// <summary>
    /// The settings of <see cref="AkkaHostingExtensions.WithPaxosFailover"/>. Without Akka.Hosting, add them as a
    /// fallback to the application's configuration, before any defaults.
    /// </summary>
    /// <param name="time">How long a node may be silent. The default is 8 seconds, the minimum 5.</param>
    public static Config FailoverConfig(TimeSpan? time = null) =>
        Failover
            .CreateConfig(time)
            .WithFallback(AkkaHostingExtensions.NoPassiveConnections)
            .WithFallback($"akka.extensions = [\"{PaxosStoreExtensionProvider.ClassName}\"]")
            .WithFallback(DefaultConfig);

    /// <summary>Gets the extension, and starts it on first use.</summary>
    /// <exception cref="ConfigurationException">Neither endpoints nor a client are configured.</exception>
    public static PaxosStoreExtension Get(ActorSystem system) =>
        system.WithExtension<PaxosStoreExtension, PaxosStoreExtensionProvider>();

    /// <summary>
    /// Creates a source that emits each change once and in order, with backpressure. It resumes after an outage, and
    /// fails with <see cref="StoreError.Compacted"/> if compaction removes changes that it has not emitted.
    /// </summary>
    /// <param name="range">The keys.</param>
    /// <param name="fromRevision">The first revision to emit; 0 for the changes after the watch has started.</param>
    public Source<WatchEvent, NotUsed> Watch(KeyRange range, long fromRevision = 0) =>
        Source.From(() => Client.WatchAsync(range, fromRevision));

    /// <summary>Returns the state that a journal and a snapshot store of the same identifier share.</summary>
    /// <param name="pluginId">The plug-in's section, such as <c>akka.persistence.journal.paxos-store</c>.</param>
    internal StreamRegistry StreamsOf(string pluginId) =>
        _streams.GetOrAdd(StreamKeys.PrefixOf(_persistencePrefix, pluginId), prefix => new StreamRegistry(
            Client,
            prefix
        ));

    internal string ClusterPrefix(string name) => _layout.Cluster(name);

    internal string ServicePrefix(string name) => _layout.Service(name);

    private static (IPaxosStoreClient Client, IDisposable? Owned) ResolveClient(ActorSystem system, Config config)
    {
        var setup = system.Settings.Setup.Get<PaxosStoreSetup>().Value;
        if (setup?.Client is { } given)
        {
            return (given, null);
        }

        var services = system.Settings.Setup.Get<DependencyResolverSetup>().Value?.DependencyResolver;
        if (setup is not null || config.GetStringList("endpoints").Count > 0)
        {
            var options = setup?.Options ?? ReadOptions(config);
            options.LoggerFactory ??= services?.GetService<ILoggerFactory>();
            var client = new PaxosStoreClient(options);
            return (client, client);
        }

        return services?.GetService<IPaxosStoreClient>() is { } registered
            ? (registered, null)
            : throw new ConfigurationException(
                "PaxosStore has no endpoints. Pass them to WithPaxosStore, set akka.paxos-store.endpoints to a list "
                    + "of URLs, or register an IPaxosStoreClient as a service."
            );
    }

    private static PaxosStoreClientOptions ReadOptions(Config config) =>
        new()
        {
            Endpoints = config.GetStringList("endpoints"),
            User = config.GetOptional("user"),
            Password = config.GetOptional("password"),
            CaFile = config.GetOptional("ca-file"),
            CertificateFile = config.GetOptional("certificate-file"),
            KeyFile = config.GetOptional("key-file"),
            RequestTimeout = config.GetTimeSpan("request-timeout"),
            AttemptTimeout = config.GetTimeSpan("attempt-timeout"),
        };
}

/// <summary>
/// Creates the <see cref="PaxosStoreExtension"/>. List it in <c>akka.extensions</c> to start it early.
/// </summary>
internal sealed class PaxosStoreExtensionProvider : ExtensionIdProvider<PaxosStoreExtension>
{
    public const string ClassName = "PaxosStore.AkkaNet.PaxosStoreExtensionProvider, PaxosStore.Akka";

    /// <inheritdoc/>
    public override PaxosStoreExtension CreateExtension(ExtendedActorSystem system) => new(system);
}
