using Microsoft.Extensions.Logging;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Lifecycle.Migrations;

/// <summary>Proposes the steps of the <see cref="MigrationPlanner"/>, and tells the operator of each.</summary>
internal sealed partial class Migrator(IKvStore store, Func<Observation> observe, ILogger log)
{
    private readonly MigrationPlanner _planner = new(observe);
    private readonly LogThrottle _logThrottle = new(TimeProvider.System);

    /// <summary>
    /// Runs the steps that are due. A step that fails, for example in a full store, waits for the next call, so that it
    /// keeps no member from starting.
    /// </summary>
    /// <exception cref="KvException">The cluster has no quorum.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        // The second pass finds the work done, and records that.
        for (var pass = 0; pass < 2 && store.HasState && _planner.GetSteps(store.View).Count > 0; pass++)
        {
            // This member may lag behind a client's first write to an API, or behind an administrator's change.
            var view = await store.ReadAsync(ReadConsistency.Linearizable, cancellation);
            foreach (var step in _planner.GetSteps(view))
            {
                await TryRunAsync(step, cancellation);
            }
        }
    }

    private async Task TryRunAsync(MigrationStep step, CancellationToken cancellation)
    {
        try
        {
            await store.ExecuteAsync(step.Command with { Caller = Caller.Member }, cancellation);
            if (step.Purpose is not null)
            {
                LogDone(log, step.Purpose);
            }
        }
        catch (KvException e) when (step.Purpose is not null)
        {
            if (_logThrottle.ShouldLog(step.Purpose))
            {
                LogFailed(log, e.Code, step.Purpose);
            }
        }
    }

    [LoggerMessage(9070, LogLevel.Warning, "migrated the data of an earlier version ({Purpose})")]
    private static partial void LogDone(ILogger log, string purpose);

    [LoggerMessage(
        9071,
        LogLevel.Warning,
        "a migration of the data has failed with {Code}, and the leader retries it ({Purpose}). "
            + "If this recurs, 'paxosctl doctor' looks for the cause"
    )]
    private static partial void LogFailed(ILogger log, KvErrorCode code, string purpose);
}
