namespace PaxosStore.Node.Facts;

/// <summary>Lets any thread wait until the facts of a member meet a condition.</summary>
internal sealed class FactChanges(TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly List<Waiter> _waiters = [];

    /// <summary>Tests the conditions on the writer's thread, so that a frequent change wakes nobody in vain.</summary>
    public void Notify()
    {
        lock (_gate)
        {
            foreach (var waiter in _waiters)
            {
                if (waiter.Condition())
                {
                    waiter.Met.TrySetResult();
                }
            }
        }
    }

    /// <summary>Waits until a condition holds. Returns false after the timeout.</summary>
    public async Task<bool> WaitAsync(Func<bool> condition, TimeSpan timeout, CancellationToken cancellation)
    {
        using var expiry = new CancellationTokenSource(timeout > TimeSpan.Zero ? timeout : TimeSpan.Zero, time);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(expiry.Token, cancellation);
        try
        {
            await WaitAsync(condition, end.Token).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <summary>Waits until a condition holds, which runs under a lock and must not throw.</summary>
    public async Task WaitAsync(Func<bool> condition, CancellationToken cancellation)
    {
        Waiter waiter;
        lock (_gate)
        {
            if (condition())
            {
                return;
            }

            waiter = new Waiter(condition, new(TaskCreationOptions.RunContinuationsAsynchronously));
            _waiters.Add(waiter);
        }

        try
        {
            await waiter.Met.Task.WaitAsync(cancellation).ConfigureAwait(false);
        }
        finally
        {
            lock (_gate)
            {
                _waiters.Remove(waiter);
            }
        }
    }

    private sealed record Waiter(Func<bool> Condition, TaskCompletionSource Met);
}
