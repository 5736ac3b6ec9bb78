using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using PaxosStore.Client;
using PaxosStore.Client.Transport;
using PaxosStore.Diagnostics;
using PaxosStore.Extensions;

namespace PaxosStore.Embedded;

/// <summary>The members, as an instance sees them that runs none itself.</summary>
/// <remarks>
/// If a voter's host comes back under another name and without its disk, it starts as a client, and works. Nothing else
/// would show that the cluster has lost a voter. So each client reports those that are missing.
/// </remarks>
internal sealed class RemoteMembers : IInstanceRole, IDisposable
{
    private static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan FirstReportAfter = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ReportInterval = TimeSpan.FromMinutes(1);

    [SuppressMessage("Usage", "CA2213", Justification = "A check may still use the token, which owns no timer.")]
    private readonly CancellationTokenSource _disposed = new();

    private readonly InstancePlan _plan;
    private readonly string[] _names;
    private readonly ILogger _logger;

    /// <exception cref="MemberStartupException">This instance can't be a client.</exception>
    public RemoteMembers(IOptions<EmbeddedOptions> options, ClientFactory clients, ILoggerFactory loggers)
    {
        _plan = new InstancePlan(options.Value);
        _plan.RequireNoMemberData();
        _names = [.. options.Value.Members.Keys];
        _logger = loggers.CreateLogger<EmbeddedMember>();
        Client = options.Value.CreateClient?.Invoke(loggers) ?? clients.Create(_plan.Complete);
        _logger.RunsAsClient(_plan.ClientReason);

        // Like a member, this does not wait for the host's start, because an earlier service may wait for the store.
        Ready = Task.Run(() => AwaitMajorityAsync(_disposed.Token));
    }

    public Task Ready { get; }

    public Task<string> Failed { get; } = new TaskCompletionSource<string>().Task;

    /// <summary>The application's client.</summary>
    internal PaxosStoreClient Client { get; }

    public void Dispose()
    {
        _disposed.Cancel();
        Client.Dispose();
    }

    public Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    ) => CheckAsync(cancellationToken);

    /// <summary>Logs each change of the health, for hosts whose checks nobody calls. Ends with the token.</summary>
    internal async Task ReportAsync(CancellationToken stopping)
    {
        string? reported = null;
        try
        {
            for (var delay = FirstReportAfter; ; delay = ReportInterval)
            {
                await Task.Delay(delay, stopping);
                var health = await CheckAsync(stopping);
                var problem = health.Status == HealthStatus.Healthy ? null : health.Description;
                if (problem is not null && problem != reported)
                {
                    _logger.MembersAreMissing(problem);
                }
                else if (problem != reported)
                {
                    _logger.MembersWork();
                }

                reported = problem;
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // A host that is disposed without a stop would log a cancelled service as failed.
        }
    }

    private async Task AwaitMajorityAsync(CancellationToken cancellation)
    {
        while ((await CheckAsync(cancellation)).Status == HealthStatus.Unhealthy)
        {
            await Task.Delay(RetryInterval, cancellation);
        }
    }

    private async Task<HealthCheckResult> CheckAsync(CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(CheckTimeout);
        try
        {
            await Client.Members.ListAsync(serializable: false, limit.Token);
            return await FindMissingAsync(limit.Token) is [_, ..] missing
                ? HealthCheckResult.Degraded(
                    $"The store lacks the vote of {string.Join(", ", missing)}. Start each on the host of that name, "
                        + $"or with that Name, before you stop another member. {_plan.ClientReason}"
                )
                : HealthCheckResult.Healthy("All members work.");
        }
        catch (PaxosStoreException e)
        {
            return HealthCheckResult.Unhealthy($"The members can't be used: {e.Reason}. {_plan.ClientReason}");
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return HealthCheckResult.Unhealthy(
                "No majority of the members answers. Start them; the first start needs all. If they run, the log "
                    + $"of PaxosStore.Client says why they can't be reached. {_plan.ClientReason}"
            );
        }
    }

    /// <summary>Returns the configured members and the voters that do not work. A replica needs no vote.</summary>
    private async Task<string[]> FindMissingAsync(CancellationToken cancellation)
    {
        var report = await Client.Connection.RunAsync(
            "Health",
            CallKind.Read,
            static (member, options) => member.Report.HealthAsync(new(), options).ResponseAsync,
            cancellation
        );
        var seen = Observation.TryDecode(report.Observation.Span)
            ?? throw new PaxosStoreException(StoreError.Unavailable, Outcome.DidNotHappen, "their status is malformed");
        var members = new Diagnosis([seen], ports: [], TimeProvider.System.GetUtcNow()).Members;
        var voters = members.Where(member => member.IsVoter).Select(member => member.Name);
        var working = members
            .Where(member => member.IsVoter ? member.MayVote : member.Info.IsReplica)
            .Select(member => member.Name);
        return [.. _names.Union(voters).Except(working)];
    }
}
