using System.Text.Json;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.AgentSupport;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>Renews the host's lease. The same request reports check results and fetches the checks to run.</summary>
internal sealed class SyncLoop(
    ServerClient client,
    LocalChecks checks,
    FileRegistrar files,
    AgentOptions options,
    TimeProvider time,
    ILogger<SyncLoop> logger
) : BackgroundService
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AttemptTimeout = TimeSpan.FromSeconds(4);

    private readonly LogThrottle _logThrottle = new(time);
    private string _version = "";
    private ulong? _incarnation;
    private bool _isInSync;

    /// <summary>Raised after each attempt, with the reason of its failure or null.</summary>
    public event Action<string?>? Attempted;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(Interval, time);
        try
        {
            do
            {
                await TrySyncAsync(stoppingToken);
            } while (await timer.WaitForNextTickAsync(stoppingToken));
        }
        finally
        {
            await checks.AssignAsync([]);
        }
    }

    private async Task TrySyncAsync(CancellationToken stopping)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        timeout.CancelAfter(AttemptTimeout);
        try
        {
            await SyncAsync(timeout.Token);
            await client.SendMissedUpdatesAsync(timeout.Token);
            Attempted?.Invoke(null);
        }
        catch (Exception e) when (ServerClient.IsFailure(e) || e is JsonException)
        {
            stopping.ThrowIfCancellationRequested();
            _isInSync = false;
            var reason = ServerClient.Explain(e) + (e is OperationCanceledException ? client.GetAdvice() : "");
            Attempted?.Invoke(reason);
            if (_logThrottle.ShouldLog(reason))
            {
                logger.SyncFailed(reason);
            }
        }
    }

    private async Task SyncAsync(CancellationToken cancellation)
    {
        // After a failed sync, send no version, so that the server returns all checks. The store may have been restored
        // meanwhile, and the same version could then stand for other checks.
        var request = new SyncRequest(_isInSync ? _version : "", [.. checks.GetUnreported()]);
        var body = JsonSerializer.SerializeToUtf8Bytes(request, AgentJson.Default.SyncRequest);
        var json = await client.PutAsync(AgentProtocol.SyncPath, body, token: null, cancellation);
        var reply = JsonSerializer.Deserialize(json, AgentJson.Default.SyncReply)!;
        _version = reply.Version;
        if (reply.Checks is not null)
        {
            await checks.AssignAsync(reply.Checks);
        }

        var wasRestored = reply.Incarnation != (_incarnation ?? reply.Incarnation);
        _incarnation = reply.Incarnation;
        if (!reply.HasManifest || wasRestored)
        {
            files.RequestRegistration();
        }

        if (!_isInSync)
        {
            _isInSync = true;
            logger.LeaseHeld(options.NodeName);
        }
    }
}
