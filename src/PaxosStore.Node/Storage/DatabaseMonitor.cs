using Microsoft.Extensions.Logging;
using Npgsql;
using PaxosStore.Node.Actors;

namespace PaxosStore.Node.Storage;

/// <summary>
/// Checks that the journal's PostgreSQL server accepts writes. The check shares the journal's connection pool, so it
/// also discards the connections that a restart of the database has broken.
/// </summary>
internal static class DatabaseMonitor
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Keeps <see cref="MemberHealth.IsDatabaseDown"/> current until the node stops.</summary>
    public static async Task RunAsync(SqlStorage sql, MemberHealth health, ILogger log, CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            var error = await FindErrorAsync(sql).ConfigureAwait(false);
            if (error is not null && !health.IsDatabaseDown)
            {
                log.DatabaseDown(error);
            }
            else if (error is null && health.IsDatabaseDown)
            {
                log.DatabaseUp();
            }

            health.IsDatabaseDown = error is not null;
            await Task.Delay(Interval, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Returns the database's own error, or null if it accepts writes.</summary>
    public static async Task<string?> FindErrorAsync(SqlStorage sql)
    {
        using var timeout = new CancellationTokenSource(ProbeTimeout);
        await using var connection = new NpgsqlConnection();
        try
        {
            connection.ConnectionString = sql.Connection;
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
