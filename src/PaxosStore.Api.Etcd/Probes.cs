using System.Text;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd;

/// <summary>
/// Serves the liveness (<c>/livez</c>) and readiness (<c>/readyz</c>) probes. Each runs a list of checks. A subpath
/// selects one check, and <c>?exclude=</c> skips one. The response lists the checks if one fails or if <c>?verbose</c>
/// is set.
/// </summary>
internal static class Probes
{
    internal const string NoState = "this member has not caught up with its cluster yet";

    private static readonly Check[] Live =
    [
        new("serializable_read", CheckSerializableReadAsync),
        new("apply", CheckApplyAsync),
    ];

    private static readonly Check[] Ready =
    [
        new("data_corruption", CheckDataCorruptionAsync),
        new("serializable_read", CheckSerializableReadAsync),
        new("linearizable_read", CheckLinearizableReadAsync),
        new("non_learner", CheckNonLearnerAsync),
        new("vote", CheckVoteAsync),
    ];

    internal static Task HandleLivezAsync(HttpContext http, IKvStore store, EtcdApiOptions options) =>
        RunChecksAsync(http, Live, store, options);

    internal static Task HandleReadyzAsync(HttpContext http, IKvStore store, EtcdApiOptions options) =>
        RunChecksAsync(http, Ready, store, options);

    /// <summary>Runs the checks of <c>/readyz</c>. Returns the name and the reason of each that fails.</summary>
    internal static async Task<IReadOnlyList<string>> FindUnreadyAsync(
        IKvStore store,
        EtcdApiOptions options,
        CancellationToken cancellation
    )
    {
        var failures = new List<string>();
        foreach (var check in Ready)
        {
            if (await check.RunAsync(store, options, cancellation) is { } reason)
            {
                failures.Add($"{check.Name} failed: {reason}");
            }
        }

        return failures;
    }

    /// <summary>Performs a read with the probe timeout.</summary>
    /// <returns>The etcd error message, or null if the read succeeded.</returns>
    internal static async Task<string?> ReadAsync(
        IKvStore store,
        ReadConsistency consistency,
        TimeSpan timeout,
        CancellationToken disconnected
    )
    {
        if (consistency == ReadConsistency.Linearizable && store.Outage.Describe() is { } outage)
        {
            return $"this member is {outage}";
        }

        using var limit = CancellationTokenSource.CreateLinkedTokenSource(disconnected);
        limit.CancelAfter(timeout);
        try
        {
            await store.ReadAsync(consistency, limit.Token);
            return null;
        }
        catch (KvException e)
        {
            return EtcdErrors.FromStore(e.Code).Status.Detail;
        }
        catch (OperationCanceledException) when (!disconnected.IsCancellationRequested)
        {
            return EtcdErrors.RequestTimedOut.Status.Detail;
        }
    }

    private static async Task RunChecksAsync(HttpContext http, Check[] all, IKvStore store, EtcdApiOptions options)
    {
        if (await EtcdHttp.RejectIfNotGetAsync(http))
        {
            return;
        }

        var checks = all;
        if (http.Request.RouteValues["check"] is string name)
        {
            checks = [.. all.Where(check => check.Name == name)];
            if (checks.Length == 0)
            {
                await PlainText.WriteAsync(http, StatusCodes.Status404NotFound, "404 page not found");
                return;
            }
        }

        var excluded = http.Request.Query["exclude"];
        var report = new StringBuilder();
        var failed = false;
        foreach (var check in checks.Where(check => !excluded.Contains(check.Name)))
        {
            var reason = await check.RunAsync(store, options, http.RequestAborted);
            failed |= reason is not null;
            report.Append(reason is null ? $"[+]{check.Name} ok\n" : $"[-]{check.Name} failed: {reason}\n");
        }

        var verbose = failed || http.Request.Query.ContainsKey("verbose");
        var status = failed ? StatusCodes.Status503ServiceUnavailable : StatusCodes.Status200OK;
        await PlainText.WriteAsync(http, status, (verbose ? report.ToString() : "") + (failed ? "" : "ok"));
    }

    /// <summary>Also passes while the member is catching up, because a restart would not help.</summary>
    private static Task<string?> CheckSerializableReadAsync(
        IKvStore store,
        EtcdApiOptions options,
        CancellationToken disconnected
    ) =>
        store.HasState
            ? ReadAsync(store, ReadConsistency.Serializable, options.HealthTimeout, disconnected)
            : Task.FromResult<string?>(null);

    private static Task<string?> CheckLinearizableReadAsync(
        IKvStore store,
        EtcdApiOptions options,
        CancellationToken disconnected
    ) => ReadAsync(store, ReadConsistency.Linearizable, options.HealthTimeout, disconnected);

    private static Task<string?> CheckDataCorruptionAsync(
        IKvStore store,
        EtcdApiOptions options,
        CancellationToken disconnected
    )
    {
        if (!store.HasState)
        {
            return Task.FromResult<string?>(NoState);
        }

        return Task.FromResult(store.View.HasAlarm(AlarmKind.Corrupt) ? "alarm activated: CORRUPT" : null);
    }

    private static Task<string?> CheckApplyAsync(
        IKvStore store,
        EtcdApiOptions options,
        CancellationToken disconnected
    ) => Task.FromResult(store.Status.StuckSlot is { } slot ? $"applying slot {slot} is stuck; see the log" : null);

    private static Task<string?> CheckNonLearnerAsync(
        IKvStore store,
        EtcdApiOptions options,
        CancellationToken disconnected
    ) => Task.FromResult(store.Status.AwaitsPromotion ? "local node is learner" : null);

    private static Task<string?> CheckVoteAsync(
        IKvStore store,
        EtcdApiOptions options,
        CancellationToken disconnected
    ) =>
        Task.FromResult(
            store.Status.LacksVote
                ? "this member's vote does not count yet: it waits to join the cluster, or for its promotion"
                : store.Status.DiskProblem
        );

    private sealed record Check(string Name, Func<IKvStore, EtcdApiOptions, CancellationToken, Task<string?>> RunAsync);
}
