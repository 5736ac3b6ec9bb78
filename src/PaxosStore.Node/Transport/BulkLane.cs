using System.Collections.Concurrent;
using Akka.Actor;
using Google.Protobuf;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Node.Diagnostics;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Transport;

/// <summary>
/// Carries large messages past Akka.Remote, which would copy them several times on the threads that carry heartbeats.
/// The lane drops a message when it is busy or has no connection. The protocol resends it.
/// </summary>
internal sealed class BulkLane(Action<PeerMessage, Role> deliver, NodeMetrics metrics, ILogger log)
{
    private const int MinMessageBytes = 2 << 20;
    private const int MaxPendingMessages = 8;

    private readonly ConcurrentDictionary<(string? Host, int? Port), PeerConnection> _outbound = new();
    private readonly Lock _workGate = new();
    private int _pendingMessages;

    public static bool IsLarge(Message message) => Classify(message).Bytes >= MinMessageBytes;

    /// <summary>Uses an outbound connection for all later messages to its peer.</summary>
    public void Attach(PeerConnection connection) =>
        _outbound[(connection.RemoteAddress.Host, connection.RemoteAddress.Port)] = connection;

    public void Send(Address peer, PeerMessage message)
    {
        if (!_outbound.TryGetValue((peer.Host, peer.Port), out var connection))
        {
            return;
        }

        RunInBackground(() =>
        {
            message.Encoded ??= WireCodec.ToWire(message).ToByteArray();
            metrics.PeerBytesSent.Add(message.Encoded.Length);
            connection.WriteBulk(UnsafeByteOperations.UnsafeWrap(message.Encoded));
        });
    }

    public void Receive(IReadOnlyList<byte[]> pieces) =>
        RunInBackground(() =>
        {
            using var joined = new MemoryStream(pieces.Sum(piece => piece.Length));
            foreach (var piece in pieces)
            {
                joined.Write(piece);
            }

            metrics.PeerBytesReceived.Add(joined.Length);
            var message = WireCodec.FromWire(WirePeerMessage.Parser.ParseFrom(joined.GetBuffer()));
            deliver(message, Classify(message.Message).Receiver);
        });

    private static (Role Receiver, int Bytes) Classify(Message message) =>
        message switch
        {
            Propose m => (Role.Proposer, m.Commands.Aggregate(0, static (sum, command) => sum + command.Length)),
            Promise m => (Role.Proposer, m.Entries.Sum(static entry => entry.Value.Size)),
            Accept m => (Role.Acceptor, m.Values.Aggregate(0, static (sum, value) => sum + value.Size)),
            Entries m => (Role.Learner, m.Values.Sum(static value => value.Size)),
            _ => (Role.Facade, 0),
        };

    /// <summary>Runs one job at a time outside the thread pool, whose few threads the actors need.</summary>
    private void RunInBackground(Action work)
    {
        if (Interlocked.Increment(ref _pendingMessages) > MaxPendingMessages)
        {
            Interlocked.Decrement(ref _pendingMessages);
            return;
        }

        new Thread(() => Run(work)) { IsBackground = true, Name = "bulk" }.UnsafeStart();
    }

    private void Run(Action work)
    {
        try
        {
            lock (_workGate)
            {
                work();
            }
        }
#pragma warning disable CA1031 // The outermost frame of a thread: a malformed message must not end the process.
        catch (Exception e)
#pragma warning restore CA1031
        {
            log.LargeMessageDropped(e.Message);
        }
        finally
        {
            Interlocked.Decrement(ref _pendingMessages);
        }
    }
}
