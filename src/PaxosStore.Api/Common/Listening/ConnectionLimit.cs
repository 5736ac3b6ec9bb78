using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace PaxosStore.Api.Common;

/// <summary>
/// Limits the client connections on all ports, so that the journal and the peers never run out of file descriptors.
/// </summary>
internal sealed class ConnectionLimit(ILogger<ConnectionLimit> logger)
{
    // The runtime keeps its assemblies open.
    private const int RuntimeFiles = 512;
    private const int MaxReservedFiles = 4_096;
    private const int MinConnections = 64;

    private int _count;
    private bool _hasWarned;

    /// <summary>Gets the process's limit of open files, or null if the system does not report one.</summary>
    public static int? MaxOpenFiles { get; } = OpenFiles.GetLimit();

    public static int MaxConnections { get; } =
        MaxOpenFiles is { } files
            ? Math.Max(MinConnections, files - RuntimeFiles - Math.Min(files / 4, MaxReservedFiles))
            : int.MaxValue;

    /// <summary>Gets the limit for DNS connections, and separately for probes. Both use the reserved files.</summary>
    public static int MaxAuxiliarySockets { get; } = Math.Clamp((MaxOpenFiles ?? int.MaxValue) / 16, 16, 1_024);

    /// <summary>Returns a listener that closes new connections while the limit is reached.</summary>
    public IConnectionListener Apply(IConnectionListener listener) => new LimitedListener(listener, this);

    private bool TryAdmit(ConnectionContext connection)
    {
        if (Volatile.Read(ref _count) < MaxConnections)
        {
            Interlocked.Increment(ref _count);
            connection.ConnectionClosed.Register(Release);
            return true;
        }

        if (!Interlocked.Exchange(ref _hasWarned, true))
        {
            logger.ConnectionLimitReached(MaxConnections);
        }

        return false;
    }

    private void Release()
    {
        if (Interlocked.Decrement(ref _count) < MaxConnections / 2)
        {
            _hasWarned = false;
        }
    }

    private sealed class LimitedListener(IConnectionListener listener, ConnectionLimit limit) : IConnectionListener
    {
        public EndPoint EndPoint => listener.EndPoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (await listener.AcceptAsync(cancellationToken) is { } connection)
            {
                if (limit.TryAdmit(connection))
                {
                    return connection;
                }

                await connection.DisposeAsync();
            }

            return null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) =>
            listener.UnbindAsync(cancellationToken);

        public ValueTask DisposeAsync() => listener.DisposeAsync();
    }
}
