using System.Data.Common;
using Akka.Actor;
using Akka.Configuration;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Hosting;

namespace PaxosStore.Node.Lifecycle.Startup;

/// <summary>Waits for the database of a starting member, and locks and reads its journal there.</summary>
/// <param name="settings">The member's settings, which name a database.</param>
/// <param name="writer">Keeps the lock for the running member.</param>
/// <param name="log">The log.</param>
/// <param name="stopping">Ends the wait.</param>
internal sealed class DatabaseSurvey(
    MemberSettings settings,
    IJournalWriter writer,
    ILogger log,
    CancellationToken stopping
)
{
    private const int MaxFailedReads = 3;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);

    private readonly IJournalDatabase _database = settings.Sql!;

    /// <summary>
    /// Starts an ActorSystem that reads a database for an offline command, which neither waits nor locks. Returns null
    /// for a file that does not exist.
    /// </summary>
    /// <exception cref="MemberStartupException">The database does not answer.</exception>
    public static ActorSystem? Open(MemberSettings settings, IJournalDatabase database)
    {
        if (database.IsMissing(settings.DataDirectory))
        {
            return null;
        }

        CorrectFiles(database);
        return database.FindErrorAsync().GetAwaiter().GetResult() is { } error
            ? throw Unusable(error)
            : StartReaderAsync(settings, database).GetAwaiter().GetResult();
    }

    /// <summary>Returns the member's journal, and all journals with its address.</summary>
    /// <exception cref="MemberStartupException">Waiting can't help.</exception>
    public async Task<(JournalContents, StoredJournal[])> ReadAsync(MemberIdentity owner)
    {
        if (_database.IsMissing(settings.DataDirectory))
        {
            return (new JournalContents(), []);
        }

        if (CorrectFiles(_database))
        {
            log.DatabaseCorrected();
        }

        return await OutlastOutagesAsync(owner, ReadOnceAsync, stopping).ConfigureAwait(false);

        async Task<(JournalContents, StoredJournal[])> ReadOnceAsync()
        {
            // The member's ActorSystem depends on the startup decision, so read the database with a temporary one.
            using var system = await StartReaderAsync(settings, _database).ConfigureAwait(false);
            return await ReadAsync(system, owner).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the source of the replay. A read blocks while the database is away.</summary>
    public JournalSource OpenJournal(ActorSystem system, MemberIdentity owner, CancellationToken cancellation)
    {
        var source = JournalReader.Open(system, owner);
        return (first, last) =>
            OutlastOutagesAsync(owner, () => Task.Run(() => source(first, last)), cancellation)
                .GetAwaiter()
                .GetResult();
    }

    /// <summary>Starts an ActorSystem that reads the journals, and creates their table only if it is missing.</summary>
    /// <remarks>
    /// By default the plug-in runs <c>ALTER TABLE</c> at each start:
    /// <list type="number">
    /// <item>A backup of the database reads the table for an hour. A member restarts.</item>
    /// <item>Its statement needs the table for itself, and waits for the backup.</item>
    /// <item>PostgreSQL queues the writes of all other members behind that statement.</item>
    /// </list>
    /// </remarks>
    private static async Task<ActorSystem> StartReaderAsync(MemberSettings settings, IJournalDatabase database)
    {
        var overrides = settings.AkkaOverrides;
        try
        {
            var table = database.OpenTable(overrides);
            if (await table.ExistsAsync().ConfigureAwait(false))
            {
                overrides = ConfigurationFactory
                    .ParseString("akka.persistence.journal.sql.auto-initialize = off")
                    .WithFallback(overrides);
            }
            else if (await table.FindForbiddenCreationAsync().ConfigureAwait(false) is { } statement)
            {
                throw new MemberStartupException(
                    "the database lacks the journal's table, and the member's role may not create it. Let an "
                        + $"administrator run this, and grant the role its use (docs/reference/storage.md): {statement}"
                );
            }
        }
        catch (DbException e)
        {
            throw JournalReader.Unreadable(e.Message);
        }

        return AkkaConfig.StartLocal(settings with { AkkaOverrides = overrides }, database);
    }

    private static bool CorrectFiles(IJournalDatabase database)
    {
        try
        {
            return database.CorrectFiles();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw JournalReader.Unreadable(e.Message);
        }
    }

    private static MemberStartupException Unusable(DatabaseError error) =>
        new(
            $"the journal's database can't be used ({error.Reason}): check the database and the option "
                + "storage-connection, then try again"
        );

    /// <summary>Repeats a read that an outage or a dropped connection interrupts. A lasting error is thrown.</summary>
    private async Task<T> OutlastOutagesAsync<T>(
        MemberIdentity owner,
        Func<Task<T>> read,
        CancellationToken cancellation
    )
    {
        for (var failures = 0; ; )
        {
            await WaitForLockAsync(owner, cancellation).ConfigureAwait(false);
            try
            {
                return await read().ConfigureAwait(false);
            }
            catch (MemberStartupException)
            {
                if (await _database.FindErrorAsync().ConfigureAwait(false) is null && ++failures == MaxFailedReads)
                {
                    throw;
                }
            }
        }
    }

    private async Task WaitForLockAsync(MemberIdentity owner, CancellationToken cancellation)
    {
        DatabaseError? logged = null;
        while (await TryLockAsync(owner).WaitAsync(cancellation).ConfigureAwait(false) is { } error)
        {
            if (!error.MayPass)
            {
                throw Unusable(error);
            }

            if (error != logged)
            {
                logged = error;
                log.WaitingForDatabase(error.Reason);
            }

            await Task.Delay(RetryDelay, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>A directory without a cluster has no journal to lock yet.</summary>
    private async Task<DatabaseError?> TryLockAsync(MemberIdentity owner) =>
        await _database.FindErrorAsync().ConfigureAwait(false)
        ?? (owner.ClusterId == 0 ? null : await writer.TryLockAsync(owner.PersistenceId).ConfigureAwait(false));

    private async Task<(JournalContents, StoredJournal[])> ReadAsync(ActorSystem system, MemberIdentity owner)
    {
        // This read also creates the table in a new database.
        var journal = await JournalReader.ReadAsync(system, owner).ConfigureAwait(false);
        try
        {
            var all = await _database.OpenTable(system.Settings.Config).ListAsync().ConfigureAwait(false);
            ulong?[] addresses = [owner.AddressId, settings.InitialMemberId];
            var rows = all.Where(row => addresses.Contains(row.Owner?.AddressId)).ToArray();
            if (owner.ClusterId == 0 && rows is [var newest, ..])
            {
                journal = await JournalReader.ReadAsync(system, newest.Owner!).ConfigureAwait(false);
            }

            return (journal, rows);
        }
        catch (DbException e)
        {
            throw JournalReader.Unreadable(e.Message);
        }
    }
}
