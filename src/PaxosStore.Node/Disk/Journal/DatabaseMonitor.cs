using Microsoft.Extensions.Logging;
using PaxosStore.Node.Facts;

namespace PaxosStore.Node.Disk.Journal;

/// <summary>Checks that the journal's database server accepts writes.</summary>
internal static class DatabaseMonitor
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    /// <summary>Keeps <see cref="MemberFacts.IsDatabaseDown"/> current until the member stops.</summary>
    public static async Task RunAsync(
        IJournalDatabase sql,
        FactWriter<bool> isDown,
        ILogger log,
        CancellationToken stopping
    )
    {
        while (!stopping.IsCancellationRequested)
        {
            var error = await sql.FindErrorAsync().ConfigureAwait(false);
            if (error is not null && !isDown.Value)
            {
                log.DatabaseDown(error);
            }
            else if (error is null && isDown.Value)
            {
                log.DatabaseUp();
            }

            isDown.Publish(error is not null);
            await Task.Delay(Interval, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
