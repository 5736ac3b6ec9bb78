using Akka.Configuration;
using Akka.Persistence.Hosting;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>Selects the store's journal in Akka.Hosting, for example as <c>ShardOptions.JournalOptions</c>.</summary>
/// <param name="isDefaultPlugin">Whether <c>WithJournal</c> makes it the journal of actors that name none.</param>
public sealed class PaxosJournalOptions(bool isDefaultPlugin = true) : JournalOptions(isDefaultPlugin)
{
    /// <inheritdoc/>
    public override string Identifier { get; set; } = "paxos-store";

    /// <inheritdoc/>
    protected override Config InternalDefaultConfig =>
        PaxosStoreExtension.DefaultConfig.GetConfig("akka.persistence.journal.paxos-store");
}
