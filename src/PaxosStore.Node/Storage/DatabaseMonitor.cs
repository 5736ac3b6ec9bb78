using Microsoft.Extensions.Logging;
using PaxosStore.Node.Actors;
using PaxosStore.Node.Journal;

namespace PaxosStore.Node.Storage;

/// <summary>Checks that the journal's database server accepts writes.</summary>
internal static class DatabaseMonitor
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    /// <summary>Keeps <see cref="MemberHealth.IsDatabaseDown"/> current until the member stops.</summary>
    public static async Task RunAsync(
        IJournalDatabase sql,
        MemberHealth health,
        ILogger log,
        CancellationToken stopping
    )
    {
        while (!stopping.IsCancellationRequested)
        {
            var error = await sql.FindErrorAsync().ConfigureAwait(false);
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
}
