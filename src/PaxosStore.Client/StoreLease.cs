namespace PaxosStore.Client;

/// <summary>A lease that renews itself until it is disposed or lost. A lost lease stays lost.</summary>
public sealed class StoreLease : IAsyncDisposable
{
    // Fractions of the time to live, counted from the moment when the last confirmed renewal was sent.
    private const double RenewAfter = 0.25;
    private const double GiveUpAfter = 0.85;

    private static readonly TimeSpan MaxTimeToLive = TimeSpan.FromDays(30);
    private static readonly TimeSpan DisposeTimeout = TimeSpan.FromSeconds(5);

    private readonly IPaxosStoreClient _store;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _lost;
    private readonly Task _renewing;
    private readonly object _gate = new();
    private long _renewedAt;
    private volatile bool _isReleased;

    private StoreLease(IPaxosStoreClient store, LeaseGrant grant, long requestedAt, TimeProvider time)
    {
        _store = store;
        _time = time;
        _renewedAt = requestedAt;
        _lost = new CancellationTokenSource(Timeout.InfiniteTimeSpan, time);
        Id = grant.Id;
        TimeToLive = grant.TimeToLive;
        _renewing = RenewAsync(requestedAt);
    }

    /// <summary>The ID to attach keys to.</summary>
    public long Id { get; }

    /// <summary>The granted time to live.</summary>
    public TimeSpan TimeToLive { get; }

    /// <summary>
    /// Canceled before the store can expire the lease, when a renewal finds it revoked, and on disposal.
    /// </summary>
    public CancellationToken Lost => _lost.Token;

    /// <summary>
    /// Whether the lease is still held. This reads the clock, so it is right after a pause of the process even before
    /// <see cref="Lost"/> is canceled.
    /// </summary>
    public bool IsHeld
    {
        get
        {
            lock (_gate)
            {
                return !_lost.IsCancellationRequested && TimeUntil(GiveUpAfter) > TimeSpan.Zero;
            }
        }
    }

    /// <summary>The error that ended the lease early, such as a withdrawn permission; otherwise null.</summary>
    public Exception? Failure { get; private set; }

    /// <summary>Cancels <see cref="Lost"/>, then ends the lease and deletes its keys.</summary>
    /// <exception cref="PaxosStoreException">The store did not confirm it. The lease expires by itself.</exception>
    public async Task RevokeAsync(CancellationToken cancellationToken = default)
    {
        await _lost.CancelAsync().ConfigureAwait(false);
        await _renewing.ConfigureAwait(false);
        await _store.RevokeLeaseAsync(Id, cancellationToken).ConfigureAwait(false);
        _isReleased = true;
    }

    /// <summary>
    /// Revokes the lease. If the store does not confirm that within five seconds, leaves it to expire.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (_isReleased)
        {
            return;
        }

        _isReleased = true;
        using var timeout = new CancellationTokenSource(DisposeTimeout);
        try
        {
            await RevokeAsync(timeout.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is PaxosStoreException or OperationCanceledException or ObjectDisposedException)
        {
            // Renewals have stopped, so the store ends the lease after its time to live.
            Failure ??= e;
        }
    }

    /// <summary>
    /// Cancels <see cref="Lost"/> and stops renewing. The lease and its keys remain until it expires.
    /// </summary>
    public void Abandon()
    {
        _isReleased = true;
        _lost.Cancel();
    }

    internal static async Task<StoreLease> CreateAsync(
        IPaxosStoreClient store,
        LeaseOptions options,
        CancellationToken cancellationToken
    )
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.TimeToLive, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.TimeToLive, MaxTimeToLive);
        var time = options.TimeProvider;
        for (var isFirst = true; ; isFirst = false)
        {
            var requestedAt = time.GetTimestamp();
            var grant = await store.GrantLeaseAsync(options.TimeToLive, cancellationToken).ConfigureAwait(false);

            // A grant that waited for an election has used up much of its time, so it is left to expire.
            if (!isFirst || time.GetElapsedTime(requestedAt) < grant.TimeToLive / 2)
            {
                return new StoreLease(store, grant, requestedAt, time);
            }
        }
    }

    /// <summary>
    /// Runs work that the lease depends on. The lease is lost when the work ends, for whatever reason.
    /// </summary>
    internal async Task HoldWhileAsync(Func<Task> work)
    {
        try
        {
            await work().ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (Lost.IsCancellationRequested)
        {
            return;
        }
        catch (Exception e)
        {
            Failure ??= e;
        }

        // Not awaited: a callback of the token may dispose the lease, which waits for this task.
        _ = _lost.CancelAsync();
    }

    private Task RenewAsync(long sentAt) =>
        HoldWhileAsync(async () =>
        {
            var exists = true;
            while (exists && TryExtend(sentAt))
            {
                await Task.Delay(TimeUntil(RenewAfter), _time, Lost).ConfigureAwait(false);
                exists = await Outages.RetryAsync(SendAsync, Lost).ConfigureAwait(false);
            }

            Task<bool> SendAsync()
            {
                sentAt = _time.GetTimestamp();
                return IsHeld ? _store.RenewLeaseAsync(Id, Lost) : Task.FromResult(false);
            }
        });

    private bool TryExtend(long sentAt)
    {
        lock (_gate)
        {
            if (!IsHeld)
            {
                return false;
            }

            _renewedAt = sentAt;
        }

        _lost.CancelAfter(TimeUntil(GiveUpAfter));
        return true;
    }

    private TimeSpan TimeUntil(double fraction)
    {
        var remaining = (TimeToLive * fraction) - _time.GetElapsedTime(_renewedAt);
        return remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero;
    }
}
