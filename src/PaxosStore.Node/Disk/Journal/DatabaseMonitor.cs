using Microsoft.Extensions.Logging;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Disk.Journal;

/// <summary>Checks that the journal's database server accepts writes.</summary>
internal static class DatabaseMonitor
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    /// <summary>Keeps <see cref="MemberFacts.IsDatabaseDown"/> current until the member stops.</summary>
    public static async Task RunAsync(
        IJournalDatabase sql,
        Published<MemberFacts> facts,
        ILogger log,
        CancellationToken stopping
    )
    {
        while (!stopping.IsCancellationRequested)
        {
            var error = await sql.FindErrorAsync().ConfigureAwait(false);
            if (error is not null && !facts.Value.IsDatabaseDown)
            {
                log.DatabaseDown(error);
            }
            else if (error is null && facts.Value.IsDatabaseDown)
            {
                log.DatabaseUp();
            }

            facts.Update(known => known with { IsDatabaseDown = error is not null });
            await Task.Delay(Interval, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
