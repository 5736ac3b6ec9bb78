namespace PaxosStore.TestKit;

/// <summary>Holds its callers while it is closed. Only one thread at a time may open or close it.</summary>
internal sealed class Gate
{
    private volatile TaskCompletionSource? _opened;

    public void Set(bool isOpen)
    {
        if (isOpen)
        {
            _opened?.SetResult();
            _opened = null;
        }
        else
        {
            _opened ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }
    }

    public Task PassAsync(CancellationToken cancellationToken) =>
        _opened?.Task.WaitAsync(cancellationToken) ?? Task.CompletedTask;
}
