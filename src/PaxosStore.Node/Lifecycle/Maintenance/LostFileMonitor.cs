using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Snapshots;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Lifecycle.Maintenance;

/// <summary>
/// Notices that a file which the next start needs is gone, or that the journal's database has lost commits, and writes
/// the data again.
/// </summary>
/// <remarks>
/// A running member works from its memory and its open descriptors, so nothing else would notice:
/// <list type="number">
/// <item>A cleanup job deletes the same files on every host.</item>
/// <item>All members go on, and acknowledge writes into files that have no name.</item>
/// <item>After the next restart, no member has the data.</item>
/// </list>
/// The same happens if somebody replaces the whole directory by a copy. The member then stops, because it can't tell
/// what is in the new files.
/// </remarks>
internal sealed partial class LostFileMonitor(
    MemberContext context,
    IKvStore store,
    DataDirectory directory,
    SnapshotFiles snapshots,
    FactWriter<LostFiles?> findings,
    ILogger log,
    Action<string> fail
)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(30);

    // The loss stays in the status after the repair, so that an alert fires. The cleanup job will run again.
    private static readonly TimeSpan ReportTime = TimeSpan.FromMinutes(30);

    private readonly LogThrottle _logThrottle = new(context.Clock.Time);
    private TimeSpan _missedAt;
    private TimeSpan _retryAt;
    private long _seenLostWrite;

    /// <summary>Runs until the member stops, and then throws <see cref="OperationCanceledException"/>.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        using var timer = context.CreatePeriodicTimer(Interval);
        while (await timer.WaitForNextTickAsync(stopping).ConfigureAwait(false))
        {
            try
            {
                await CheckAsync(stopping).ConfigureAwait(false);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or KvException)
            {
                if (!stopping.IsCancellationRequested && _logThrottle.ShouldLog(e.Message))
                {
                    LogFailed(log, e.Message);
                }
            }
        }
    }

    /// <summary>Runs work on its own thread. A stop does not wait for it, because the disk may hang.</summary>
    private static Task<T> UseDiskAsync<T>(Func<T> work, CancellationToken stopping) =>
        OwnThread.RunAsync(work, stopping).WaitAsync(stopping);

    private async Task CheckAsync(CancellationToken stopping)
    {
        var missing = await UseDiskAsync(() => directory.IsReplaced() ? null : FindMissing(), stopping)
            .ConfigureAwait(false);
        if (missing is null)
        {
            await StopAsync(stopping).ConfigureAwait(false);
            return;
        }

        var database = context.Facts.Database;
        if (database.LostThrough > _seenLostWrite)
        {
            // The journal's writer has logged the loss. Report it even if a regular snapshot has closed the gap.
            _seenLostWrite = database.LostThrough;
            _missedAt = context.Elapsed;
            _retryAt = TimeSpan.Zero;
            findings.Publish(new LostFiles(Example: null, IsRepaired: false));
        }

        if (missing is [] && !database.HasGap)
        {
            OnComplete();
            return;
        }

        _missedAt = context.Elapsed;
        if (missing is [var first, ..] && findings.Value is not { IsRepaired: false, Example: not null })
        {
            LogLost(log, directory.PathOf(first), missing.Count - 1);
            findings.Publish(new LostFiles(first, IsRepaired: false));
        }

        if (context.Elapsed >= _retryAt && await UseDiskAsync(directory.TryMend, stopping).ConfigureAwait(false))
        {
            await RewriteAsync(stopping).ConfigureAwait(false);
        }
    }

    /// <summary>The new directory lacks the latest votes, so the next start must not vote from it.</summary>
    private async Task StopAsync(CancellationToken stopping)
    {
        try
        {
            await OwnThread.RunAsync(directory.Markers.MarkAsLost, stopping).WaitAsync(stopping).ConfigureAwait(false);
        }
        finally
        {
            fail(
                $"{directory.Path} was replaced, or covered by a mount, while the member ran. Only the former "
                    + "directory has all writes: put it back, or start the member to let it replace itself. Without "
                    + "a majority, see 'Lost majority' in docs/operate/recovery.md"
            );
        }
    }

    private void OnComplete()
    {
        _retryAt = TimeSpan.Zero;
        if (findings.Value is { IsRepaired: false } lost)
        {
            LogRepaired(log, lost.Example is null ? "journal" : "data directory");
            findings.Publish(lost with { IsRepaired = true });
        }
        else if (context.Elapsed - _missedAt >= ReportTime)
        {
            findings.Publish(null);
        }
    }

    /// <summary>A thorough snapshot copies the values of lost files, and replaces the journal's old files.</summary>
    private async Task RewriteAsync(CancellationToken stopping)
    {
        _retryAt = context.Elapsed + RetryDelay;
        context.Routes.Forward(new RenewJournal(), Role.Acceptor);
        try
        {
            // The journal deletes a file only when a snapshot covers a later slot than all its votes.
            var empty = new SequenceCommand([]) { Caller = Caller.Member };
            await store.ExecuteAsync(empty, stopping).ConfigureAwait(false);
        }
        finally
        {
            context.Routes.Forward(new DefragmentRequested(), Role.Learner);
        }
    }

    private List<string> FindMissing()
    {
        var missing = directory.FindMissingFiles();

        // A listing can miss both the old and the new snapshot while one replaces the other, so look twice.
        if (directory.Space.Usage.SnapshotBytes > 0 && LacksSnapshot() && LacksSnapshot())
        {
            missing.Add("snapshots/*.state");
        }

        return missing;

        bool LacksSnapshot() => snapshots.PathsExcept([]).Count == 0;
    }

    [LoggerMessage(
        232,
        LogLevel.Error,
        "{Path} has been deleted or replaced, like {Count} other files that a start needs. The member writes its data "
            + "again: do not stop it until then, and exclude the data directory from cleanup jobs"
    )]
    private static partial void LogLost(ILogger log, string path, int count);

    [LoggerMessage(233, LogLevel.Information, "the {Part} is complete again")]
    private static partial void LogRepaired(ILogger log, string part);

    [LoggerMessage(234, LogLevel.Warning, "the data directory can't be checked or repaired now: {Reason}")]
    private static partial void LogFailed(ILogger log, string reason);
}
