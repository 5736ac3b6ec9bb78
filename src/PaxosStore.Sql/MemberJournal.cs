using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using Akka.Actor.Setup;
using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Sql.Journal.Dao;
using LinqToDB;
using LinqToDB.Data;

namespace PaxosStore.Sql;

/// <summary>Gives the <see cref="MemberJournal"/> its writer.</summary>
internal sealed class WriterSetup(JournalWriter writer) : Setup
{
    public JournalWriter Writer => writer;
}

/// <summary>
/// The journal of Akka.Persistence.Sql in a running member. It reads like its base class, through pooled connections,
/// but writes on the connection of a <see cref="JournalWriter"/>. An outage of the database therefore delays a write,
/// and does not fail it. Akka.Persistence would stop the acceptor at a failure.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The token source outlives the actor, and its timer ends it.")]
internal sealed class MemberJournal : PagedJournal
{
    // A stop cancels no statement, because Npgsql can throw inside the cancellation. A write that has begun ends within
    // this time, by the timeout of its session.
    private static readonly TimeSpan LastWriteTime = TimeSpan.FromSeconds(15);

    private readonly CancellationTokenSource _stopped = new();
    private readonly JournalWriter _writer = Context.System.Settings.Setup.Get<WriterSetup>().Value.Writer;
    private readonly ByteArrayJournalDao _rows;
    private readonly Lazy<ByteArrayJournalDao> _formerRows;

    public MemberJournal(Config config)
        : base(config)
    {
        var (provider, connection) = (_writer.Storage.Provider, _writer.Storage.DriverConnection);
        var database = new DataOptions()
            .UseConnectionFactory(DataConnection.GetDataProvider(provider, connection)!, _ => new BorrowedConnection(
                _writer.Connection
            ))
            .UseProvider(provider);
        _rows = OpenRows(Tables.Own, database, _writer.Id);
        _formerRows = new(() => OpenRows(Tables.Former!, database, _writer.Id));
    }

    public override Task<long> ReadHighestSequenceNrAsync(
        string persistenceId,
        long fromSequenceNr,
        CancellationToken cancellationToken
    ) =>
        persistenceId == _writer.PersistenceId
            ? _writer.GetLastWriteAsync(() => _rows.InitializeTables(CancellationToken.None))
            : base.ReadHighestSequenceNrAsync(persistenceId, fromSequenceNr, cancellationToken);

    /// <summary>
    /// The stream of the writes ends with this actor, so a write that it has not begun never completes. The writer
    /// would wait for that write, and keep the journal locked against the next start in this process.
    /// </summary>
    protected override void PostStop()
    {
        _stopped.CancelAfter(LastWriteTime);
        base.PostStop();
    }

    protected override async Task<IImmutableList<Exception>> WriteMessagesAsync(
        IEnumerable<AtomicWrite> messages,
        CancellationToken cancellationToken
    )
    {
        // The acceptor has one write in progress at a time.
        var write = MarkAsOwn(messages.Single());
        await _writer.AppendAsync(write.HighestSequenceNr, InsertAsync).ConfigureAwait(false);

        // To Akka.Persistence, null means that the journal has rejected nothing.
        return null!;

        async Task InsertAsync(bool isInFormerTable)
        {
            var now = TimeProvider.System.GetUtcNow().UtcTicks;
            var rejections = await (isInFormerTable ? _formerRows.Value : _rows)
                .AsyncWriteMessages([write], CancellationToken.None, now)
                .WaitAsync(_stopped.Token)
                .ConfigureAwait(false);
            if (rejections?.FirstOrDefault(rejection => rejection is not null) is { } cause)
            {
                throw new SessionException($"a write can't be serialized: {cause.Message}", mayPass: false);
            }
        }
    }

    protected override Task DeleteMessagesToAsync(
        string persistenceId,
        long toSequenceNr,
        CancellationToken cancellationToken
    ) => Task.Run(() => _writer.TruncateAsync(toSequenceNr), cancellationToken);

    /// <summary>
    /// The writer knows its rows by their <c>writer_uuid</c>, and stops the member at a row of anybody else. Up to
    /// 1.5.73 the plug-in fills that column from its constructor, and from 1.5.77 on from the event. Both get the ID.
    /// </summary>
    private AtomicWrite MarkAsOwn(AtomicWrite write) =>
        new(
            ((IEnumerable<IPersistentRepresentation>)write.Payload)
                .Select(row => row.Update(row.SequenceNr, row.PersistenceId, row.IsDeleted, row.Sender, _writer.Id))
                .ToImmutableList()
        );
}
