using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;
using Akka.Actor;
using Akka.Configuration;
using Akka.Remote.Transport;
using Microsoft.Extensions.Logging;
using PaxosStore.Formats;
using PaxosStore.Node.Hosting;
using PaxosStore.Node.Tls;

namespace PaxosStore.Node.Transport;

/// <summary>
/// Akka.Remote over plain sockets or TLS. It accepts only callers that send the <see cref="PeerPreface"/>.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "Akka.Remote ends it with Shutdown.")]
internal sealed class PeerTransport : Akka.Remote.Transport.Transport
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(5);

    private readonly PeerTls? _tls;
    private readonly BulkLane? _bulk;
    private readonly ILogger _log;
    private readonly LogThrottle _logThrottle = new(TimeProvider.System);
    private readonly CancellationTokenSource _closing = new();
    private readonly Lock _gate = new();
    private readonly HashSet<PeerConnection> _connections = [];
    private readonly PendingHandshakes _handshakes = new();
    private Socket? _listener;

    public PeerTransport(ActorSystem system, Config config)
    {
        System = system;
        Config = config;
        var setup = system.Settings.Setup.Get<NodeSetup>().Value;
        _tls = setup.Tls;
        _bulk = setup.Bulk;
        _log = setup.Log;
        SchemeIdentifier = _tls is null ? "tcp" : "ssl.tcp";
        MaximumPayloadBytes = PeerConnection.MaxFrameBytes;
    }

    public override bool IsResponsibleFor(Address remote) => true;

    // Akka.Remote handles a failed task, but hangs at startup if this method throws.
    public override async Task<(Address, TaskCompletionSource<IAssociationEventListener>)> Listen()
    {
        var address = Resolve(Config.GetString("hostname"));
        _listener = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        if (address.Equals(IPAddress.IPv6Any))
        {
            _listener.DualMode = true;
        }

        _listener.Bind(new IPEndPoint(address, Config.GetInt("port")));
        _listener.Listen();
        var listening = new TaskCompletionSource<IAssociationEventListener>(
            TaskCreationOptions.RunContinuationsAsynchronously
        );
        _ = AcceptAsync(_listener, listening.Task);
        return (Local, listening);
    }

    public override async Task<AssociationHandle> Associate(Address remoteAddress)
    {
        var host = remoteAddress.Host.Trim('[', ']');
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        try
        {
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);
            limit.CancelAfter(MaxWait);
            await socket.ConnectAsync(host, remoteAddress.Port!.Value, limit.Token).ConfigureAwait(false);
            var stream = new NetworkStream(socket, ownsSocket: true);
            var secured = _tls is null
                ? stream
                : await _tls.SecureOutboundAsync(stream, host, limit.Token).ConfigureAwait(false);
            await PeerPreface.WriteAsync(secured, limit.Token).ConfigureAwait(false);
            var connection = Open(socket, secured, remoteAddress);
            connection.AcceptsFirstMessage = handshake => IsDialedPeer(handshake, remoteAddress);
            _bulk?.Attach(connection);
            return connection;
        }
        catch (Exception e)
        {
            socket.Dispose();
            throw new InvalidAssociationException(Describe(e));
        }
    }

    public override Task<bool> Shutdown()
    {
        _closing.Cancel();
        _listener?.Dispose();
        PeerConnection[] open;
        lock (_gate)
        {
            open = [.. _connections];
        }

        foreach (var connection in open)
        {
            connection.Close();
        }

        return Task.FromResult(true);
    }

    private Address Local =>
        new(SchemeIdentifier, System.Name, Config.GetString("public-hostname"), Config.GetInt("public-port"));

    private static IPAddress Resolve(string host) =>
        IPAddress.TryParse(host.Trim('[', ']'), out var address) ? address : Dns.GetHostAddresses(host)[0];

    private static string Describe(Exception connectError) =>
        connectError switch
        {
            OperationCanceledException => "it did not answer in time",
            SocketException
            {
                SocketErrorCode: SocketError.HostNotFound or SocketError.TryAgain or SocketError.NoData
            } => "its name does not resolve",
            _ => connectError.GetBaseException().Message,
        };

    private bool IsDialedPeer(byte[] handshake, Address dialed)
    {
        if (AkkaHandshake.FindWrongOrigin(handshake, dialed) is not { } origin)
        {
            return true;
        }

        var address = $"{dialed.Host}:{dialed.Port}";
        if (_logThrottle.ShouldLog(address))
        {
            _log.PeerUnreachable(
                address,
                $"the node that answers there advertises {origin}; check DNS and the peer URLs"
            );
        }

        return false;
    }

    private async Task AcceptAsync(Socket listener, Task<IAssociationEventListener> listening)
    {
        var associations = await listening.ConfigureAwait(false);
        while (!_closing.IsCancellationRequested)
        {
            try
            {
                var socket = await listener.AcceptAsync(_closing.Token).ConfigureAwait(false);
                var caller = (IPEndPoint)socket.RemoteEndPoint!;
                _handshakes.Add(socket);
                _ = OwnThread.RunAsync(() => HandleInbound(socket, caller, associations), CancellationToken.None);
            }
            catch (SocketException e)
            {
                // The peer disconnected or the process is out of file descriptors. Later connections may succeed.
                if (_logThrottle.ShouldLog(e.Message))
                {
                    _log.NotAccepted(e.Message);
                }

                await Task.Delay(TimeSpan.FromMilliseconds(10)).ConfigureAwait(false);
            }
            catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
            {
                return;
            }
        }
    }

    /// <summary>
    /// Blocks during the handshake. One asynchronous call would register the socket with the runtime's polling thread,
    /// and every later message would then wake that thread as well as the connection's reader.
    /// </summary>
    private void HandleInbound(Socket socket, IPEndPoint caller, IAssociationEventListener associations)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);
        limit.CancelAfter(MaxWait);
        try
        {
            Stream secured;
            using (limit.Token.Register(socket.Dispose))
            {
                var stream = new NetworkStream(socket, ownsSocket: true);
                secured = _tls is null ? stream : _tls.SecureInbound(stream, caller.ToString());
                PeerPreface.Read(secured);
            }

            associations.Notify(
                new InboundAssociation(
                    Open(
                        socket,
                        secured,
                        new Address(SchemeIdentifier, System.Name, caller.Address.ToString(), caller.Port)
                    )
                )
            );
        }
        catch (EndOfStreamException) when (!limit.IsCancellationRequested)
        {
            // A port probe connects and hangs up. That deserves no warning.
            socket.Dispose();
        }
        catch (Exception e)
        {
            socket.Dispose();
            var reason = limit.IsCancellationRequested ? "the handshake timed out" : e.GetBaseException().Message;
            if (!_handshakes.Remove(socket))
            {
                reason = "too many handshakes are pending; restrict the peer port to members";
            }

            if (!_closing.IsCancellationRequested && _logThrottle.ShouldLog(reason))
            {
                _log.HandshakeFailed(caller.ToString(), reason);
            }
        }
        finally
        {
            _handshakes.Remove(socket);
        }
    }

    private PeerConnection Open(Socket socket, Stream stream, Address remote)
    {
        var connection = new PeerConnection(socket, stream, Local, remote, RemoveConnection)
        {
            BulkReceived = pieces => _bulk?.Receive(pieces),
        };
        lock (_gate)
        {
            _connections.Add(connection);
        }

        if (_closing.IsCancellationRequested)
        {
            connection.Close();
        }

        return connection;
    }

    private void RemoveConnection(PeerConnection connection)
    {
        lock (_gate)
        {
            _connections.Remove(connection);
        }
    }
}
