using System.Data.Common;
using Akka.Configuration;
using Akka.Persistence.Sql.Config;
using PaxosStore.Node;

namespace PaxosStore.Sql;

/// <summary>The rows that a database has of one journal. All numbers are 0 if it has none.</summary>
/// <param name="First">The sequence number of the first row.</param>
/// <param name="Last">The sequence number of the last row.</param>
/// <param name="LastWriter">The process that has written the last row.</param>
/// <param name="HasKnown">Whether the row exists that the caller has asked for.</param>
internal readonly record struct StoredExtent(long First, long Last, string? LastWriter, bool HasKnown)
{
    /// <summary>Returns the extent of these rows together with those in another table.</summary>
    public StoredExtent Add(StoredExtent other) =>
        (other.Last > Last ? other : this) with
        {
            First = First == 0 || other.First == 0 ? Math.Max(First, other.First) : Math.Min(First, other.First),
            HasKnown = HasKnown || other.HasKnown,
        };
}

/// <summary>Runs plain SQL on one table of Akka.Persistence.Sql, with the names from its configuration.</summary>
internal sealed class JournalTable
{
    private const string KeepTag = "keep";

    // A truncation may delete gigabytes, so it gets more time than a write.
    private const int DeletionSeconds = 60;

    // A page is what a replay holds in memory, and what one transaction moves or, in SQLite, deletes.
    private const int PageBytes = 1 << 20;
    private const int PageRows = 2000;

    private readonly SqlStorage _storage;
    private readonly string _id;
    private readonly string _message;
    private readonly string _number;
    private readonly string _ordering;
    private readonly string _tags;
    private readonly string _writer;
    private readonly string[] _columns;
    private readonly string _schema;
    private readonly string _definition;

    public JournalTable(SqlStorage storage, Config plugin)
    {
        var tables = new JournalTableConfig(plugin);
        var journal = tables.EventJournalTable;
        var hasSchema = storage.IsServer && !string.IsNullOrEmpty(tables.SchemaName);
        _storage = storage;
        Plugin = plugin;
        PlainName = journal.Name;
        Name = hasSchema ? $"{Quote(tables.SchemaName!)}.{Quote(journal.Name)}" : Quote(journal.Name);
        _id = Quote(journal.ColumnNames.PersistenceId);
        _message = Quote(journal.ColumnNames.Message);
        _number = Quote(journal.ColumnNames.SequenceNumber);
        _ordering = Quote(journal.ColumnNames.Ordering);
        _tags = Quote(journal.ColumnNames.Tags);
        _writer = Quote(journal.ColumnNames.WriterUuid);
        _columns =
        [
            _id,
            _number,
            _message,
            _tags,
            _writer,
            Quote(journal.ColumnNames.Created),
            Quote(journal.ColumnNames.Deleted),
            Quote(journal.ColumnNames.Identifier),
            Quote(journal.ColumnNames.Manifest),
        ];
        _schema = hasSchema ? Quote(tables.SchemaName!) : "";
        _definition =
            $"CREATE TABLE {Name} ({_ordering} bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, "
            + $"{_id} varchar(255) NOT NULL, {_number} bigint NOT NULL, {_message} bytea NOT NULL, "
            + $"{Quote(journal.ColumnNames.Manifest)} varchar(500), {Quote(journal.ColumnNames.Identifier)} integer, "
            + $"{_tags} varchar(100), {_writer} varchar(128), {Quote(journal.ColumnNames.Created)} bigint NOT NULL, "
            + $"{Quote(journal.ColumnNames.Deleted)} boolean NOT NULL, UNIQUE ({_id}, {_number}))";
    }

    /// <summary>Gets the configuration of a plug-in that uses this table.</summary>
    public Config Plugin { get; }

    /// <summary>Gets the table's name, without its schema.</summary>
    public string PlainName { get; }

    /// <summary>Gets the table's name, quoted for SQL.</summary>
    public string Name { get; }

    private string LastWrite => $"(SELECT max({_number}) FROM {Name} WHERE {_id} = @p0)";

    /// <inheritdoc cref="IJournalTable.ExistsAsync"/>
    public async Task<bool> ExistsAsync(DbConnection connection)
    {
        // The plug-in creates the table and its index in two commits.
        var sql = _storage.IsServer
            ? "SELECT 1 FROM pg_index WHERE indrelid = to_regclass(@p0) AND indisunique AND indnkeyatts = 2"
            : "SELECT 1 FROM sqlite_schema WHERE type = 'index' AND '\"' || tbl_name || '\"' = @p0";
        return await connection.QueryAsync(sql, Name).ConfigureAwait(false) is not [];
    }

    /// <inheritdoc cref="IJournalTable.FindForbiddenCreationAsync"/>
    public async Task<string?> FindForbiddenCreationAsync(DbConnection connection)
    {
        const string Sql = """
            SELECT has_schema_privilege(
                to_regnamespace(coalesce(nullif(@p0, ''), quote_ident(current_schema()))), 'CREATE')
            """;
        return _storage.IsServer && await connection.QueryAsync(Sql, _schema).ConfigureAwait(false) is [[false]]
            ? _definition
            : null;
    }

    /// <summary>Returns false for a missing table, and for one with other columns or of another role.</summary>
    public async Task<bool> CanHoldJournalsAsync(DbConnection connection)
    {
        const string Postgres = """
            SELECT CAST(attname AS text) FROM pg_attribute
            WHERE attrelid = to_regclass(@p0) AND has_table_privilege(attrelid, 'SELECT')
            """;
        var query = _storage.IsServer
            ? connection.QueryAsync(Postgres, Name)
            : connection.QueryAsync("SELECT name FROM pragma_table_info(@p0)", PlainName);
        var columns = await query.ConfigureAwait(false);
        return !_columns.Except(columns.Select(column => Quote((string)column[0]))).Any();
    }

    /// <inheritdoc cref="IJournalTable.ListAsync"/>
    public async Task<IEnumerable<StoredJournal>> ListAsync(DbConnection connection)
    {
        // LIKE alone uses no index in most collations, and would read all events of an application.
        var sql = $"""
            SELECT {_id}, max({_number}), count(CASE WHEN {_tags} = '{KeepTag}' THEN 1 END) FROM {Name}
            WHERE {_id} BETWEEN 'acceptor' AND 'acceptos' AND {_id} LIKE 'acceptor-%'
            GROUP BY {_id} ORDER BY max({_ordering}) DESC
            """;
        var rows = await connection.QueryAsync(sql).ConfigureAwait(false);
        return rows.Select(row => new StoredJournal((string)row[0], (long)row[1], IsKept: (long)row[2] > 0));
    }

    /// <inheritdoc cref="IJournalTable.DeleteAsync"/>
    public Task<bool> DeleteAsync(DbConnection connection, StoredJournal journal) =>
        EraseAsync(connection, $"{LastWrite} = @p1", journal.PersistenceId, journal.LastWrite);

    /// <inheritdoc cref="IJournalTable.KeepAsync"/>
    public Task<int> KeepAsync(DbConnection connection, string persistenceId) =>
        SetLastTagsAsync(connection, persistenceId, $"'{KeepTag}'");

    /// <summary>Says how a journal's rows in this table relate to those in the table to which they move.</summary>
    public async Task<FormerRows> CompareAsync(DbConnection connection, string persistenceId, JournalTable own)
    {
        // One statement sees both tables at the same time, also while the journal moves.
        var sql = $"SELECT {LastWrite}, (SELECT min({_number}) FROM {own.Name} WHERE {_id} = @p0)";
        return (await connection.QueryAsync(sql, persistenceId).ConfigureAwait(false))[0] switch
        {
            [long last, long next] => last + 1 < next ? FormerRows.Stale : FormerRows.Oldest,
            [long, _] => FormerRows.All,
            _ => FormerRows.None,
        };
    }

    /// <summary>Moves the last page of a journal to another table, in one transaction.</summary>
    public async Task MoveLastPageAsync(DbConnection connection, string persistenceId, JournalTable own)
    {
        var start = SelectPageEdge(1, long.MaxValue, isLastPage: true);
        if ((await connection.QueryAsync(start, persistenceId).ConfigureAwait(false))[0][0] is not long first)
        {
            return;
        }

        // The other table has some of the rows already if an application has restored a backup of this one.
        var page = $"FROM {Name} WHERE {_id} = @p0 AND {_number} >= @p1";
        var columns = string.Join(", ", _columns);
        var copy = $"""
            INSERT INTO {own.Name} ({columns}) SELECT {columns} {page} ORDER BY {_number}
            ON CONFLICT ({_id}, {_number}) DO NOTHING
            """;
        await using var transaction = await connection.BeginTransactionAsync().ConfigureAwait(false);
        await connection.ExecuteAsync(copy, persistenceId, first).ConfigureAwait(false);
        await connection.ExecuteAsync($"DELETE {page}", persistenceId, first).ConfigureAwait(false);
        await transaction.CommitAsync().ConfigureAwait(false);
    }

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
        _storage.ConnectAsync(async connection =>
            (await connection.QueryAsync(SelectPageEdge(first, last), persistenceId).ConfigureAwait(false))[0][0]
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

    /// <summary>
    /// Selects the last row of a range's first page, or the first row of its last page. A page includes the row that
    /// fills it, so it has at least one.
    /// </summary>
    private string SelectPageEdge(long first, long last, bool isLastPage = false)
    {
        var (edge, order) = isLastPage ? ("min", "DESC") : ("max", "ASC");
        return $"""
            SELECT {edge}(number) FROM (
                SELECT number, sum(bytes) OVER (ORDER BY number {order}) - bytes AS bytes_before FROM (
                    SELECT {_number} AS number, length({_message}) AS bytes FROM {Name}
                    WHERE {_id} = @p0 AND {_number} BETWEEN {first} AND {last}
                    ORDER BY {_number} {order} LIMIT {PageRows}
                ) AS sizes
            ) AS positions WHERE bytes_before < {PageBytes}
            """;
    }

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
        while (await TryDeleteAsync($"{sql} AND {_number} <= ({SelectPageEdge(1, number)})").ConfigureAwait(false))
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
}
