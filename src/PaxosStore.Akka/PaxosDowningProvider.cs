using Akka.Actor;
using Akka.Cluster;
using PaxosStore.AkkaNet.Downing;

namespace PaxosStore.AkkaNet;

/// <summary>
/// Resolves crashes and partitions of an Akka cluster by recording the surviving nodes in the store. A node that the
/// record excludes downs itself whenever it reads the record.
/// </summary>
internal sealed class PaxosDowningProvider : IDowningProvider
{
    /// <summary>The value for <c>akka.cluster.downing-provider-class</c>.</summary>
    public const string ClassName = "PaxosStore.AkkaNet.PaxosDowningProvider, PaxosStore.Akka";

    private const string MarginPath = "akka.cluster.down-removal-margin";

    /// <summary>Akka's <see cref="Cluster"/> calls this constructor.</summary>
    public PaxosDowningProvider(ActorSystem system, Cluster cluster)
    {
        // The extension adds the default settings if they are missing.
        var extension = PaxosStoreExtension.Get(system);
        var config = system.Settings.Config;
        var store = new RosterStore(extension.Client, extension.ClusterPrefix(system.Name));
        DowningActorProps = Props
            .Create<DowningActor>(cluster, store, DowningSettings.From(config))
            .WithDeploy(Deploy.Local);
        var isMarginOff = config.GetString(MarginPath) is "off" or "false" or "no";
        DownRemovalMargin = isMarginOff ? DowningSettings.MaxGap : config.GetTimeSpan(MarginPath);
    }

    /// <summary>
    /// How long singletons and shards wait after a removal: <c>akka.cluster.down-removal-margin</c>, or five seconds.
    /// </summary>
    public TimeSpan DownRemovalMargin { get; }

    /// <inheritdoc/>
    public Props DowningActorProps { get; }
}
