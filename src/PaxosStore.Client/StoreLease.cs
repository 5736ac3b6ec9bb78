using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Client.Transport;

namespace PaxosStore.Client;

/// <summary>
/// A lease that renews itself. It ends once: either its holder releases it, or it is lost and cannot be recovered.
/// </summary>
/// <remarks>
/// <para>
/// It renews itself after a quarter of its time to live. It is lost when 85% of that time has passed since the last
/// confirmed renewal was sent.
/// </para>
/// <para>
/// A busy thread pool does not end it, because the client sends a late renewal from a thread and a connection of its
/// own. The client cannot do that if <see cref="PaxosStoreClientOptions.ConfigureHandler"/> sets a proxy or a
/// <c>ConnectCallback</c>, or if your own <see cref="IPaxosStoreClient"/> wraps it. In a busy pool,
/// <c>Lost.IsCancellationRequested</c> stays accurate, but the token's callbacks wait for the pool, and other requests
/// can fail with <c>no reply in time</c>.
/// </para>
/// </remarks>
[SuppressMessage("Usage", "CA2213", Justification = "The tokens stay in use after disposal, and own no timer.")]
public sealed class StoreLease : IAsyncDisposable
{
    // Fractions of the time to live, counted from the moment when the last confirmed renewal was sent. The store starts
    // counting later, when it applies the renewal. So the holder gives up before the store can expire the lease and
    // grant its lock to another client.
    private const double RenewAtFraction = 0.25;
    private const double OverdueAtFraction = 0.4;
    private const double GiveUpAtFraction = 0.85;

    private static readonly TimeSpan MaxTimeToLive = TimeSpan.FromDays(30);
    private static readonly TimeSpan DisposeTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly IPaxosStoreClient _store;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly LeaseRescue? _rescue;
    private readonly ITimer _expiry;
    private readonly CancellationTokenSource _lost = new();
    private readonly CancellationTokenSource _ended = new();
    private readonly object _gate = new();
    private long _renewedAt;
    private volatile PaxosStoreException? _lastError;
    private volatile bool _isReleased;

    private StoreLease(IPaxosStoreClient store, LeaseGrant grant, long requestedAt, TimeProvider time)
    {
        _store = store;
        _time = time;
        _logger = (store as PaxosStoreClient)?.Logger ?? NullLogger.Instance;
        _rescue = time == TimeProvider.System ? (store as PaxosStoreClient)?.Connection.Rescue : null;
        _renewedAt = requestedAt;
        _expiry = time.CreateTimer(_ => Expire(), state: null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Id = grant.Id;
        TimeToLive = grant.TimeToLive;
        Telemetry.HeldLeases.Add(1);
    }

    /// <summary>The ID to attach keys to.</summary>
    public long Id { get; }

    /// <summary>The granted time to live.</summary>
    public TimeSpan TimeToLive { get; }

    /// <summary>
    /// A token that is canceled when the lease is about to expire, or when someone else has revoked it. A release by
    /// the holder does not cancel it.
    /// </summary>
    public CancellationToken Lost => _lost.Token;

    /// <summary>A token that is canceled when the lease is lost or released.</summary>
    public CancellationToken Ended => _ended.Token;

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
                return !_ended.IsCancellationRequested && TimeUntil(GiveUpAtFraction) > TimeSpan.Zero;
            }
        }
    }

    /// <summary>
    /// The time for which the store still keeps the lease at least, unless somebody revokes it. After a loss, this is
    /// the time that remains to stop the work. It is zero after a long pause of the process.
    /// </summary>
    public TimeSpan TimeUntilExpiry
    {
        get
        {
            lock (_gate)
            {
                return TimeUntil(1);
            }
        }
    }

    /// <summary>Why the lease was lost, such as an outage or a withdrawn permission; null if it was not lost.</summary>
    public Exception? Failure { get; private set; }

    /// <summary>Whether the ordinary renewal should have been confirmed by now.</summary>
    internal bool IsRenewalOverdue => IsHeld && TimeUntil(OverdueAtFraction) == TimeSpan.Zero;

    /// <summary>The time until the holder gives up.</summary>
    internal TimeSpan TimeLeft => TimeUntil(GiveUpAtFraction);

    /// <summary>Cancels <see cref="Ended"/>, then ends the lease and deletes its keys.</summary>
    /// <exception cref="PaxosStoreException">
    /// The store did not confirm the revocation. The lease will expire.
    /// </exception>
    public async Task RevokeAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            await EndByHolder().ConfigureAwait(false);
        }
        finally
        {
            // Revoke even if one of the application's callbacks on Ended has thrown. Otherwise the lease and its lock
            // would stay until they expire.
            await _store.RevokeLeaseAsync(Id, cancellationToken).ConfigureAwait(false);
            _isReleased = true;
        }
    }

    /// <summary>
    /// Revokes the lease, and waits up to five seconds for the store. If the store does not answer, the lease expires.
    /// </summary>
    public ValueTask DisposeAsync() => new(ReleaseAsync(DisposeTimeout));

    /// <summary>Cancels <see cref="Ended"/> and stops renewing. The keys remain until the lease expires.</summary>
    public void Abandon()
    {
        _isReleased = true;
        _ = EndByHolder();
    }

    /// <summary>Treats the lease as lost when a key is deleted. The task completes when the lease ends.</summary>
    /// <param name="key">The key that represents ownership.</param>
    /// <param name="createRevision">The revision at which the holder created the key.</param>
    public Task MonitorKeyAsync(string key, long createRevision)
    {
        // etcd may evaluate a transaction without operations on a stale member. The read makes it linearizable.
        var check = Transaction
            .If(Condition.CreateRevision(key, createRevision))
            .Then(new RangeOperation(key) { CountOnly = true });
        var revision = createRevision;
        return HoldWhileAsync(async () =>
        {
            await _store.WaitForChangeAsync(key, revision, Ended).ConfigureAwait(false);
            var result = await _store.CommitAsync(check, Ended).ConfigureAwait(false);
            revision = result.Succeeded ? result.Revision : throw NotFound($"The key '{key}' was deleted.");
        });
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
        for (var isFirstAttempt = true; ; isFirstAttempt = false)
        {
            var (requestedAt, grant) = await BusyPool.RetryAsync(GrantAsync).ConfigureAwait(false);

            // A slow grant, for example during an election, uses up much of the time to live. If the first grant took
            // half of that time, let the lease expire and request another.
            if (!isFirstAttempt || time.GetElapsedTime(requestedAt) < grant.TimeToLive / 2)
            {
                var lease = new StoreLease(store, grant, requestedAt, time);
                lease._rescue?.Add(lease);
                lease.Extend(requestedAt);
                _ = lease.HoldWhileAsync(lease.RenewAsync);
                return lease;
            }
        }

        async Task<(long, LeaseGrant)> GrantAsync() =>
            (
                time.GetTimestamp(),
                await store.GrantLeaseAsync(options.TimeToLive, cancellationToken).ConfigureAwait(false)
            );
    }

    /// <summary>Takes the store's answer to a renewal that was sent at the given timestamp.</summary>
    internal void OnRenewal(long sentAt, bool exists)
    {
        if (exists)
        {
            Extend(sentAt);
        }
        else
        {
            _ = End(NotFound("The lease was revoked or has expired."));
        }
    }

    internal void ExpireIfDue()
    {
        if (TimeLeft == TimeSpan.Zero)
        {
            Expire();
        }
    }

    /// <summary>Revokes the lease. After the time limit, the revocation goes on in the background.</summary>
    internal async Task ReleaseAsync(TimeSpan limit)
    {
        if (_isReleased)
        {
            return;
        }

        _isReleased = true;
        using var timeout = new CancellationTokenSource(limit);
        var revocation = RevokeOrLogAsync();
        await revocation.WaitAsync(timeout.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static PaxosStoreException NotFound(string message) =>
        new(StoreError.LeaseNotFound, Outcome.DidNotHappen, message);

    private async Task RevokeOrLogAsync()
    {
        try
        {
            await RevokeAsync().ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // Renewals have stopped, so the store ends the lease after its time to live.
            _logger.ReleaseFailed(Id, e.Message);
        }
    }

    /// <summary>Repeats a step that the lease depends on. The lease is lost when the step fails for good.</summary>
    private async Task HoldWhileAsync(Func<Task> step)
    {
        while (!Ended.IsCancellationRequested)
        {
            try
            {
                await step().ConfigureAwait(false);
            }
            catch (PaxosStoreException e) when (e.Error is StoreError.Unavailable or StoreError.Unauthenticated)
            {
                // Retry until the lease runs out: the store may come back, or the password provider may return a new
                // password.
                _lastError = e;
                await Task.Delay(RetryDelay, Ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (Exception e)
            {
                _ = End(loss: e);
            }
        }
    }

    private async Task RenewAsync()
    {
        await Task.Delay(TimeUntil(RenewAtFraction), _time, Ended).ConfigureAwait(false);
        var sentAt = _time.GetTimestamp();
        OnRenewal(sentAt, exists: !IsHeld || await _store.RenewLeaseAsync(Id, Ended).ConfigureAwait(false));
    }

    private void Extend(long sentAt)
    {
        lock (_gate)
        {
            if (IsHeld)
            {
                // The rescue may have confirmed a later renewal.
                _renewedAt = Math.Max(_renewedAt, sentAt);
                _lastError = null;
                _expiry.Change(TimeUntil(GiveUpAtFraction), Timeout.InfiniteTimeSpan);
                return;
            }
        }

        Expire();
    }

    private void Expire() => _ = End(NotRenewed());

    // After a process pause, the holder may release a lease that has run out before the expiry timer fires. Report that
    // as a loss, because another client may have held the lock while the holder was still working.
    private Task EndByHolder() => End(IsHeld ? null : NotRenewed());

    private PaxosStoreException NotRenewed()
    {
        var cause = _lastError;
        return new PaxosStoreException(
            cause?.Error ?? StoreError.Unavailable,
            Outcome.DidNotHappen,
            $"The lease was not renewed in time: {cause?.Reason ?? "no reply, or this process was paused"}.",
            cause
        );
    }

    /// <summary>Ends the lease unless it has ended. The task completes when the callbacks of Ended have run.</summary>
    private Task End(Exception? loss)
    {
        // CancelAsync runs the tokens' callbacks on the thread pool, outside this lock, so a callback may safely
        // dispose the lease.
        Task callbacks;
        lock (_gate)
        {
            if (_ended.IsCancellationRequested)
            {
                return Task.CompletedTask;
            }

            _expiry.Dispose();
            Failure = loss;
            if (loss is not null)
            {
                _ = _lost.CancelAsync();
            }

            callbacks = _ended.CancelAsync();
        }

        _rescue?.Remove(this);
        Telemetry.HeldLeases.Add(-1);
        if (loss is not null)
        {
            Telemetry.LostLeases.Add(1);
            _logger.LeaseLost(Id, loss.Message);
        }

        return callbacks;
    }

    private TimeSpan TimeUntil(double fraction)
    {
        var remaining = (TimeToLive * fraction) - _time.GetElapsedTime(_renewedAt);
        return remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero;
    }
}
