using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using PaxosStore.Kv;

namespace PaxosStore.Api;

/// <summary>
/// Serves HTTP/2 and HTTP/1.1 on one cleartext port. Kestrel cannot distinguish them without TLS and ALPN, so each
/// protocol gets its own endpoint, and a <see cref="ProtocolRouter"/> routes connections by their first bytes.
/// </summary>
public static class SharedPort
{
    /// <summary>Registers the transport that routes connections by protocol.</summary>
    internal static void AddSharedPorts(this IServiceCollection services)
    {
        // The web server adds its socket transport only when none is registered.
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IConnectionListenerFactory, SocketTransportFactory>());
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IConnectionListenerFactory, SharedPortTransport>());
        services.TryAddSingleton<BlockedPorts>();
    }

    /// <summary>Serves both protocols on a port.</summary>
    public static void ListenShared(this KestrelServerOptions kestrel, IPAddress address, int port) =>
        kestrel.ListenShared(new IPEndPoint(address, port));

    /// <summary>Serves both protocols on a port or a Unix socket.</summary>
    public static void ListenShared(this KestrelServerOptions kestrel, EndPoint port)
    {
        ArgumentNullException.ThrowIfNull(kestrel);
        kestrel.Listen(new SharedEndPoint(port, HttpProtocols.Http2), UseHttp2);
        kestrel.Listen(new SharedEndPoint(port, HttpProtocols.Http1), UseHttp1);
    }

    /// <summary>Dedicates a cleartext port to HTTP/1.</summary>
    public static void UseHttp1(this ListenOptions port)
    {
        ArgumentNullException.ThrowIfNull(port);
        port.Protocols = HttpProtocols.Http1;
        port.UseRequestRepair();
    }

    /// <summary>Dedicates a cleartext port to HTTP/2.</summary>
    public static void UseHttp2(this ListenOptions port)
    {
        ArgumentNullException.ThrowIfNull(port);
        port.Protocols = HttpProtocols.Http2;
        port.Use(next => connection => StreamPacer.ServeAsync(connection, next));
    }
}

/// <summary>The endpoint of one protocol on a shared port.</summary>
internal sealed class SharedEndPoint(EndPoint port, HttpProtocols protocol) : EndPoint
{
    internal EndPoint Port { get; } = port;

    internal HttpProtocols Protocol { get; } = protocol;

    public override string? ToString() => Port.ToString();
}

/// <summary>
/// Binds TCP ports under the <see cref="ConnectionLimit"/>. Both <see cref="SharedEndPoint"/>s of a port use one
/// socket.
/// </summary>
internal sealed class SharedPortTransport(
    IOptions<SocketTransportOptions> options,
    ILoggerFactory loggers,
    ConnectionLimit limit,
    TimeProvider time,
    IServiceProvider services
) : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    private readonly SocketTransportFactory _sockets = new(options, loggers);
    private readonly ConcurrentDictionary<EndPoint, ProtocolRouter> _routers = new();

    /// <inheritdoc/>
    public bool CanBind(EndPoint endpoint) =>
        endpoint is SharedEndPoint or TakeoverEndPoint or IPEndPoint or UnixDomainSocketEndPoint;

    /// <inheritdoc/>
    public async ValueTask<IConnectionListener> BindAsync(
        EndPoint endpoint,
        CancellationToken cancellationToken = default
    )
    {
        if (endpoint is TakeoverEndPoint takeover)
        {
            // Resolve the store only now. In the constructor, that would start the member while the web server is still
            // being configured.
            var store = services.GetRequiredService<IKvStore>();
            var blocked = services.GetRequiredService<BlockedPorts>();
            return new TakeoverListener(takeover, this, store, blocked, time, loggers.CreateLogger<TakeoverListener>());
        }

        if (endpoint is not SharedEndPoint shared)
        {
            return limit.Apply(await _sockets.BindAsync(endpoint, cancellationToken));
        }

        if (!_routers.TryGetValue(shared.Port, out var router))
        {
            // Kestrel binds endpoints sequentially, so there is no race.
            var accounts = services.GetRequiredService<ClientAccounts>();
            router = new ProtocolRouter(await BindAsync(shared.Port, cancellationToken), time, accounts);
            _routers[shared.Port] = router;
        }

        return shared.Protocol == HttpProtocols.Http2 ? router.Http2 : router.Http1;
    }
}
