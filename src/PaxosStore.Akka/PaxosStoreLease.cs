namespace PaxosStore.AkkaNet;

/// <summary>
/// A key lease that is kept alive, made by <see cref="PaxosStoreClient.GrantLeaseAsync"/>. The store ends the lease
/// when no renewal has reached it for the TTL. The holder gives it up earlier: it counts from before it sent the last
/// successful renewal, and subtracts a tenth for clock drift. Disposing revokes the lease.
/// </summary>
public sealed class PaxosStoreLease : IAsyncDisposable
{
    private readonly PaxosStoreClient _client;
    private readonly TimeSpan _hold;
    private readonly CancellationTokenSource _lost;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _keeping;
    private long _renewedAt;
    private int _disposed;

    internal PaxosStoreLease(PaxosStoreClient client, LeaseGrantResult granted, long sentAt)
    {
        _client = client;
        Id = granted.Id;
        Ttl = TimeSpan.FromSeconds(granted.TtlSeconds);
        _renewedAt = sentAt;
        _hold = Ttl * 0.9;
        _lost = new CancellationTokenSource(Left(), client.Time);
        Lost = _lost.Token;
        _keeping = KeepAsync();
    }

    /// <summary>The id, for <see cref="PutOp.Lease"/>.</summary>
    public long Id { get; }

    /// <summary>The granted time to live.</summary>
    public TimeSpan Ttl { get; }

    /// <summary>
    /// Fires when the lease is gone or may be gone. It runs on a timer, so check <see cref="IsHeld"/> before any action
    /// that needs the lease.
    /// </summary>
    public CancellationToken Lost { get; }

    /// <summary>Whether the lease is certainly held at this moment, judged by the local clock alone.</summary>
    public bool IsHeld => !Lost.IsCancellationRequested && Left() > TimeSpan.Zero;

    /// <summary>
    /// Stops renewing and revokes the lease, which deletes its keys. When no member can be reached, the lease ends by
    /// its TTL.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
        {
            return;
        }

        await _stopping.CancelAsync().ConfigureAwait(false);
        await _keeping.ConfigureAwait(false);
        try
        {
            var revoke = new LeaseRevokeCommand(Id);
            if (!_lost.IsCancellationRequested)
            {
                await _client.ExecuteRepeatableAsync(revoke, Ttl, CancellationToken.None).ConfigureAwait(false);
            }
        }
        catch (KvException)
        {
            // The lease is gone already, or no member can be reached and it ends by its TTL.
        }

        await _lost.CancelAsync().ConfigureAwait(false);
        _lost.Dispose();
        _stopping.Dispose();
    }

    private TimeSpan Left()
    {
        var left = _hold - _client.Time.GetElapsedTime(Volatile.Read(ref _renewedAt));
        return left > TimeSpan.Zero ? left : TimeSpan.Zero;
    }

    private async Task KeepAsync()
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token, _lost.Token);
        try
        {
            while (true)
            {
                var pause = Ttl / 4;
                var left = Left() / 2;
                await Task.Delay(pause < left ? pause : left, _client.Time, end.Token).ConfigureAwait(false);
                if (!await RenewAsync(end.Token).ConfigureAwait(false))
                {
                    await _lost.CancelAsync().ConfigureAwait(false);
                    return;
                }
            }
        }
        catch (OperationCanceledException)
        {
            // Disposed, or lost.
        }
    }

    /// <summary>
    /// Renews any lease. Returns false when the store says that the lease is gone. An attempt waits at most a quarter
    /// of the TTL for a member.
    /// </summary>
    internal static async Task<bool> RenewAsync(
        PaxosStoreClient client,
        long id,
        TimeSpan ttl,
        CancellationToken cancellationToken
    )
    {
        var result = await client
            .ExecuteRepeatableAsync(new LeaseKeepAliveCommand([id]), ttl / 4, cancellationToken)
            .ConfigureAwait(false);
        return ((LeaseKeepAliveResult)result).TtlSeconds[0] > 0;
    }

    /// <summary>Renews this lease. Returns false when the store says that it is gone.</summary>
    private async Task<bool> RenewAsync(CancellationToken cancellationToken)
    {
        var before = _client.Time.GetTimestamp();
        try
        {
            if (!await RenewAsync(_client, Id, Ttl, cancellationToken).ConfigureAwait(false))
            {
                return false;
            }

            Volatile.Write(ref _renewedAt, before);
            _lost.CancelAfter(Left());
            return true;
        }
        catch (KvException)
        {
            // No member could serve it. The next attempt may succeed before the time is up.
            return true;
        }
    }
}
