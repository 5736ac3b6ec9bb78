using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Runtime;

/// <summary>The state machine has applied a batch of the log, or has a new view without any command.</summary>
internal sealed record AppliedBatch(KvView View, IReadOnlyList<AppliedCommand> Commands)
    : INoSerializationVerificationNeeded;

/// <summary>A snapshot has replaced the state. The commands that it covers are not reported individually.</summary>
internal sealed record StateInstalled(KvView View) : INoSerializationVerificationNeeded;

/// <summary>
/// The learner has applied a membership change. The change has no effect if an earlier change has the same
/// configuration version.
/// </summary>
internal sealed record ConfigurationDecided(Configuration Configuration, bool IsSuperseded)
    : INoSerializationVerificationNeeded;

/// <summary>The member's log has been found to match the others', or may differ again.</summary>
internal sealed record ServingChange(bool MayServe) : INoSerializationVerificationNeeded;

/// <summary>Tells the facade that a new connection to a peer was neither accepted nor refused.</summary>
internal sealed record PeerSilent(MemberId Peer) : INoSerializationVerificationNeeded;

/// <summary>Tells the facade that a new connection to a peer was refused, or that its name does not exist.</summary>
internal sealed record PeerAbsent(MemberId Peer) : INoSerializationVerificationNeeded;

/// <summary>The snapshot or the journal is damaged, so the member must take a new snapshot.</summary>
internal sealed record SnapshotNeeded : INoSerializationVerificationNeeded;

/// <summary>An operator has asked the member to free all the disk space that it can.</summary>
internal sealed record DefragmentRequested : INoSerializationVerificationNeeded;

/// <summary>A timer fired.</summary>
internal sealed record Tick : INoSerializationVerificationNeeded
{
    public static readonly Tick Instance = new();
}

/// <summary>The known leader has changed. A null value means that there is no leader.</summary>
internal sealed record LeaderChange(MemberId? Leader) : INoSerializationVerificationNeeded;
