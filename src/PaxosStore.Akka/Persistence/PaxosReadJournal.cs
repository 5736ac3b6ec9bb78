using Akka;
using Akka.Actor;
using Akka.Configuration;
using Akka.Persistence.Journal;
using Akka.Persistence.Query;
using Akka.Streams;
using Akka.Streams.Dsl;
using PaxosStore.AkkaNet.Persistence.Indexing;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>
/// The read journal for Akka.Persistence.Query. Get it with
/// <c>PersistenceQuery.Get(system).ReadJournalFor&lt;PaxosReadJournal&gt;(PaxosReadJournal.Identifier)</c>.
/// </summary>
/// <remarks>
/// <para>
/// A query reads the next page only when its consumer asks for more. In an outage of the store a current query fails
/// with a <see cref="Client.PaxosStoreException"/>, and a live query waits.
/// </para>
/// <para>
/// Events come with their tags, and through the journal's event adapters. A page has at most 1,000 keys and 1 MiB, or
/// one larger write. <see cref="PersistenceIds"/> receives every write of the journal.
/// </para>
/// <para>
/// A query by persistence ID also fails if it cannot tell whether a restore took events back. That happens when it lags
/// so far that the actor has restarted and deleted those events, and the store has compacted that history.
/// </para>
/// <para>
/// The queries by tag and over all events keep an index in the store, so they need write access and free space.
/// </para>
/// </remarks>
public sealed class PaxosReadJournal
    : IPersistenceIdsQuery,
        ICurrentPersistenceIdsQuery,
        IEventsByPersistenceIdQuery,
        ICurrentEventsByPersistenceIdQuery,
        IEventsByTagQuery,
        ICurrentEventsByTagQuery,
        IAllEventsQuery,
        ICurrentAllEventsQuery
{
    /// <summary>The ID of the plug-in that reads the journal <c>akka.persistence.journal.paxos-store</c>.</summary>
    public const string Identifier = "akka.persistence.query.journal.paxos-store";

    private readonly StreamRegistry _streams;
    private readonly StreamCodec _codec;
    private readonly EventAdapters _adapters;
    private readonly Indexer _indexer;
    private readonly IndexFollower _follower;

    internal PaxosReadJournal(ExtendedActorSystem system, Config config)
    {
        var store = PaxosStoreExtension.Get(system);
        var persistence = Akka.Persistence.Persistence.Instance.Apply(system);
        var journalId = config.GetString("write-plugin");
        var journal = system.Settings.Config.GetConfig(journalId);
        if (journal?.GetString("class") is not { } name || Type.GetType(name) != typeof(PaxosJournal))
        {
            throw new ConfigurationException(
                $"The read journal's write-plugin '{journalId}' is no journal of PaxosStore. Set it to an ID such as "
                    + "akka.persistence.journal.paxos-store."
            );
        }

        _streams = store.StreamsOf(journalId);
        _codec = new StreamCodec(system, journal);
        _adapters = persistence.AdaptersFor(journalId);
        _indexer = new Indexer(new IndexStore(_streams.Client, _streams.Prefix));
        _follower = new IndexFollower(_indexer);
    }

    /// <summary>Returns the plug-in's defaults. Akka calls this method.</summary>
    public static Config DefaultConfiguration() => PaxosStoreExtension.DefaultConfig;

    /// <summary>Emits each persistence ID that has an event, once, and completes.</summary>
    public Source<string, NotUsed> CurrentPersistenceIds() => Source.From(() => new IdQuery(_streams).CurrentAsync());

    /// <summary>
    /// Emits each persistence ID that was ever used, once, and completes. That includes the IDs whose events are all
    /// deleted, and whose state is only in a snapshot.
    /// </summary>
    public Source<string, NotUsed> CurrentPersistenceIdsIncludingEmpty() =>
        Source.From(() => new IdQuery(_streams) { IncludesEmpty = true }.CurrentAsync());

    /// <summary>Emits each persistence ID that has an event, and then each new one. It remembers all of them.</summary>
    public Source<string, NotUsed> PersistenceIds() => Source.From(() => new IdQuery(_streams).LiveAsync());

    /// <summary>Emits the events that are stored when the query starts, in order, and completes.</summary>
    /// <param name="persistenceId">The persistence ID.</param>
    /// <param name="fromSequenceNr">The first sequence number, which is included.</param>
    /// <param name="toSequenceNr">The last sequence number, which is included.</param>
    public Source<EventEnvelope, NotUsed> CurrentEventsByPersistenceId(
        string persistenceId,
        long fromSequenceNr,
        long toSequenceNr
    ) => Events(persistenceId, fromSequenceNr, toSequenceNr, isLive: false);

    /// <summary>
    /// Emits the stored events and then the new ones, in order. It completes when the actor has reached
    /// <paramref name="toSequenceNr"/>, and fails if it finds that a restore has taken events back.
    /// </summary>
    /// <inheritdoc cref="CurrentEventsByPersistenceId" path="/param"/>
    public Source<EventEnvelope, NotUsed> EventsByPersistenceId(
        string persistenceId,
        long fromSequenceNr,
        long toSequenceNr
    ) => Events(persistenceId, fromSequenceNr, toSequenceNr, isLive: true);

    /// <summary>Emits the events that are stored when the query starts, in the store's order, and completes.</summary>
    /// <param name="offset">
    /// <see cref="NoOffset"/>, <see cref="FromEnd"/>, or the <see cref="Sequence"/> of the last event that was handled.
    /// The query fails if a restore has taken that event back.
    /// </param>
    public Source<EventEnvelope, NotUsed> CurrentAllEvents(Offset? offset) => Indexed(tag: null, offset, isLive: false);

    /// <summary>Emits the stored events and then the new ones, in the store's order.</summary>
    /// <inheritdoc cref="CurrentAllEvents" path="/param"/>
    public Source<EventEnvelope, NotUsed> AllEvents(Offset? offset) => Indexed(tag: null, offset, isLive: true);

    /// <summary>Emits those events of <see cref="CurrentAllEvents"/> that have a tag, with the same offsets.</summary>
    /// <param name="tag">The tag.</param>
    /// <param name="offset"><inheritdoc cref="CurrentAllEvents" path="/param[@name='offset']/node()"/></param>
    public Source<EventEnvelope, NotUsed> CurrentEventsByTag(string tag, Offset? offset) =>
        Indexed(tag ?? throw new ArgumentNullException(nameof(tag)), offset, isLive: false);

    /// <summary>Emits those events of <see cref="AllEvents"/> that have a tag, with the same offsets.</summary>
    /// <inheritdoc cref="CurrentEventsByTag" path="/param"/>
    public Source<EventEnvelope, NotUsed> EventsByTag(string tag, Offset? offset) =>
        Indexed(tag ?? throw new ArgumentNullException(nameof(tag)), offset, isLive: true);

    private Source<EventEnvelope, NotUsed> Indexed(string? tag, Offset? offset, bool isLive)
    {
        if (offset is not (null or NoOffset or Sequence or FromEnd))
        {
            throw new ArgumentException(
                $"The journal has no offsets of the type {offset.GetType().Name}. Pass NoOffset, FromEnd, or the "
                    + "Sequence of an event.",
                nameof(offset)
            );
        }

        // The first buffer reads a page while the last one is decoded. The second one lets a current query complete
        // when its consumer has asked for exactly the number of its events.
        return Source
            .From(() => new IndexQuery(_indexer, isLive ? _follower : null, tag, offset).RunAsync())
            .Buffer(1, OverflowStrategy.Backpressure)
            .SelectMany(page => page.SelectMany(found => Decode(found.PersistenceId, found.Stored, found.Offset)))
            .Buffer(1, OverflowStrategy.Backpressure);
    }

    private Source<EventEnvelope, NotUsed> Events(string persistenceId, long from, long to, bool isLive)
    {
        ArgumentException.ThrowIfNullOrEmpty(persistenceId);
        var session = _streams.SessionOf(actor: null, persistenceId);
        return Source
            .From(() => new EventQuery(session, isLive).RunAsync(from, to))
            .SelectMany(stored => Decode(persistenceId, stored, stored.SequenceNr));
    }

    private IEnumerable<EventEnvelope> Decode(string persistenceId, StoredEvent stored, long position)
    {
        var (message, tags) = _codec.DecodeEvent(stored.Item, persistenceId, stored.SequenceNr);
        var offset = Offset.Sequence(position);
        return _adapters
            .Get(message.Payload.GetType())
            .FromJournal(message.Payload, message.Manifest)
            .Events.Select(adapted => new EventEnvelope(
                offset,
                persistenceId,
                stored.SequenceNr,
                adapted,
                message.Timestamp,
                tags
            ));
    }
}

/// <summary>The class of the plug-in <see cref="PaxosReadJournal.Identifier"/>.</summary>
internal sealed class PaxosReadJournalProvider(ExtendedActorSystem system, Config config) : IReadJournalProvider
{
    public IReadJournal GetReadJournal() => new PaxosReadJournal(system, config);
}
