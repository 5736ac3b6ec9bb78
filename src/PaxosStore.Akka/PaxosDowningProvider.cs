using Akka.Actor;
using Akka.Actor.Internal;
using Akka.Cluster;
using PaxosStore.AkkaNet.Downing;
using PaxosStore.AkkaNet.Sessions;

namespace PaxosStore.AkkaNet;

/// <summary>
/// Resolves crashes and partitions of an Akka cluster by recording the surviving nodes in the store. A node that the
/// record excludes downs itself whenever it reads the record.
/// </summary>
internal sealed class PaxosDowningProvider : IDowningProvider
{
    /// <summary>The value for <c>akka.cluster.downing-provider-class</c>.</summary>
    public const string ClassName = "PaxosStore.AkkaNet.PaxosDowningProvider, PaxosStore.Akka";

    private readonly DowningSettings _settings;
    private readonly LeasedWork _work;

    /// <summary>Akka's <see cref="Cluster"/> calls this constructor.</summary>
    public PaxosDowningProvider(ActorSystem system, Cluster cluster)
    {
        // The extension adds the default settings if they are missing.
        var extension = PaxosStoreExtension.Get(system);
        _settings = DowningSettings.From(system.Settings.Config);
        _work = extension.Work;
        extension.Sessions.Roster = new RosterStore(extension.Client, extension.ClusterPrefix(system.Name))
        {
            FormerLeases = _settings.FormsCluster ? extension.Sessions.Keys.ClusterLeases : [],
        };
        DowningActorProps = Props.Create<DowningActor>(cluster, extension, _settings).WithDeploy(Deploy.Local);
    }

    /// <summary>How long singletons and shards wait after a removal. Those that have a lease need no margin.</summary>
    /// <remarks>
    /// Each singleton manager and shard coordinator asks in its constructor, so the current actor tells which work is
    /// meant. <c>ClusterSingletonManagerSettings.Create</c> asks from outside, and the answer 0 makes its manager ask
    /// again.
    /// </remarks>
    public TimeSpan DownRemovalMargin =>
        _settings is { TrustsLeases: true, OwnMargin: null }
        && !(InternalCurrentActorCellKeeper.Current?.Props is { } asker && _work.LacksLease(asker))
            ? TimeSpan.Zero
            : _settings.Margin;

    /// <inheritdoc/>
    public Props DowningActorProps { get; }
}
