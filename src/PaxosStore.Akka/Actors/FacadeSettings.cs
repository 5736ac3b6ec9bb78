using Akka.Actor;
using Akka.Configuration;
using PaxosStore.AkkaNet.Messages;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Actors;

/// <summary>The limits of the facade actor.</summary>
internal sealed class FacadeSettings(Config config)
{
    private const string FrameSizePath = "akka.remote.dot-netty.tcp.maximum-frame-size";

    // The space reserved for Akka.Remote's envelope, which holds two actor paths.
    private const int EnvelopeBytes = 2048;

    private readonly long _maxFrameBytes = config.GetByteSize(FrameSizePath, null) ?? long.MaxValue;

    public int MaxPendingRequests { get; } = config.GetInt("akka.paxos-store.max-pending-requests");

    public int MaxSubscriptions { get; } = config.GetInt("akka.paxos-store.max-subscriptions");

    public TimeSpan AckTimeout { get; } = config.GetTimeSpan("akka.paxos-store.ack-timeout");

    /// <summary>Creates the error for a reply that exceeds the frame size.</summary>
    public static PaxosStoreException TooLarge(Outcome outcome) =>
        new(
            StoreError.InvalidRequest,
            outcome,
            $"The reply exceeds {FrameSizePath}. Use the facade on the sender's node, or raise that limit."
        );

    /// <summary>
    /// Returns whether a reply can reach its receiver. Akka.Remote drops one that exceeds the frame size, without
    /// notifying the receiver.
    /// </summary>
    public bool Fits(StoreMessage reply, IActorRef receiver) =>
        !receiver.Path.Address.HasGlobalScope
        || StoreMessageSerializer.Serialize(reply).Length + EnvelopeBytes <= _maxFrameBytes;
}
