using Akka.Actor;
using Google.Protobuf;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Storage;

namespace PaxosStore.Node.Wire;

/// <summary>
/// A protocol message with its sender. Akka.Remote always serializes it. Akka must not try that within a member,
/// because the roles also send each other messages that have no wire format.
/// </summary>
/// <param name="ClusterId">The sender's cluster; members of other clusters drop the message.</param>
/// <param name="From">The sender.</param>
/// <param name="Message">The message.</param>
internal sealed record PeerMessage(ulong ClusterId, MemberId From, Message Message) : INoSerializationVerificationNeeded
{
    /// <summary>The sender's peer URL, for a member that has not heard of it. Empty if omitted.</summary>
    public string SenderUrl { get; init; } = "";

    /// <summary>The version of the sender's newest configuration if that lists the URL, and 0 otherwise.</summary>
    public long SenderVersion { get; init; }

    /// <summary>The encoded message, kept after the first use because the message may go to several members.</summary>
    internal byte[]? Encoded { get; set; }

    /// <summary>
    /// Returns whether a message carries <see cref="SenderUrl"/>. A member repeats these to a peer that does not
    /// answer, so the frequent messages need none. The receiver of a report checks where it comes from.
    /// </summary>
    public static bool NeedsSenderUrl(Message message) =>
        message is Probe or Prepare or Fetch or Ping or JournalReport or StateChecksum;
}

/// <summary>
/// Checksum of the sender's log and state after a slot. Members that applied the same log have the same checksum.
/// </summary>
/// <param name="Slot">An applied slot.</param>
/// <param name="Checksum">Combines <see cref="LogHash"/> and <see cref="KvView.Checksum"/>.</param>
/// <param name="WantsReply">Whether the sender waits for the receiver's checksum before it serves.</param>
internal sealed record StateChecksum(Slot Slot, UInt128 Checksum, bool WantsReply = false) : Message
{
    /// <summary>The version of the sender's newest configuration; 0 if the sender has no vote in it.</summary>
    public long Version { get; init; }

    /// <summary>The slot that holds that configuration.</summary>
    public Slot VersionSlot { get; init; }
}

/// <summary>The sender's condition. Members send it with each ping.</summary>
/// <param name="Disk">What the sender gives up for lack of disk space.</param>
/// <param name="Report">What status displays show about the sender.</param>
internal sealed record MemberStatus(DiskLevel Disk, MemberReport Report) : Message;

/// <summary>A member's progress, storage and backups. Quorums never use them.</summary>
/// <param name="AppliedSlot">The highest applied slot.</param>
/// <param name="StorageBytes">The size of the journal and the snapshots.</param>
/// <param name="Backups">Null if the member has no schedule.</param>
internal sealed record MemberReport(long AppliedSlot, long StorageBytes, BackupStatus? Backups)
{
    /// <inheritdoc cref="MemberInfo.Load"/>
    public ByteString Load { get; init; } = ByteString.Empty;

    /// <summary>Whether the member's directory asks to disable authentication.</summary>
    public bool RequestsAuthOff { get; init; }

    /// <summary>Whether the member has a damaged value; see <see cref="Values.DamageRule"/>.</summary>
    public bool HasDamagedValue { get; init; }
}
