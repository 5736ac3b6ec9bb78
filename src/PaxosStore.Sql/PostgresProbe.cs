using Npgsql;

namespace PaxosStore.Sql;

/// <summary>
/// Checks that a PostgreSQL server accepts writes. The check shares the journal's connection pool, so it also discards
/// the connections that a restart of the database has broken.
/// </summary>
internal static class PostgresProbe
{
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Returns the database's own error, or null if it accepts writes.</summary>
    public static async Task<string?> FindErrorAsync(string connectionString)
    {
        using var timeout = new CancellationTokenSource(ProbeTimeout);
        await using var connection = new NpgsqlConnection();
        try
        {
            connection.ConnectionString = connectionString;
            await connection.OpenAsync(timeout.Token).ConfigureAwait(false);
            await using var command = new NpgsqlCommand("SHOW transaction_read_only", connection);
            var isReadOnly = await command.ExecuteScalarAsync(timeout.Token).ConfigureAwait(false) is "on";
            return isReadOnly ? "it is read-only" : null;
        }
        catch (Exception e) when (e is ArgumentException or FormatException)
        {
            // The driver's message can quote a part of the password.
            return "the connection string is invalid";
        }
        catch (Exception e)
        {
            NpgsqlConnection.ClearPool(connection);
            return timeout.IsCancellationRequested
                ? $"no answer within {ProbeTimeout.TotalSeconds} s"
                : e.GetBaseException().Message;
        }
    }
}
