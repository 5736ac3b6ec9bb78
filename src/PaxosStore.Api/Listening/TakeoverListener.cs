using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Api;

/// <summary>A client port of etcd, which the member takes after etcd's data has moved here.</summary>
public sealed class TakeoverEndPoint(EndPoint port) : EndPoint
{
    internal EndPoint Port { get; } = port;

    /// <inheritdoc/>
    public override string? ToString() => Port.ToString();
}

/// <summary>The ports of etcd that this member should serve, but can't bind.</summary>
internal sealed class BlockedPorts
{
    private readonly ConcurrentDictionary<EndPoint, bool> _isBlocked = new();

    public IEnumerable<string> All => _isBlocked.Where(port => port.Value).Select(port => $"{port.Key}").Order();

    public void Set(EndPoint port, bool isBlocked) => _isBlocked[port] = isBlocked;
}

/// <summary>
/// Binds a port once the store has <see cref="MigrationPhase.Switched"/> and the port is free. A free port alone is no
/// reason: etcd may only be restarting, and its clients would find an empty or an outdated store. The port is
/// released when the store retires, so that etcd can return.
/// </summary>
internal sealed class TakeoverListener(
    TakeoverEndPoint endpoint,
    IConnectionListenerFactory ports,
    IKvStore store,
    BlockedPorts blocked,
    TimeProvider time,
    ILogger logger
) : IConnectionListener
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan ReleaseInterval = TimeSpan.FromMilliseconds(200);

    private readonly CancellationTokenSource _unbound = new();
    private readonly Lock _gate = new();
    private readonly ConcurrentQueue<IConnectionListener> _bound = new();
    private Task<IConnectionListener?>? _binding;

    /// <inheritdoc/>
    public EndPoint EndPoint => endpoint.Port;

    private bool IsDue => store.HasState && store.View.Cluster.Migration == MigrationPhase.Switched;

    private Task<IConnectionListener?> Binding
    {
        get
        {
            lock (_gate)
            {
                return _binding ??= BindWhenDueAsync();
            }
        }
    }

    /// <inheritdoc/>
    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
    {
        while (await Binding.WaitAsync(cancellationToken) is { } port)
        {
            if (await port.AcceptAsync(cancellationToken) is { } connection)
            {
                return connection;
            }

            lock (_gate)
            {
                _binding = null;
            }
        }

        return null;
    }

    /// <inheritdoc/>
    public async ValueTask UnbindAsync(CancellationToken cancellationToken = default)
    {
        await _unbound.CancelAsync();
        if (await Binding is { } port)
        {
            await port.UnbindAsync(cancellationToken);
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _unbound.CancelAsync();
        await Binding;
        while (_bound.TryDequeue(out var port))
        {
            await port.DisposeAsync();
        }

        _unbound.Dispose();
    }

    private async Task ReleaseWhenRetiredAsync(IConnectionListener port)
    {
        while (!_unbound.IsCancellationRequested)
        {
            if (!IsDue)
            {
                await port.UnbindAsync();
                logger.TakeoverEnded(EndPoint);
                return;
            }

            await Task.Delay(ReleaseInterval, time);
        }
    }

    private async Task<IConnectionListener?> BindWhenDueAsync()
    {
        if (_bound.IsEmpty)
        {
            logger.TakeoverWaits(EndPoint);
        }

        var hasWarned = false;
        while (!_unbound.IsCancellationRequested)
        {
            var isBlocked = false;
            try
            {
                if (IsDue)
                {
                    var port = await ports.BindAsync(EndPoint);
                    logger.TookOver(EndPoint);
                    _bound.Enqueue(port);
                    _ = ReleaseWhenRetiredAsync(port);
                    return port;
                }
            }
            catch (Exception e) when (e is AddressInUseException or SocketException)
            {
                if (!hasWarned)
                {
                    logger.TakeoverFailed(EndPoint, e.Message);
                }

                hasWarned = true;
                isBlocked = true;
            }
            finally
            {
                blocked.Set(EndPoint, isBlocked);
            }

            await Task.Delay(RetryInterval, time);
        }

        return null;
    }
}
