using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Sql.Journal;

namespace PaxosStore.Sql;

/// <summary>Gives the <see cref="PagedJournal"/> its table.</summary>
internal sealed class TableSetup(JournalTable table) : Setup
{
    public JournalTable Table => table;
}

/// <summary>
/// The journal of Akka.Persistence.Sql, with a replay whose memory is limited in bytes. The base class limits only the
/// number of rows, and each can have megabytes. A member could then accept writes that no start can read again.
/// </summary>
internal class PagedJournal(Config config) : SqlWriteJournal(config)
{
    private readonly JournalTable _table = Context.System.Settings.Setup.Get<TableSetup>().Value.Table;

    public override async Task ReplayMessagesAsync(
        IActorContext context,
        string persistenceId,
        long fromSequenceNr,
        long toSequenceNr,
        long max,
        Action<IPersistentRepresentation> recoveryCallback
    )
    {
        var first = fromSequenceNr;
        var replayed = 0L;
        while (
            replayed < max
            && first <= toSequenceNr
            && await _table.FindPageEndAsync(persistenceId, first, toSequenceNr).ConfigureAwait(false) is { } last
        )
        {
            await base.ReplayMessagesAsync(context, persistenceId, first, last, max - replayed, Replay)
                .ConfigureAwait(false);
            first = last + 1;
        }

        void Replay(IPersistentRepresentation write)
        {
            replayed++;
            recoveryCallback(write);
        }
    }
}
