namespace PaxosStore.Node.Runtime;

/// <summary>An immutable value that any thread may read, replace, or wait for.</summary>
internal sealed class Published<T>(T initial, TimeProvider time)
    where T : class
{
    private readonly Lock _gate = new();
    private readonly List<Waiter> _waiters = [];
    private volatile T _value = initial;

    public T Value => _value;

    /// <param name="change">Returns the next value. It runs under a lock.</param>
    public void Update(Func<T, T> change) => Update(change, static (value, change) => change(value));

    /// <summary>Updates the value without a closure, for changes that come with every message.</summary>
    public void Update<TArgument>(TArgument argument, Func<T, TArgument, T> change)
    {
        lock (_gate)
        {
            _value = change(_value, argument);

            // The conditions run here, so that a frequent update wakes no thread in vain.
            foreach (var waiter in _waiters)
            {
                if (waiter.Condition(_value))
                {
                    waiter.Met.TrySetResult();
                }
            }
        }
    }

    /// <summary>Waits until the value meets a condition. Returns false after the timeout.</summary>
    public async Task<bool> WaitAsync(Func<T, bool> condition, TimeSpan timeout, CancellationToken cancellation)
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

    /// <summary>Waits until the value meets a condition, which runs under a lock and must not throw.</summary>
    public async Task WaitAsync(Func<T, bool> condition, CancellationToken cancellation)
    {
        Waiter waiter;
        lock (_gate)
        {
            if (condition(_value))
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

    private sealed record Waiter(Func<T, bool> Condition, TaskCompletionSource Met);
}
