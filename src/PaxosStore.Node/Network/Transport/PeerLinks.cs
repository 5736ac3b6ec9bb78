using System.Collections.Concurrent;
using Akka.Actor;
using Google.Protobuf;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Network.Transport;

/// <summary>
/// Implements the two <see cref="Lanes"/> to each peer. Messages go through Akka.Remote, which has one lane and no
/// bound on its buffer. An ordered message that would delay heartbeats goes to the connection's data queue instead.
/// Bookkeeping bypasses Akka.Remote too, which would write each message on its own.
/// </summary>
internal sealed class PeerLinks(MemberContext context, ILogger log) : IPeerLinks
{
    private const int MaxAkkaBytes = 64 << 10;
    private const int MaxCallers = 64;

    // Akka.Remote buffers messages without a limit while it connects, so a dead peer could fill the memory. Without a
    // connection, pass on only a few small messages per interval, which make Akka.Remote keep connecting.
    private const int MaxUnconnectedBytes = 4 << 10;
    private const int MaxUnconnectedMessages = 32;
    private static readonly TimeSpan UnconnectedInterval = TimeSpan.FromMilliseconds(100);

    private readonly ConcurrentDictionary<(string? Host, int? Port), Link> _links = new();
    private readonly ConcurrentDictionary<string, bool> _callers = new();
    private readonly LogThrottle _logThrottle = new(TimeProvider.System);

    /// <inheritdoc/>
    public IEnumerable<string> Callers => _callers.Keys;

    /// <summary>Returns the answer to a caller's greeting.</summary>
    public Func<Greeting?, Greeting?> AnswerGreeting { get; init; } = _ => null;

    public void AddCaller(string peerUrl)
    {
        if (_callers.Count < MaxCallers)
        {
            _callers[peerUrl] = true;
        }
    }

    /// <summary>Uses an established outbound connection for all later messages to its peer.</summary>
    public void Attach(PeerConnection connection) => GetLink(connection.RemoteAddress).Connection = connection;

    /// <inheritdoc/>
    public void Send(IActorRef target, PeerMessage message)
    {
        var link = GetLink(target.Path.Address);
        var bytes = Lanes.GetDataBytes(message.Message);
        if (link.Connection is not { IsOpen: true } connection)
        {
            if (bytes <= MaxUnconnectedBytes && link.TryCountUnconnected(context.Elapsed))
            {
                target.Tell(message, ActorRefs.NoSender);
            }
        }
        else if (Lanes.IsOrdered(message.Message) && (bytes > MaxAkkaBytes || connection.IsBacklogged))
        {
            var encoded = message.Encode();
            context.Metrics.PeerBytesSent.Add(encoded.Length);
            connection.WriteData(encoded);
        }
        else
        {
            target.Tell(message, ActorRefs.NoSender);
        }
    }

    /// <inheritdoc/>
    public void SendLater(IActorRef target, PeerMessage message)
    {
        if (
            message.Message is JournalReport or JournalReceipt or StateChecksum
            && GetLink(target.Path.Address).Connection?.TryWriteLater(message.Encode()) == true
        )
        {
            context.Metrics.PeerBytesSent.Add(message.Encode().Length);
        }
        else
        {
            Send(target, message);
        }
    }

    /// <inheritdoc/>
    public void Flush()
    {
        foreach (var (_, link) in _links)
        {
            link.Connection?.Flush();
        }
    }

    /// <summary>Delivers a message from a peer's data queue on the reading thread, which keeps the order.</summary>
    public void Receive(ReadOnlySpan<byte> encoded)
    {
        context.Metrics.PeerBytesReceived.Add(encoded.Length);
        try
        {
            var message = PeerMessage.Decode(encoded);
            context.Routes.Receive(message, GetReceiver(message.Message));
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or InvalidDataException)
        {
            log.MalformedPeerMessage(e.Message);
            throw new IOException("The message is malformed.", e);
        }
    }

    /// <summary>Reports a peer that has closed its connection and accepts no new one.</summary>
    public void OnPeerDown(Address peer) => context.Routes.OnPeerDown(peer);

    /// <summary>Reports a peer whose host does not answer a new connection.</summary>
    public void OnPeerSilent(Address peer) => context.Routes.OnPeerSilent(peer);

    /// <summary>Reports a peer whose host refuses a new connection, or whose name does not exist.</summary>
    public void OnPeerAbsent(Address peer) => context.Routes.OnPeerAbsent(peer);

    /// <inheritdoc/>
    public void OnFrameDamaged(string peer)
    {
        context.Metrics.DamagedFrames.Add(1);
        if (_logThrottle.ShouldLog($"damaged {peer}"))
        {
            log.FrameDamaged(peer);
        }
    }

    /// <inheritdoc/>
    public void OnOtherAddress(Member member, string senderUrl)
    {
        if (_logThrottle.ShouldLog(senderUrl))
        {
            log.OtherAddress(senderUrl, member.Id.ToString(), member.Address);
        }
    }

    private static Role GetReceiver(Message message) =>
        message switch
        {
            JournalReport or JournalReceipt => Role.Acceptor,
            StateChecksum => Role.Learner,
            _ => Lanes.GetOrderedReceiver(message)
                ?? throw new InvalidDataException($"{message.GetType().Name} is no ordered message."),
        };

    private Link GetLink(Address peer) => _links.GetOrAdd((peer.Host, peer.Port), static _ => new Link());

    private sealed class Link
    {
        private readonly Lock _gate = new();
        private TimeSpan _intervalEnd;
        private int _unconnectedMessages;

        public PeerConnection? Connection
        {
            get => Volatile.Read(ref field);
            set => Volatile.Write(ref field, value);
        }

        public bool TryCountUnconnected(TimeSpan now)
        {
            lock (_gate)
            {
                if (now >= _intervalEnd)
                {
                    _intervalEnd = now + UnconnectedInterval;
                    _unconnectedMessages = 0;
                }

                return ++_unconnectedMessages <= MaxUnconnectedMessages;
            }
        }
    }
}
