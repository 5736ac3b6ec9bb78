namespace PaxosStore.Node.Runtime;

/// <summary>An immutable value that any thread may read, replace, or wait for.</summary>
internal sealed class Published<T>(T initial, TimeProvider time)
    where T : class
{
    private readonly Lock _gate = new();
    private volatile T _value = initial;
    private TaskCompletionSource? _next;

    public T Value => _value;

    /// <param name="change">Returns the next value. It runs under a lock.</param>
    public void Update(Func<T, T> change)
    {
        lock (_gate)
        {
            _value = change(_value);
            _next?.SetResult();
            _next = null;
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

    /// <summary>Waits until the value meets a condition.</summary>
    public async Task WaitAsync(Func<T, bool> condition, CancellationToken cancellation)
    {
        while (true)
        {
            Task changed;
            lock (_gate)
            {
                if (condition(_value))
                {
                    return;
                }

                changed = (_next ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            }

            await changed.WaitAsync(cancellation).ConfigureAwait(false);
        }
    }
}
