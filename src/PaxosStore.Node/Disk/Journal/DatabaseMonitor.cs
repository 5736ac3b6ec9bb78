using Microsoft.Extensions.Logging;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Facts;

namespace PaxosStore.Node.Disk.Journal;

/// <summary>Logs and publishes what the writer of a journal finds out about its database.</summary>
internal sealed class DatabaseMonitor(
    DataDirectory directory,
    FactWriter<DatabaseStatus> facts,
    ILogger log,
    Action<string> fail
) : IJournalOwner
{
    public void OnChanged(DatabaseStatus status)
    {
        var before = facts.Value;
        if (status.Error is { MayPass: false } fatal)
        {
            fail($"the journal's database can't be used ({fatal.Reason}). Mend that, then start the member again");
        }
        else if (status.Error is { } error && error != before.Error)
        {
            log.DatabaseDown(error.Reason);
        }
        else if (status.Error is null && before.Error is not null)
        {
            log.DatabaseUp();
        }

        if (status.Risk is { } risk && risk != before.Risk)
        {
            log.DatabaseAtRisk(risk);
        }

        if (status.LostThrough > before.LostThrough)
        {
            log.CommitsLost(status.LostThrough);
        }

        facts.Publish(status);
    }

    public void OnTruncating(long through, long lastWrite) => directory.RecordTruncation(through, lastWrite);
}
