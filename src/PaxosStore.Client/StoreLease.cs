namespace PaxosStore.Client;

/// <summary>A lease that renews itself until it is disposed or lost. A lost lease cannot be recovered.</summary>
public sealed class StoreLease : IAsyncDisposable
{
    // Fractions of the time to live, counted from the moment when the last confirmed renewal was sent.
    private const double RenewAtFraction = 0.25;
    private const double GiveUpAtFraction = 0.85;

    private static readonly TimeSpan MaxTimeToLive = TimeSpan.FromDays(30);
    private static readonly TimeSpan DisposeTimeout = TimeSpan.FromSeconds(5);

    private readonly IPaxosStoreClient _store;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _lost;
    private readonly Task _renewalTask;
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
        _renewalTask = RenewAsync(requestedAt);
    }

    /// <summary>The ID to attach keys to.</summary>
    public long Id { get; }

    /// <summary>The granted time to live.</summary>
    public TimeSpan TimeToLive { get; }

    /// <summary>
    /// A token that is canceled when the lease is about to expire, is found to be revoked, or is disposed.
    /// </summary>
    public CancellationToken Lost => _lost.Token;

    /// <summary>
    /// Whether the lease is still held. This property checks the clock, so it is accurate after a process pause, even
    /// if <see cref="Lost"/> has not been canceled yet.
    /// </summary>
    public bool IsHeld
    {
        get
        {
            lock (_gate)
            {
                return !_lost.IsCancellationRequested && TimeUntil(GiveUpAtFraction) > TimeSpan.Zero;
            }
        }
    }

    /// <summary>The error that ended the lease early, such as a withdrawn permission; otherwise null.</summary>
    public Exception? Failure { get; private set; }

    /// <summary>Cancels <see cref="Lost"/>, then ends the lease and deletes its keys.</summary>
    /// <exception cref="PaxosStoreException">
    /// The store did not confirm the revocation. The lease will expire.
    /// </exception>
    public async Task RevokeAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            await _lost.CancelAsync().ConfigureAwait(false);
        }
        finally
        {
            // A callback that throws must not keep the lease alive.
            await _renewalTask.ConfigureAwait(false);
            await _store.RevokeLeaseAsync(Id, cancellationToken).ConfigureAwait(false);
            _isReleased = true;
        }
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

    /// <summary>Treats the lease as lost when a key is deleted. The task completes when the lease is lost.</summary>
    /// <param name="key">The key that represents ownership.</param>
    /// <param name="createRevision">The revision at which the holder created the key.</param>
    public Task MonitorKeyAsync(string key, long createRevision) =>
        HoldWhileAsync(async () =>
        {
            // etcd may evaluate a transaction without operations on a stale member. The read makes it linearizable.
            var check = Transaction
                .If(Condition.CreateRevision(key, createRevision))
                .Then(new RangeOperation(key) { CountOnly = true });
            var revision = createRevision;
            while (true)
            {
                await _store.WaitForChangeAsync(key, revision, Lost).ConfigureAwait(false);
                var result = await Outages
                    .RetryAsync(() => _store.CommitAsync(check, Lost), Lost)
                    .ConfigureAwait(false);
                if (!result.Succeeded)
                {
                    return;
                }

                revision = result.Revision;
            }
        });

    internal static async Task<StoreLease> CreateAsync(
        IPaxosStoreClient store,
        LeaseOptions options,
        CancellationToken cancellationToken
    )
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.TimeToLive, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.TimeToLive, MaxTimeToLive);
        var time = options.TimeProvider;
        for (var isFirstAttempt = true; ; isFirstAttempt = false)
        {
            var requestedAt = time.GetTimestamp();
            var grant = await store.GrantLeaseAsync(options.TimeToLive, cancellationToken).ConfigureAwait(false);

            // A slow grant, for example during an election, uses up much of the time to live. If the first grant took
            // half of that time, let the lease expire and request another.
            if (!isFirstAttempt || time.GetElapsedTime(requestedAt) < grant.TimeToLive / 2)
            {
                return new StoreLease(store, grant, requestedAt, time);
            }
        }
    }

    /// <summary>
    /// Runs work that the lease depends on. The lease is lost when the work ends, for whatever reason.
    /// </summary>
    private async Task HoldWhileAsync(Func<Task> work)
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
                await Task.Delay(TimeUntil(RenewAtFraction), _time, Lost).ConfigureAwait(false);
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

        _lost.CancelAfter(TimeUntil(GiveUpAtFraction));
        return true;
    }

    private TimeSpan TimeUntil(double fraction)
    {
        var remaining = (TimeToLive * fraction) - _time.GetElapsedTime(_renewedAt);
        return remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero;
    }
}
