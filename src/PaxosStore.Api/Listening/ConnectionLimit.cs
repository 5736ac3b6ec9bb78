using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Kv;

namespace PaxosStore.Api;

/// <summary>
/// Limits the client connections on all ports, so that the journal and the peers never run out of file descriptors.
/// </summary>
internal sealed class ConnectionLimit(RefusalLog log, IServiceProvider services)
{
    // The file descriptors reserved for the .NET runtime, which keeps its assemblies open.
    private const int RuntimeFiles = 512;
    private const int MaxReservedFiles = 4_096;
    private const int MinConnections = 64;

    private readonly ConnectionTable _table = new(MaxConnections);

    /// <summary>Gets the process's limit of open files, or null if the system does not report one.</summary>
    public static int? MaxOpenFiles { get; } = OpenFiles.GetLimit();

    public static int MaxConnections { get; } =
        MaxOpenFiles is { } files
            ? Math.Max(MinConnections, files - RuntimeFiles - Math.Min(files / 4, MaxReservedFiles))
            : int.MaxValue;

    /// <summary>Gets the limit for DNS connections, and separately for probes. Both use the reserved files.</summary>
    public static int MaxAuxiliarySockets { get; } = Math.Clamp((MaxOpenFiles ?? int.MaxValue) / 16, 16, 1_024);

    // Resolved on first use. This class is created while the web server is configured, and resolving the store then
    // would start the member too early.
    private IKvStore Store => field ??= services.GetRequiredService<IKvStore>();

    /// <summary>
    /// Returns a listener whose connections have a <see cref="ConnectionTable.Place"/>. Dispose the place when the
    /// server is done with the connection, because a socket that the client has closed still takes a file.
    /// </summary>
    public IConnectionListener Apply(IConnectionListener listener) => new LimitedListener(listener, this);

    private bool TryAdmit(ConnectionContext connection)
    {
        var maySignIn = !Store.HasState || Store.View.Auth.Enabled;
        if (_table.TryAdd(connection.RemoteEndPoint, Evict, maySignIn) is not { } place)
        {
            log.ConnectionLimitReached(MaxConnections);
            return false;
        }

        connection.Features.Set(place);
        return true;

        void Evict()
        {
            log.ConnectionEvicted(connection.RemoteEndPoint, MaxConnections);
            connection.Abort(new ConnectionAbortedException("Another client needs the place of this connection."));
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
