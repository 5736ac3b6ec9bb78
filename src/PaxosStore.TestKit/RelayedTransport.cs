using System.Net.Sockets;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Remote.Transport;
using Google.Protobuf;

namespace PaxosStore.TestKit;

/// <summary>Opens a relay to an Akka address, and returns the relay's loopback port.</summary>
internal delegate Task<int> RelayOpener(Address remote, CancellationToken cancellation);

/// <summary>
/// Sends the connections of a node's Akka.Remote through the scenario's <see cref="Network"/>. Akka's own throttler
/// would change the node's address, drop messages that TCP delivers later, and hide the end of a connection.
/// </summary>
internal sealed class RelayedTransport : Transport
{
    private readonly Transport _inner;
    private readonly RelayOpener _openRelay;

    private RelayedTransport(Transport inner, ActorSystem system)
    {
        _inner = inner;
        _openRelay = system.Settings.Setup.Get<RelaySetup>().Value.OpenRelay;
        System = system;
        Config = inner.Config;
    }

    public override string SchemeIdentifier => _inner.SchemeIdentifier;

    public override long MaximumPayloadBytes => _inner.MaximumPayloadBytes;

    public override Task<(Address, TaskCompletionSource<IAssociationEventListener>)> Listen() => _inner.Listen();

    public override bool IsResponsibleFor(Address remote) => _inner.IsResponsibleFor(remote);

    public override Task<bool> Shutdown() => _inner.Shutdown();

    public override async Task<AssociationHandle> Associate(Address remoteAddress)
    {
        using var timeout = new CancellationTokenSource(Config.GetTimeSpan("connection-timeout"));
        try
        {
            var port = await _openRelay(remoteAddress, timeout.Token);
            var connection = await _inner.Associate(remoteAddress.WithHost(NodeHost.Hostname).WithPort(port));
            return new Connection(connection, remoteAddress);
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            // DotNetty reports both failures with this exception.
            var reason = e is SocketException ? e.Message : "connection timed out:";
            throw new InvalidAssociationException($"{reason} {remoteAddress}");
        }
    }

    /// <summary>Gives the transport its way into the network.</summary>
    internal sealed class RelaySetup(RelayOpener openRelay) : Setup
    {
        public RelayOpener OpenRelay => openRelay;
    }

    /// <summary>Akka.Remote creates this class by its name.</summary>
    internal sealed class Provider : ITransportAdapterProvider
    {
        public Transport Create(Transport wrappedTransport, ExtendedActorSystem system) =>
            new RelayedTransport(wrappedTransport, system);
    }

    /// <summary>A connection to a relay, under the address that Akka.Remote has dialed.</summary>
    private sealed class Connection : AssociationHandle
    {
        private readonly AssociationHandle _inner;

        public Connection(AssociationHandle inner, Address remote)
            : base(inner.LocalAddress, remote)
        {
            _inner = inner;
            ReadHandlerSource = inner.ReadHandlerSource;
        }

        public override bool Write(ByteString payload) => _inner.Write(payload);

        [Obsolete("Akka.Remote still calls it.")]
        public override void Disassociate() => _inner.Disassociate();
    }
}
