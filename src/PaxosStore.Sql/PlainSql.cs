using System.Data.Common;
using System.Diagnostics.CodeAnalysis;

namespace PaxosStore.Sql;

/// <summary>Runs plain SQL on a connection of either driver. The arguments are named <c>@p0</c>, <c>@p1</c>.</summary>
internal static class PlainSql
{
    [SuppressMessage("Security", "CA2100", Justification = "Only the configured names are not parameters.")]
    public static DbCommand CreateCommand(this DbConnection connection, string sql, params object[] arguments)
    {
        var command = connection.CreateCommand();
        command.CommandText = sql;
        foreach (var argument in arguments)
        {
            var parameter = command.CreateParameter();
            parameter.ParameterName = $"@p{command.Parameters.Count}";
            parameter.Value = argument;
            command.Parameters.Add(parameter);
        }

        return command;
    }

    /// <summary>Returns the number of changed rows.</summary>
    public static async Task<int> ExecuteAsync(this DbConnection connection, string sql, params object[] arguments)
    {
        await using var command = connection.CreateCommand(sql, arguments);
        return await command.ExecuteNonQueryAsync().ConfigureAwait(false);
    }

    /// <summary>Returns the values of each row.</summary>
    public static async Task<List<object[]>> QueryAsync(
        this DbConnection connection,
        string sql,
        params object[] arguments
    )
    {
        await using var command = connection.CreateCommand(sql, arguments);
        await using var reader = await command.ExecuteReaderAsync().ConfigureAwait(false);
        var rows = new List<object[]>();
        while (await reader.ReadAsync().ConfigureAwait(false))
        {
            var row = new object[reader.FieldCount];
            reader.GetValues(row);
            rows.Add(row);
        }

        return rows;
    }
}
