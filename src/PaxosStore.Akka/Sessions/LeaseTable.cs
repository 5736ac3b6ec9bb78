using System.Collections.Concurrent;
using Akka.Coordination;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>
/// The leases of one session. One watch keeps this table and the store equal: an attempt whose key is gone is lost, and
/// a key of the session without an attempt is deleted. Such a key comes from a delayed request or a restore. It would
/// never expire, because the node goes on renewing its session.
/// </summary>
internal sealed class LeaseTable(SessionContext context, StoreLease session)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    // The attempts that have or may get their key, by their value.
    private readonly ConcurrentDictionary<string, LeaseAttempt> _attempts = new();
    private readonly TaskCompletionSource _watching = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _isStarted;

    /// <summary>The number of leases that the session holds.</summary>
    public int Count => _attempts.Values.Count(attempt => attempt.IsHeld);

    /// <summary>
    /// Creates a lease's key, and returns its owner. The claim is null if that is another holder, even one with the
    /// same name.
    /// </summary>
    public async Task<(LeaseClaim? Claim, string Owner)> TryClaimAsync(
        LeaseSettings settings,
        string? scope,
        CancellationToken cancellationToken
    )
    {
        if (Interlocked.Exchange(ref _isStarted, 1) == 0)
        {
            _ = MonitorAsync();
        }

        await _watching.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        var attempt = new LeaseAttempt(
            this,
            session,
            new LeaseKey(context.Keys.LeasePrefix + settings.LeaseName, scope),
            settings
        );
        _attempts[attempt.Value] = attempt;
        try
        {
            var holder = await CreateKeyAsync(attempt, cancellationToken).ConfigureAwait(false);
            if (holder.Value != attempt.Value)
            {
                _attempts.TryRemove(attempt.Value, out _);
                return (null, LeaseKey.OwnerOf(holder));
            }

            attempt.Grant(holder.Key);
            return (new LeaseClaim(attempt, holder.CreateRevision), settings.OwnerName);
        }
        catch (PaxosStoreException e) when (e.Error == StoreError.LeaseNotFound)
        {
            // Somebody has revoked the session, and its next renewal may be seconds away.
            _attempts.TryRemove(attempt.Value, out _);
            session.Abandon();
            throw;
        }
        catch
        {
            // The request may have been applied.
            _ = attempt.WithdrawAsync();
            throw;
        }
    }

    /// <summary>Deletes an attempt's key. It ends when the key is gone, or will go with the session.</summary>
    public Task WithdrawAsync(LeaseAttempt attempt)
    {
        // After a pause, the session may have run out before its timer says so. Another node may have had the lease.
        if (!session.IsHeld)
        {
            Lose(attempt, session.Failure);
        }

        if (!_attempts.TryRemove(attempt.Value, out _))
        {
            return Task.CompletedTask;
        }

        attempt.End();
        return Task.WhenAll(attempt.Keys.Select(key => DeleteAsync(key, attempt.Value)));
    }

    /// <summary>Tells all holders that their leases are lost.</summary>
    public void LoseAll(Exception? failure)
    {
        foreach (var attempt in _attempts.Values)
        {
            Lose(attempt, failure);
        }
    }

    private static bool IsTransient(PaxosStoreException error) =>
        error.Error is StoreError.Unavailable or StoreError.Unauthenticated;

    private void Lose(LeaseAttempt attempt, Exception? failure)
    {
        if (_attempts.TryRemove(attempt.Value, out _))
        {
            attempt.Lose(failure);
            context.Status.CountLostLease();
        }
    }

    /// <summary>Returns the entry that holds the lease: the attempt's own, or the one that keeps it out.</summary>
    private async Task<Entry> CreateKeyAsync(LeaseAttempt attempt, CancellationToken cancellationToken)
    {
        Entry? namesake = null;
        while (true)
        {
            var create = attempt.Create(namesake);
            var result = await context.Client.CommitAsync(create, cancellationToken).ConfigureAwait(false);
            var entries = result.Results.OfType<RangeResult>().SelectMany(range => range.Entries).ToArray();
            if (attempt.FindHolder(entries) is not { } holder)
            {
                namesake = entries.SingleOrDefault();
            }
            else if (holder.Value != attempt.Value && IsOrphan(holder))
            {
                await context
                    .Client.CommitAsync(Delete(holder.Key, holder.Value), cancellationToken)
                    .ConfigureAwait(false);
            }
            else
            {
                return holder;
            }
        }
    }

    private static Transaction Delete(Bytes key, Bytes value) =>
        Transaction.If(Condition.Value(key, value)).Then(Operation.Delete(key));

    private bool IsOrphan(Entry entry) => entry.LeaseId == session.Id && !_attempts.ContainsKey(entry.Value.ToString());

    private Task<Exception?> DeleteAsync(Bytes key, Bytes value) =>
        RetryAsync(() => context.Client.CommitAsync(Delete(key, value), session.Ended));

    private async Task MonitorAsync()
    {
        var failure = await RetryAsync(WatchAsync).ConfigureAwait(false);
        _watching.TrySetException(
            failure ?? new PaxosStoreException(StoreError.LeaseNotFound, Outcome.DidNotHappen, "The session has ended.")
        );
    }

    /// <summary>
    /// Repeats a request until it succeeds or the session ends. If it fails for good, the table can't follow the store
    /// any more. Then the session ends, so that its keys expire, and the result is the cause.
    /// </summary>
    private async Task<Exception?> RetryAsync(Func<Task> request)
    {
        while (!session.Ended.IsCancellationRequested)
        {
            try
            {
                await request().ConfigureAwait(false);
                break;
            }
            catch (PaxosStoreException e) when (IsTransient(e) || e.Error == StoreError.Compacted)
            {
                await Task.Delay(RetryDelay, session.Ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (Exception) when (session.Ended.IsCancellationRequested)
            {
                break;
            }
            catch (Exception e)
            {
                LoseAll(e);
                session.Abandon();
                return e;
            }
        }

        return null;
    }

    private async Task WatchAsync()
    {
        var range = KeyRange.Prefix(context.Keys.LeasePrefix);
        while (true)
        {
            var listed = await context.Client.RangeAsync(Operation.Get(range), session.Ended).ConfigureAwait(false);
            Compare(listed.Entries);
            _watching.TrySetResult();
            var request = new WatchRequest(range) { FromRevision = listed.Revision + 1, ReturnPrevious = true };
            await foreach (var batch in context.Client.WatchAsync(request, session.Ended).ConfigureAwait(false))
            {
                if (!batch.Events.All(TryApply))
                {
                    break;
                }
            }
        }
    }

    // An attempt whose request is still on its way is lost too, and its holder tries again.
    private void Compare(IReadOnlyList<Entry> entries)
    {
        var own = entries.Where(entry => entry.LeaseId == session.Id).ToArray();
        var values = own.Select(entry => entry.Value.ToString()).ToHashSet();
        foreach (var attempt in _attempts.Values.Where(attempt => !values.Contains(attempt.Value)))
        {
            Lose(attempt, failure: null);
        }

        foreach (var orphan in own.Where(IsOrphan))
        {
            _ = DeleteAsync(orphan.Key, orphan.Value);
        }
    }

    /// <summary>Returns false if compaction has removed the entry that the change has replaced.</summary>
    private bool TryApply(WatchEvent change)
    {
        if (change.Previous is { } previous && _attempts.TryGetValue(previous.Value.ToString(), out var attempt))
        {
            Lose(attempt, failure: null);
        }

        if (change.Kind == WatchEventKind.Put && IsOrphan(change.Entry))
        {
            _ = DeleteAsync(change.Entry.Key, change.Entry.Value);
        }

        return change.Previous is not null || change.Entry.Version == 1;
    }
}
