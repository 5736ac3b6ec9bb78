using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using Akka.Configuration;
using Akka.Persistence.Sql.Config;
using Microsoft.Data.Sqlite;
using Npgsql;
using PaxosStore.Node;

namespace PaxosStore.Sql;

/// <summary>Runs plain SQL on the table of Akka.Persistence.Sql, with the names from its configuration.</summary>
internal sealed class JournalTable : IJournalTable
{
    private const string KeepTag = "keep";

    private readonly SqlStorage _storage;
    private readonly string _table;
    private readonly string _id;
    private readonly string _number;
    private readonly string _ordering;
    private readonly string _tags;

    public JournalTable(SqlStorage storage, Config config)
    {
        var tables = new JournalTableConfig(config.GetConfig("akka.persistence.journal.sql"));
        var journal = tables.EventJournalTable;
        var hasSchema = storage.IsServer && !string.IsNullOrEmpty(tables.SchemaName);
        _storage = storage;
        _table = hasSchema ? $"{Quote(tables.SchemaName!)}.{Quote(journal.Name)}" : Quote(journal.Name);
        _id = Quote(journal.ColumnNames.PersistenceId);
        _number = Quote(journal.ColumnNames.SequenceNumber);
        _ordering = Quote(journal.ColumnNames.Ordering);
        _tags = Quote(journal.ColumnNames.Tags);
    }

    public Task<IReadOnlyList<StoredJournal>> ListAsync() =>
        RunAsync(
            $"""
            SELECT {_id}, max({_number}), count(CASE WHEN {_tags} = '{KeepTag}' THEN 1 END) FROM {_table}
            WHERE {_id} LIKE 'acceptor-%' GROUP BY {_id} ORDER BY max({_ordering}) DESC
            """,
            ReadJournalsAsync
        );

    // Akka's own deletion keeps the last of the rows with its content, and only marks it as deleted. That row could
    // hold a value that the operator has erased.
    public Task TruncateAsync(string persistenceId, long through) =>
        ChangeAsync($"DELETE FROM {_table} WHERE {_id} = @id AND {_number} <= @number", persistenceId, through);

    public async Task<bool> DeleteAsync(StoredJournal journal)
    {
        var sql = $"DELETE FROM {_table} WHERE {_id} = @id AND {LastWrite} = @number";
        return await ChangeAsync(sql, journal.PersistenceId, journal.LastWrite).ConfigureAwait(false) > 0;
    }

    public Task KeepAsync(string persistenceId) =>
        ChangeAsync(
            $"UPDATE {_table} SET {_tags} = '{KeepTag}' WHERE {_id} = @id AND {_number} = {LastWrite}",
            persistenceId
        );

    public string FormatDeletion(string persistenceId) => $"DELETE FROM {_table} WHERE {_id} = '{persistenceId}'";

    private string LastWrite => $"(SELECT max({_number}) FROM {_table} WHERE {_id} = @id)";

    private static string Quote(string name) => $"\"{name}\"";

    private static async Task<IReadOnlyList<StoredJournal>> ReadJournalsAsync(DbCommand command)
    {
        var journals = new List<StoredJournal>();
        await using var rows = await command.ExecuteReaderAsync().ConfigureAwait(false);
        while (await rows.ReadAsync().ConfigureAwait(false))
        {
            journals.Add(new StoredJournal(rows.GetString(0), rows.GetInt64(1), IsKept: rows.GetInt64(2) > 0));
        }

        return journals;
    }

    private static void AddParameter(DbCommand command, string name, object value)
    {
        var parameter = command.CreateParameter();
        parameter.ParameterName = name;
        parameter.Value = value;
        command.Parameters.Add(parameter);
    }

    private Task<int> ChangeAsync(string sql, string persistenceId, long number = 0) =>
        RunAsync(_storage.IsServer ? sql : $"{SqliteFile.SecureDelete}; {sql}", command =>
        {
            AddParameter(command, "@id", persistenceId);
            AddParameter(command, "@number", number);
            return command.ExecuteNonQueryAsync();
        });

    /// <summary>Leaves the caller's thread, because SQLite's driver blocks even in its asynchronous methods.</summary>
    [SuppressMessage("Security", "CA2100", Justification = "Only the configured names are not parameters.")]
    private Task<T> RunAsync<T>(string sql, Func<DbCommand, Task<T>> run) =>
        Task.Run(async () =>
        {
            await using DbConnection connection = _storage.IsServer
                ? new NpgsqlConnection(_storage.Connection)
                : new SqliteConnection(_storage.Connection);
            await connection.OpenAsync().ConfigureAwait(false);
            await using var command = connection.CreateCommand();
            command.CommandText = sql;
            return await run(command).ConfigureAwait(false);
        });
}
