using System.Data.Common;
using Akka.Configuration;
using PaxosStore.Node;

namespace PaxosStore.Sql;

/// <summary>How much of a journal is in <see cref="JournalTables.Former"/>.</summary>
internal enum FormerRows
{
    None,

    /// <summary>
    /// Rows that the journal has truncated. They return if an application restores a backup of its table, and would
    /// look like a journal with a gap. So nothing reads them, and the next truncation deletes them.
    /// </summary>
    Stale,

    /// <summary>The oldest rows. The journal continues in the members' own table.</summary>
    Oldest,
    All,
}

/// <summary>The tables that hold journals.</summary>
/// <remarks>
/// Version 0.1 keeps its journals in the default table of Akka.Persistence.Sql, which an application may use too. A
/// journal moves out of it page by page, newest rows first, while its member runs. Each page is one transaction. So at
/// any time, also after a crash, the journal is its rows in the former table followed by those in the own one, and
/// nothing else has to record how far the move has come.
/// </remarks>
internal sealed class JournalTables : IJournalTable
{
    // The default of sql.conf. A user who has named another table has had it in version 0.1 too.
    private const string OwnName = "paxosstore_journal";

    private static readonly Config FormerName = ConfigurationFactory.ParseString(
        "default.journal.table-name = journal"
    );

    private readonly SqlStorage _storage;

    public JournalTables(SqlStorage storage, Config config)
    {
        var plugin = config.GetConfig(SqlStorage.PluginId);
        var former = new JournalTable(storage, FormerName.WithFallback(plugin));
        _storage = storage;
        Own = new JournalTable(storage, plugin);
        Former = Own.PlainName == OwnName && former.Name != Own.Name ? former : null;
    }

    /// <summary>Gets the members' own table, in which every new journal begins.</summary>
    public JournalTable Own { get; }

    /// <summary>Gets the table of version 0.1, or null if that is <see cref="Own"/>. It may not exist.</summary>
    public JournalTable? Former { get; }

    public Task<bool> ExistsAsync() => _storage.ConnectAsync(Own.ExistsAsync);

    public Task<string?> FindForbiddenCreationAsync() => _storage.ConnectAsync(Own.FindForbiddenCreationAsync);

    public Task<IReadOnlyList<StoredJournal>> ListAsync() =>
        _storage.ConnectAsync<IReadOnlyList<StoredJournal>>(async connection =>
        {
            var parts = await ListPartsAsync(connection).ConfigureAwait(false);
            return
            [
                .. parts
                    .OrderBy(part => part.Table != Own)
                    .GroupBy(part => part.Rows.PersistenceId)
                    .Select(journal => new StoredJournal(
                        journal.Key,
                        journal.Max(part => part.Rows.LastWrite),
                        journal.Any(part => part.Rows.IsKept)
                    )
                    {
                        Deletion = string.Join("; ", journal.Select(part => part.Table.FormatDeletion(journal.Key))),
                    }),
            ];
        });

    public Task<bool> DeleteAsync(StoredJournal journal) =>
        _storage.ConnectAsync(async connection =>
        {
            var parts = await ListPartsAsync(connection).ConfigureAwait(false);
            parts.RemoveAll(part => part.Rows.PersistenceId != journal.PersistenceId);
            var isDeleted = parts.Count > 0 && parts.Max(part => part.Rows.LastWrite) == journal.LastWrite;
            foreach (var (table, rows) in parts)
            {
                isDeleted = isDeleted && await table.DeleteAsync(connection, rows).ConfigureAwait(false);
            }

            return isDeleted;
        });

    public Task KeepAsync(string persistenceId) =>
        _storage.ConnectAsync(async connection =>
        {
            var former = await FindFormerRowsAsync(connection, persistenceId).ConfigureAwait(false);
            return await TableOfLastRow(former).KeepAsync(connection, persistenceId).ConfigureAwait(false);
        });

    /// <summary>Returns the table in which a journal ends.</summary>
    public JournalTable TableOfLastRow(FormerRows former) => former == FormerRows.All ? Former! : Own;

    /// <summary>Returns the tables that a reader of a journal must read, in the order of its rows.</summary>
    public Task<JournalTable[]> FindAsync(string persistenceId) =>
        _storage.ConnectAsync<JournalTable[]>(async connection =>
            await FindFormerRowsAsync(connection, persistenceId).ConfigureAwait(false) >= FormerRows.Oldest
                ? [Former!, Own]
                : [Own]
        );

    public async Task<FormerRows> FindFormerRowsAsync(DbConnection connection, string persistenceId) =>
        Former is not null && await Former.CanHoldJournalsAsync(connection).ConfigureAwait(false)
            ? await Former.CompareAsync(connection, persistenceId, Own).ConfigureAwait(false)
            : FormerRows.None;

    /// <summary>Reads the former table first, so that it can't miss rows that move meanwhile.</summary>
    public async Task<StoredExtent> ReadExtentAsync(
        DbConnection connection,
        string persistenceId,
        FormerRows former,
        long known
    )
    {
        var oldest =
            former >= FormerRows.Oldest
                ? await Former!.ReadExtentAsync(connection, persistenceId, known).ConfigureAwait(false)
                : default;
        return oldest.Add(await Own.ReadExtentAsync(connection, persistenceId, known).ConfigureAwait(false));
    }

    /// <inheritdoc cref="JournalTable.TruncateAsync"/>
    public async Task TruncateAsync(DbConnection connection, string persistenceId, FormerRows former, long through)
    {
        if (former != FormerRows.None)
        {
            await Former!.TruncateAsync(connection, persistenceId, through).ConfigureAwait(false);
        }

        await Own.TruncateAsync(connection, persistenceId, through).ConfigureAwait(false);
    }

    /// <summary>Lists the former table first, so that it can't miss a journal that moves meanwhile.</summary>
    private async Task<List<(JournalTable Table, StoredJournal Rows)>> ListPartsAsync(DbConnection connection)
    {
        var hasFormer = Former is not null && await Former.CanHoldJournalsAsync(connection).ConfigureAwait(false);
        var parts = new List<(JournalTable, StoredJournal)>();
        foreach (var table in hasFormer ? [Former!, Own] : new[] { Own })
        {
            var journals = await table.ListAsync(connection).ConfigureAwait(false);
            parts.AddRange(journals.Select(rows => (table, rows)));
        }

        return parts;
    }
}
