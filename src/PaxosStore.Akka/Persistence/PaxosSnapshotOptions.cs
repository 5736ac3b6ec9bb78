using Akka.Configuration;
using Akka.Persistence.Hosting;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>
/// Selects the store's snapshot store in Akka.Hosting, for example as <c>ShardOptions.SnapshotOptions</c>.
/// </summary>
/// <param name="isDefaultPlugin">
/// Whether <c>WithSnapshot</c> makes it the snapshot store of actors that name none.
/// </param>
public sealed class PaxosSnapshotOptions(bool isDefaultPlugin = true) : SnapshotOptions(isDefaultPlugin)
{
    /// <inheritdoc/>
    public override string Identifier { get; set; } = "paxos-store";

    /// <inheritdoc/>
    protected override Config InternalDefaultConfig =>
        PaxosStoreExtension.DefaultConfig.GetConfig("akka.persistence.snapshot-store.paxos-store");
}
