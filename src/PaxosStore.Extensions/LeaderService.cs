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
    private static readonly TimeSpan MinRetryDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromSeconds(5);

    private TimeSpan _retryDelay = MinRetryDelay;
    private volatile StoreLock? _leadership;

    /// <summary>Whether this instance leads now.</summary>
    public bool IsLeader => _leadership is { IsHeld: true };

    /// <summary>The value that observers of the election see. The default is the machine name and process ID.</summary>
    protected virtual string CandidateName => $"{Environment.MachineName}:{Environment.ProcessId}";

    /// <summary>The options for the candidate's lease.</summary>
    protected virtual LeaseOptions LeaseOptions => new();

    /// <summary>
    /// Runs the leader's work. If this method returns, the instance stays the leader. If it throws, the instance
    /// resigns. After an error of the store, such as an outage or a full store, the instance campaigns again. The host
    /// handles invalid requests and other exceptions.
    /// </summary>
    /// <param name="leadership">The leadership, with its fencing token.</param>
    /// <param name="cancellationToken">Canceled when the leadership ends or the host stops.</param>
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
            catch (PaxosStoreException e) when (e.Error != StoreError.InvalidRequest)
            {
                logger.CampaignInterrupted(election, e.Message);
                await Task.Delay(_retryDelay, stoppingToken).ConfigureAwait(false);
                _retryDelay = _retryDelay * 2 < MaxRetryDelay ? _retryDelay * 2 : MaxRetryDelay;
            }
        }
    }

    private async Task CampaignAndLeadAsync(CancellationToken stoppingToken)
    {
        var leadership = await store
            .CampaignAsync(election, CandidateName, LeaseOptions, stoppingToken)
            .ConfigureAwait(false);
        using var leading = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, leadership.Ended);
        try
        {
            _leadership = leadership;
            _retryDelay = MinRetryDelay;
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
