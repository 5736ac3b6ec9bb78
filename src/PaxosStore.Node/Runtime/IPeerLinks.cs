using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Runtime;

/// <summary>The connections through which <see cref="Routes"/> reaches the peers.</summary>
internal interface IPeerLinks
{
    /// <summary>The peer URLs of the first members that have connected to this one.</summary>
    IEnumerable<string> Callers { get; }

    /// <summary>Sends a message, or drops it if the link's queue is full. The protocol detects the loss.</summary>
    void Send(IActorRef target, PeerMessage message);

    /// <summary>Like <see cref="Send"/>, but bookkeeping may wait for the link's next write or for a flush.</summary>
    void SendLater(IActorRef target, PeerMessage message);

    /// <summary>Writes the messages of <see cref="SendLater"/> that still wait.</summary>
    void Flush();

    /// <summary>Counts and logs a frame that has failed its checksum.</summary>
    /// <param name="peer">The sender's peer URL, or its host if the frame came before it had named itself.</param>
    void OnFrameDamaged(string peer);

    /// <summary>Reports a process that speaks as a member from another address. It gets no answers.</summary>
    void OnOtherAddress(Member member, string senderUrl);
}
