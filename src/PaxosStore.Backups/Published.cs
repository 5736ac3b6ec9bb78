namespace PaxosStore.Backups;

/// <summary>An immutable value that changes rarely, and that any thread may read, replace, or wait for.</summary>
internal sealed class Published<T>(T initial)
    where T : class
{
    private readonly Lock _gate = new();
    private volatile Version _current = new(initial);

    public T Value => _current.Value;

    /// <param name="change">Returns the next value. It runs under a lock.</param>
    public void Update(Func<T, T> change)
    {
        lock (_gate)
        {
            var old = _current;
            _current = new Version(change(old.Value));
            old.Replaced.SetResult();
        }
    }

    public async Task WaitAsync(Func<T, bool> condition, CancellationToken cancellation)
    {
        for (var seen = _current; !condition(seen.Value); seen = _current)
        {
            await seen.Replaced.Task.WaitAsync(cancellation).ConfigureAwait(false);
        }
    }

    private sealed record Version(T Value)
    {
        public TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
