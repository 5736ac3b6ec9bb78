using System.Collections.Immutable;
using System.Reflection;
using System.Text.Json;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Diagnostics;

/// <summary>All that a member knows about itself at one moment. Quorums never use it.</summary>
public sealed record MemberStatus
{
    /// <summary>Gets the version of this program.</summary>
    public static string ProgramVersion { get; } =
        typeof(MemberStatus)
            .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
            .InformationalVersion.Split('+')[0];

    /// <summary>Gets the member's cluster, or 0 while it has none.</summary>
    public ulong ClusterId { get; init; }

    /// <summary>Gets the store and the generation of that cluster.</summary>
    public Generation Generation { get; init; }

    /// <summary>Gets the member's ID, which is provisional while it has no cluster.</summary>
    public ulong Id { get; init; }

    /// <summary>Gets a random number that the member has drawn at its start.</summary>
    public long Incarnation { get; init; }

    /// <summary>Gets the member's name.</summary>
    public required string Name { get; init; }

    /// <summary>Gets the version of PaxosStore that the member runs.</summary>
    public required string Version { get; init; }

    /// <summary>Gets the highest feature level that the member supports. Versions 0.1 and 0.2 do not send it.</summary>
    public int SupportedLevel
    {
        get =>
            field > 0 ? field
            : Version is ['0', '.', '1', '.', ..] ? FeatureLevel.Initial
            : FeatureLevel.Second;
        init;
    }

    /// <summary>Gets whether the member runs inside an application, and so has options instead of flags.</summary>
    public bool IsEmbedded { get; init; }

    /// <summary>Gets why the member's roles do not run yet, or null if they do.</summary>
    public string? WaitReason { get; init; }

    /// <summary>Gets whether the member is a voter whose vote does not count yet.</summary>
    public bool LacksVote { get; init; }

    /// <summary>Gets the names of the standbys that must answer before this voter runs for leader.</summary>
    public IReadOnlyList<string> AwaitedStandbys
    {
        get => field ?? [];
        init;
    }

    /// <summary>Gets the leader that the member follows, or 0.</summary>
    public ulong LeaderId { get; init; }

    /// <summary>Gets the ballot round of the applied log.</summary>
    public ulong Term { get; init; }

    /// <summary>Gets the slot up to which the member knows that all are chosen.</summary>
    public long ChosenSlot { get; init; }

    /// <summary>Gets the highest applied slot.</summary>
    public long AppliedSlot { get; init; }

    /// <summary>
    /// Gets a slot that the member had applied before any current status was built. A peer below it lags.
    /// </summary>
    public long SettledSlot { get; init; }

    /// <summary>Gets the slot that the member has been applying for a minute or more, or null.</summary>
    public long? StuckSlot { get; init; }

    /// <summary>Gets why the member sends its clients to other members, if it does.</summary>
    public Outage Outage { get; init; }

    /// <summary>Gets whether the member's directory asks to disable authentication.</summary>
    public bool RequestsAuthOff { get; init; }

    /// <summary>Gets the member's links to its peers.</summary>
    public IReadOnlyList<PeerLink> Links
    {
        get => field ?? [];
        init;
    }

    /// <summary>Gets the options that differ from their defaults and hold no secret, by name.</summary>
    public IReadOnlyDictionary<string, string> Options
    {
        get => field ?? ImmutableDictionary<string, string>.Empty;
        init;
    }

    /// <summary>
    /// Gets the peer URLs, including its own, with which the member's flags would bootstrap a cluster from an empty
    /// directory. Empty if they bootstrap none.
    /// </summary>
    public IReadOnlyList<string> InitialMemberUrls
    {
        get => field ?? [];
        init;
    }

    /// <summary>Gets the certificates of the member's ports, and those of its clients that expire first.</summary>
    public IReadOnlyList<CertificateExpiry> Certificates
    {
        get => field ?? [];
        init;
    }

    /// <summary>Gets the TLS files of the peer port, or null without TLS.</summary>
    public TlsStatus? PeerTls { get; init; }

    /// <summary>Gets the TLS files of the client ports, or null without TLS or until the APIs run.</summary>
    public TlsStatus? ClientTls { get; init; }

    /// <summary>Gets the disk and the files.</summary>
    public StorageStatus Storage { get; init; }

    /// <summary>Gets the resources of the process.</summary>
    public ProcessStatus Process { get; init; }

    /// <summary>Gets the scheduled backups, or null without a schedule.</summary>
    public BackupStatus? Backups { get; init; }

    /// <summary>Gets the uploads of backups, or null without a bucket.</summary>
    public BucketStatus? Bucket { get; init; }

    /// <summary>Gets the replicated state, or null until the member has caught up since its start.</summary>
    public StateStatus? State { get; init; }

    /// <summary>Gets the APIs, or null until they run.</summary>
    public ServingStatus? Apis { get; init; }

    /// <summary>Gets whether the member has joined a cluster, and its roles run.</summary>
    public bool HasStarted => WaitReason is null;

    /// <summary>Reads what <see cref="Encode"/> has written. Returns null if the bytes are malformed.</summary>
    public static MemberStatus? TryDecode(ReadOnlySpan<byte> bytes) =>
        StatusJson.TryDecode(bytes, StatusJson.Default.MemberStatus);

    /// <summary>Returns the status as bytes.</summary>
    public byte[] Encode() => JsonSerializer.SerializeToUtf8Bytes(this, StatusJson.Default.MemberStatus);
}
