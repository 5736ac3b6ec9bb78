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

    /// <summary>
    /// Throws if a reply exceeds the frame size, because Akka.Remote would drop it without notifying the receiver.
    /// </summary>
    public void ThrowIfTooLarge(StoreMessage reply, IActorRef receiver, Outcome outcome)
    {
        var isRemote = receiver.Path.Address.HasGlobalScope;
        if (isRemote && StoreMessageSerializer.Serialize(reply).Length + EnvelopeBytes > _maxFrameBytes)
        {
            throw new PaxosStoreException(
                StoreError.InvalidRequest,
                outcome,
                $"The reply exceeds {FrameSizePath}. Use the facade on the sender's node, or raise that limit."
            );
        }
    }
}
