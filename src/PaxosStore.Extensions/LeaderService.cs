using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Client;

namespace PaxosStore.Extensions;

/// <summary>
/// A hosted service whose work runs on one instance of an application at a time. It campaigns again after it has lost
/// the leadership, and resigns when the host stops.
/// </summary>
/// <param name="store">The client.</param>
/// <param name="election">The name of the election.</param>
/// <param name="logger">Receives changes of leadership and outages.</param>
public abstract class LeaderService(IPaxosStoreClient store, string election, ILogger logger) : BackgroundService
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private volatile StoreLock? _leadership;

    /// <summary>Whether this instance leads now.</summary>
    public bool IsLeader => _leadership is { IsHeld: true };

    /// <summary>The value that observers of the election see. The default is the machine name and process ID.</summary>
    protected virtual string CandidateName => $"{Environment.MachineName}:{Environment.ProcessId}";

    /// <summary>The options for the candidate's lease.</summary>
    protected virtual LeaseOptions LeaseOptions => new();

    /// <summary>
    /// Runs the leader's work. If this method returns, the instance stays the leader. If it throws, the instance
    /// resigns. After an outage or a lost lease the instance campaigns again; the host handles other exceptions.
    /// </summary>
    /// <param name="leadership">The leadership, with its fencing token.</param>
    /// <param name="cancellationToken">Canceled when the leadership is lost or the host stops.</param>
    protected abstract Task LeadAsync(StoreLock leadership, CancellationToken cancellationToken);

    /// <inheritdoc/>
    protected sealed override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                await CampaignAndLeadAsync(stoppingToken).ConfigureAwait(false);
            }
            catch (PaxosStoreException e) when (e.Error is StoreError.Unavailable or StoreError.LeaseNotFound)
            {
                logger.CampaignInterrupted(election, e.Message);
                await Task.Delay(RetryDelay, stoppingToken).ConfigureAwait(false);
            }
        }
    }

    private async Task CampaignAndLeadAsync(CancellationToken stoppingToken)
    {
        var leadership = await store
            .CampaignAsync(election, CandidateName, LeaseOptions, stoppingToken)
            .ConfigureAwait(false);
        using var leading = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, leadership.Lost);
        try
        {
            _leadership = leadership;
            logger.Elected(election, leadership.FencingToken);
            await LeadAsync(leadership, leading.Token).ConfigureAwait(false);
            await Task.Delay(Timeout.InfiniteTimeSpan, leading.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested || !leadership.IsHeld)
        {
            logger.NoLongerLeader(election, leadership.Lease.Failure);
        }
        finally
        {
            await leadership.DisposeAsync().ConfigureAwait(false);
        }
    }
}
