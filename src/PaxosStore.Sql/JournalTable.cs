using System.Data.Common;
using Akka.Configuration;
using Akka.Persistence.Sql.Config;
using Microsoft.Data.Sqlite;
using Npgsql;
using PaxosStore.Node;

namespace PaxosStore.Sql;

/// <summary>The rows that a database has of one journal. All numbers are 0 if it has none.</summary>
/// <param name="First">The sequence number of the first row.</param>
/// <param name="Last">The sequence number of the last row.</param>
/// <param name="LastWriter">The process that has written the last row.</param>
/// <param name="HasKnown">Whether the row exists that the caller has asked for.</param>
internal readonly record struct StoredExtent(long First, long Last, string? LastWriter, bool HasKnown);

/// <summary>Runs plain SQL on the table of Akka.Persistence.Sql, with the names from its configuration.</summary>
internal sealed class JournalTable : IJournalTable
{
    private const string KeepTag = "keep";

    // A truncation may delete gigabytes, so it gets more time than a write.
    private const int DeletionSeconds = 60;

    // A page is what a replay holds in memory, and what SQLite deletes in one transaction.
    private const int PageBytes = 1 << 20;
    private const int PageRows = 2000;

    private readonly SqlStorage _storage;
    private readonly string _id;
    private readonly string _message;
    private readonly string _number;
    private readonly string _ordering;
    private readonly string _tags;
    private readonly string _writer;

    public JournalTable(SqlStorage storage, Config config)
    {
        var tables = new JournalTableConfig(config.GetConfig(SqlStorage.PluginId));
        var journal = tables.EventJournalTable;
        var hasSchema = storage.IsServer && !string.IsNullOrEmpty(tables.SchemaName);
        _storage = storage;
        Name = hasSchema ? $"{Quote(tables.SchemaName!)}.{Quote(journal.Name)}" : Quote(journal.Name);
        _id = Quote(journal.ColumnNames.PersistenceId);
        _message = Quote(journal.ColumnNames.Message);
        _number = Quote(journal.ColumnNames.SequenceNumber);
        _ordering = Quote(journal.ColumnNames.Ordering);
        _tags = Quote(journal.ColumnNames.Tags);
        _writer = Quote(journal.ColumnNames.WriterUuid);
    }

    /// <summary>Gets the table's name, quoted for SQL.</summary>
    public string Name { get; }

    private string LastWrite => $"(SELECT max({_number}) FROM {Name} WHERE {_id} = @p0)";

    public Task<bool> ExistsAsync() =>
        ConnectAsync(async connection =>
        {
            // The plug-in creates the table and its index in two commits.
            var sql = _storage.IsServer
                ? "SELECT 1 FROM pg_index WHERE indrelid = to_regclass(@p0) AND indisunique AND indnkeyatts = 2"
                : "SELECT 1 FROM sqlite_schema WHERE type = 'index' AND '\"' || tbl_name || '\"' = @p0";
            return await connection.QueryAsync(sql, Name).ConfigureAwait(false) is not [];
        });

    public Task<IReadOnlyList<StoredJournal>> ListAsync() =>
        ConnectAsync<IReadOnlyList<StoredJournal>>(async connection =>
        {
            var sql = $"""
                SELECT {_id}, max({_number}), count(CASE WHEN {_tags} = '{KeepTag}' THEN 1 END) FROM {Name}
                WHERE {_id} LIKE 'acceptor-%' GROUP BY {_id} ORDER BY max({_ordering}) DESC
                """;
            var rows = await connection.QueryAsync(sql).ConfigureAwait(false);
            return [.. rows.Select(row => new StoredJournal((string)row[0], (long)row[1], IsKept: (long)row[2] > 0))];
        });

    public Task<bool> DeleteAsync(StoredJournal journal) =>
        ConnectAsync(connection =>
            EraseAsync(connection, $"{LastWrite} = @p1", journal.PersistenceId, journal.LastWrite)
        );

    public Task KeepAsync(string persistenceId) =>
        ConnectAsync(connection => SetLastTagsAsync(connection, persistenceId, $"'{KeepTag}'"));

    public string FormatDeletion(string persistenceId) => $"DELETE FROM {Name} WHERE {_id} = '{persistenceId}'";

    /// <summary>Deletes the rows of a journal up to a sequence number. The caller must leave a later row.</summary>
    /// <remarks>
    /// Akka's own deletion keeps the last of the rows with its content, and only marks it as deleted. That row could
    /// hold a value that the operator has erased.
    /// </remarks>
    public Task TruncateAsync(DbConnection connection, string persistenceId, long through) =>
        EraseAsync(connection, $"{_number} <= @p1", persistenceId, through);

    /// <summary>Returns the last row of the first page of a range, or null if the range has no row.</summary>
    public Task<long?> FindPageEndAsync(string persistenceId, long first, long last) =>
        ConnectAsync(async connection =>
            (await connection.QueryAsync(SelectPageEnd(first, last), persistenceId).ConfigureAwait(false))[0][0]
            as long?
        );

    public async Task<StoredExtent> ReadExtentAsync(DbConnection connection, string persistenceId, long known)
    {
        var sql = $"""
            SELECT (SELECT min({_number}) FROM {Name} WHERE {_id} = @p0), {_number}, {_writer},
                (SELECT count(*) FROM {Name} WHERE {_id} = @p0 AND {_number} = @p1)
            FROM {Name} WHERE {_id} = @p0 AND {_number} = {LastWrite}
            """;
        return await connection.QueryAsync(sql, persistenceId, known).ConfigureAwait(false) is [var row, ..]
            ? new StoredExtent((long)row[0], (long)row[1], row[2] as string, HasKnown: (long)row[3] > 0)
            : default;
    }

    /// <summary>Waits until the rows that an earlier session has left are as durable as a new commit.</summary>
    /// <remarks>
    /// <list type="number">
    /// <item>PostgreSQL commits a vote, and waits for its synchronous replica. The connection breaks.</item>
    /// <item>The next session sees the row, although the replica may still lack it.</item>
    /// <item>If the vote left now, a failover could lose it.</item>
    /// </list>
    /// So this commits an update that changes nothing. The replica confirms it only after all earlier commits.
    /// </remarks>
    public Task ConfirmAsync(DbConnection connection, string persistenceId) =>
        SetLastTagsAsync(connection, persistenceId, _tags);

    /// <summary>Moves PostgreSQL's sequence past the rows, if it is behind them and the user may change it.</summary>
    /// <remarks>
    /// Logical replication copies the rows but not their sequence, and a restore can set the sequence back. Each insert
    /// would then fail with a duplicate key and use up one number, so the member could not vote for hours. If two
    /// members move the sequence at once, one more insert may fail, and its next session moves the sequence again.
    /// </remarks>
    public async Task AdvanceSequenceAsync(DbConnection connection)
    {
        if (!_storage.IsServer)
        {
            return;
        }

        var sql = $"""
            SELECT setval(name, highest) FROM
                CAST(pg_get_serial_sequence(@p0, (parse_ident(@p1))[1]) AS regclass) AS name,
                (SELECT max({_ordering}) AS highest FROM {Name}) AS stored
            WHERE CASE WHEN has_sequence_privilege(name, 'UPDATE') AND has_sequence_privilege(name, 'SELECT, USAGE')
                THEN coalesce(pg_sequence_last_value(name), 0) < highest END
            """;
        await connection.ExecuteAsync(sql, Name, _ordering).ConfigureAwait(false);
    }

    private static string Quote(string name) => $"\"{name}\"";

    /// <summary>A page ends with the row that fills it, so it has at least one.</summary>
    private string SelectPageEnd(long first, long last) =>
        $"""
            SELECT max(number) FROM (
                SELECT number, sum(bytes) OVER (ORDER BY number) - bytes AS bytes_before FROM (
                    SELECT {_number} AS number, length({_message}) AS bytes FROM {Name}
                    WHERE {_id} = @p0 AND {_number} BETWEEN {first} AND {last} ORDER BY {_number} LIMIT {PageRows}
                ) AS sizes
            ) AS positions WHERE bytes_before < {PageBytes}
            """;

    private Task<int> SetLastTagsAsync(DbConnection connection, string persistenceId, string tags) =>
        connection.ExecuteAsync(
            $"UPDATE {Name} SET {_tags} = {tags} WHERE {_id} = @p0 AND {_number} = {LastWrite}",
            persistenceId
        );

    /// <summary>Returns whether it has deleted any row.</summary>
    /// <remarks>
    /// SQLite overwrites deleted rows through its log, so one transaction would need as much free disk as it deletes.
    /// A member on a short disk could never truncate its journal. So SQLite deletes pages, which reuse the log. The
    /// oldest rows go first, so that a crash leaves a journal without a gap.
    /// </remarks>
    private async Task<bool> EraseAsync(DbConnection connection, string condition, string persistenceId, long number)
    {
        var sql = $"DELETE FROM {Name} WHERE {_id} = @p0 AND {condition}";
        if (_storage.IsServer)
        {
            return await TryDeleteAsync(sql).ConfigureAwait(false);
        }

        var hasDeleted = false;
        while (await TryDeleteAsync($"{sql} AND {_number} <= ({SelectPageEnd(1, number)})").ConfigureAwait(false))
        {
            hasDeleted = true;
        }

        await SqliteFile.EmptyLogAsync(connection).ConfigureAwait(false);
        return hasDeleted;

        async Task<bool> TryDeleteAsync(string statement)
        {
            await using var command = connection.CreateCommand(statement, persistenceId, number);
            command.CommandTimeout = DeletionSeconds;
            return await command.ExecuteNonQueryAsync().ConfigureAwait(false) > 0;
        }
    }

    /// <summary>Leaves the caller's thread, because SQLite's driver blocks even in its asynchronous methods.</summary>
    private Task<T> ConnectAsync<T>(Func<DbConnection, Task<T>> run) =>
        Task.Run(async () =>
        {
            await using DbConnection connection = _storage.IsServer
                ? new NpgsqlConnection(_storage.Connection)
                : new SqliteConnection(SqliteFile.WithoutPool(_storage.Connection));
            await connection.OpenAsync().ConfigureAwait(false);
            var settings = _storage.IsServer ? PostgresSession.DurableCommits : SqliteFile.Settings;
            await connection.ExecuteAsync(settings).ConfigureAwait(false);
            return await run(connection).ConfigureAwait(false);
        });
}
