using Medallion.Threading;
using PaxosStore.Client;

namespace PaxosStore.Extensions;

/// <summary>A held lock from a <see cref="PaxosStoreLockProvider"/>.</summary>
public sealed class PaxosStoreLockHandle : IDistributedSynchronizationHandle
{
    private readonly StoreLock _lock;
    private volatile bool _isDisposed;

    internal PaxosStoreLockHandle(StoreLock held) => _lock = held;

    /// <inheritdoc cref="StoreLock.FencingToken"/>
    public long FencingToken => _lock.FencingToken;

    /// <inheritdoc cref="StoreLock.Lost"/>
    /// <exception cref="ObjectDisposedException">The handle is disposed.</exception>
    public CancellationToken HandleLostToken =>
        _isDisposed ? throw new ObjectDisposedException(nameof(PaxosStoreLockHandle)) : _lock.Lost;

    /// <summary>Releases the lock.</summary>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    /// <summary>Releases the lock.</summary>
    public ValueTask DisposeAsync()
    {
        _isDisposed = true;
        return _lock.DisposeAsync();
    }
}
