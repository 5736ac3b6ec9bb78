using System.Diagnostics.CodeAnalysis;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Diagnostics;

/// <summary>Whether requests and their answers pass between two members.</summary>
public enum LinkState
{
    /// <summary>There is no recent answer, but it is too early to give up.</summary>
    Unknown = 0,

    /// <summary>The peer has just answered.</summary>
    Up = 1,

    /// <summary>The peer has not answered for five seconds.</summary>
    Down = 2,
}

/// <summary>A member's link to one peer.</summary>
/// <param name="Peer">The ID of the peer.</param>
/// <param name="State">Whether the peer answers.</param>
/// <param name="RoundTrip">The time of the last answer, if the link is up.</param>
/// <param name="Stranger">The process that answers at the peer's address instead, or null.</param>
public readonly record struct PeerLink(
    ulong Peer,
    LinkState State,
    TimeSpan RoundTrip = default,
    Stranger? Stranger = null
)
{
    /// <summary>Gets whether a round trip takes more than half a second.</summary>
    public bool IsSlow => RoundTrip.TotalSeconds > 0.5;
}

/// <summary>A process at a member's address that has not started, or is another member.</summary>
/// <param name="ClusterId">Its cluster, or 0 while it has none.</param>
/// <param name="Name">Its name.</param>
/// <param name="WaitReason">See <see cref="MemberStatus.WaitReason"/>.</param>
public sealed record Stranger(ulong ClusterId, string Name, string? WaitReason);

/// <summary>What a member gives up because its disk is short. Each level includes those before it.</summary>
public enum DiskLevel
{
    /// <summary>Nothing.</summary>
    Ample = 0,

    /// <summary>History.</summary>
    [SuppressMessage("Naming", "CA1720", Justification = "It describes a disk, not a number.")]
    Short = 1,

    /// <summary>New data. The rest of the space is for deletes and renewals.</summary>
    RefusesData = 2,

    /// <summary>Its vote.</summary>
    Full = 3,
}

/// <summary>A member's disk and files.</summary>
public readonly record struct StorageStatus
{
    /// <summary>Gets the size of the journal, the snapshots and the value files.</summary>
    public long Bytes { get; init; }

    /// <summary>Gets the size of the data that counts against the quota.</summary>
    public long BytesInUse { get; init; }

    /// <summary>Gets the free space of the disk, or null if it can't be examined.</summary>
    public long? FreeBytes { get; init; }

    /// <summary>Gets the free space that the disk lacks for twice its reserve.</summary>
    public long MissingBytes { get; init; }

    /// <summary>Gets what the member gives up for lack of space.</summary>
    public DiskLevel Level { get; init; }

    /// <summary>Gets whether the member refuses new data, because too few reachable voters have free space.</summary>
    public bool RefusesData { get; init; }

    /// <summary>Gets whether the database of the journal refuses writes.</summary>
    public bool IsDatabaseDown { get; init; }

    /// <summary>Gets the settings with which the database of the journal can lose commits, or null.</summary>
    public string? DatabaseRisk { get; init; }

    /// <summary>Gets whether the member is still copying history files that its peers have.</summary>
    public bool IsCopyingHistory { get; init; }

    /// <summary>Gets the number of damaged values that the member has repaired since its start.</summary>
    public long RepairedValues { get; init; }

    /// <summary>Gets the number of damaged values that wait for their first attempt at a repair.</summary>
    public int PendingRepairs { get; init; }

    /// <summary>Gets the number of damaged values that the state needs, and whose repair has failed so far.</summary>
    public int DamagedValues { get; init; }

    /// <summary>Gets the description of one of the <see cref="DamagedValues"/>, or null.</summary>
    public string? ValueDamage { get; init; }

    /// <summary>Gets the files or commits that were lost recently, or null.</summary>
    public LostFiles? LostFiles { get; init; }

    /// <summary>Gets why the last snapshot has failed, or null.</summary>
    public string? SnapshotError { get; init; }

    /// <summary>Gets why the member can't collect its garbage or delete an old file, or null.</summary>
    public string? CleanupError { get; init; }

    /// <summary>Gets why the last write of a history file has failed, or null.</summary>
    public string? HistoryError { get; init; }

    /// <summary>Gets what the history files have lost before the end of their retention, or null.</summary>
    public string? ShortHistory { get; init; }

    /// <summary>Gets why the last write to a value file has failed, or null.</summary>
    public string? ValueError { get; init; }

    /// <summary>Gets the flushes of the journal, or null if there is no journal.</summary>
    public FlushStatus? Flushes { get; init; }
}

/// <summary>The flushes of a journal.</summary>
/// <param name="Count">The number since the member's start.</param>
/// <param name="Slow">The number of those that took longer than <see cref="SlowTime"/>.</param>
/// <param name="Total">The duration of all.</param>
/// <param name="IsSlowNow">Whether at least half of the recent ones were slow.</param>
/// <param name="Recent">The durations in the last seconds, or null if there was no flush.</param>
public readonly record struct FlushStatus(long Count, long Slow, TimeSpan Total, bool IsSlowNow, Latency? Recent)
{
    /// <summary>The limit of the alert etcdHighFsyncDurations.</summary>
    public static readonly TimeSpan SlowTime = TimeSpan.FromSeconds(0.5);
}

/// <summary>The resources of a member's process. An embedded member shares them with its application.</summary>
/// <param name="Uptime">The time since the member's start.</param>
/// <param name="Cpu">The cores that the process has used in the last seconds.</param>
/// <param name="Cores">The cores that it may use.</param>
/// <param name="MemoryBytes">Its resident memory.</param>
/// <param name="HeapLimitBytes">The limit of its heap.</param>
public readonly record struct ProcessStatus(
    TimeSpan Uptime,
    double Cpu,
    int Cores,
    long MemoryBytes,
    long HeapLimitBytes
);

/// <summary>A member's scheduled backups.</summary>
/// <param name="Interval">The time between two backups.</param>
/// <param name="Age">The age of the newest backup that passed verification; null if there is none.</param>
/// <param name="Error">Why its last attempt failed, or null.</param>
public readonly record struct BackupStatus(TimeSpan Interval, TimeSpan? Age, string? Error = null)
{
    /// <summary>Gets the revision that the newest backup holds, if there is one.</summary>
    public long Revision { get; init; }

    /// <summary>Gets whether a requested backup is not written yet, or is not in the member's bucket yet.</summary>
    public bool IsRequested { get; init; }
}

/// <summary>The numbers of hours, days and weeks for which a bucket keeps one backup each.</summary>
public readonly record struct BackupRetention(int Hours, int Days, int Weeks);

/// <summary>What a member knows about the bucket of the backups.</summary>
/// <param name="Interval">The time between two backups.</param>
/// <param name="Age">The age of the newest backup that it has seen there; null if there is none.</param>
/// <param name="Error">Why its last attempt failed, or null.</param>
public readonly record struct BucketStatus(TimeSpan Interval, TimeSpan? Age, string? Error = null)
{
    /// <summary>Gets the revision that the newest backup holds, if there is one.</summary>
    public long Revision { get; init; }

    /// <summary>Gets the address of that backup's folder, if the reader may learn names.</summary>
    public string? Folder { get; init; }

    /// <summary>Gets the number of newest backups that the member's options keep.</summary>
    public int Keep { get; init; }

    /// <summary>Gets which older backups its options keep.</summary>
    public BackupRetention Retention { get; init; }
}

/// <summary>The purpose of a certificate.</summary>
public enum CertificateKind
{
    /// <summary>The member presents it to clients.</summary>
    ClientPort = 0,

    /// <summary>The member presents it to peers.</summary>
    PeerPort = 1,

    /// <summary>The member checks clients against it.</summary>
    ClientCa = 2,

    /// <summary>The member checks peers against it.</summary>
    PeerCa = 3,

    /// <summary>A client has presented it.</summary>
    Caller = 4,
}

/// <summary>The end of a certificate.</summary>
/// <param name="Kind">Its purpose.</param>
/// <param name="Time">When it expires.</param>
/// <param name="Caller">The subject and the address of a client, or null.</param>
public readonly record struct CertificateExpiry(CertificateKind Kind, DateTimeOffset Time, string? Caller = null);

/// <summary>The TLS files that a port uses.</summary>
/// <param name="Serial">The serial number of its certificate.</param>
/// <param name="Issuer">The issuer of its certificate.</param>
/// <param name="Authorities">The trusted CAs by <see cref="NameAuthority"/>. Empty if it checks none.</param>
/// <param name="Revoked">Its revocation list, or null if it has none.</param>
public sealed record TlsStatus(
    string Serial,
    string Issuer,
    IReadOnlyList<string> Authorities,
    RevocationStatus? Revoked = null
)
{
    /// <summary>The start of the common name of every CA that paxosctl creates.</summary>
    public const string OwnAuthorityPrefix = "PaxosStore CA ";

    /// <summary>Gets whether the files on disk fail to load, so that the port still uses earlier ones.</summary>
    public bool HasUnusableFiles { get; init; }

    /// <summary>Names a CA by its subject and its hexadecimal fingerprint, since two can have one subject.</summary>
    public static string NameAuthority(string subject, string fingerprint) => $"{subject} ({fingerprint})";
}

/// <summary>The number of certificates in a revocation list, and a digest of their issuers and serials.</summary>
public readonly record struct RevocationStatus(int Count, string Digest);

/// <summary>A client that has had a TLS connection in the last day.</summary>
/// <param name="Subject">The subject of its certificate, or empty if it has shown none.</param>
/// <param name="Address">Its IP address.</param>
/// <param name="Issuer">The issuer of its certificate, or empty.</param>
/// <param name="Idle">The time since its last connection ended, or null while one is open.</param>
public sealed record TlsCaller(string Subject, string Address, string Issuer, TimeSpan? Idle = null);

/// <summary>The facts of the replicated state that a diagnosis needs.</summary>
public sealed record StateStatus
{
    internal const double AlmostFull = 0.8;

    /// <summary>Gets the revision.</summary>
    public long Revision { get; init; }

    /// <summary>Gets whether the store has any data.</summary>
    public bool HasData { get; init; }

    /// <summary>Gets the size that counts against <see cref="QuotaBytes"/>.</summary>
    public long Bytes { get; init; }

    /// <summary>Gets the quota, or 0 for none.</summary>
    public long QuotaBytes { get; init; }

    /// <summary>Gets the memory that counts against <see cref="MemoryLimitBytes"/>.</summary>
    public long MemoryBytes { get; init; }

    /// <summary>Gets the memory that the smallest voter has for keys, or 0 if it is unknown.</summary>
    public long MemoryLimitBytes { get; init; }

    /// <summary>Gets the size of the history that only a client's compaction frees.</summary>
    public long CompactableBytes { get; init; }

    /// <summary>Gets the active alarms.</summary>
    public required IReadOnlyList<AlarmInfo> Alarms { get; init; }

    /// <summary>Gets the phase of a migration from etcd.</summary>
    public MigrationPhase Migration { get; init; }

    /// <summary>Gets the APIs that serve callers without credentials.</summary>
    public required IReadOnlyList<ClientApi> OpenApis { get; init; }

    /// <summary>Gets the open APIs that nobody has opened by name, although the store has users.</summary>
    public IReadOnlyList<ClientApi> InheritedApis
    {
        get => field ?? [];
        init;
    }

    /// <inheritdoc cref="ClusterMetadata.FormerMembers"/>
    public IReadOnlyList<FormerMember> FormerMembers
    {
        get => field ?? [];
        init;
    }

    /// <summary>Gets whether the data is near the quota.</summary>
    public bool IsAlmostFull => QuotaBytes > 0 && Bytes > QuotaBytes * AlmostFull;

    /// <summary>Gets whether the keys are near their limit of memory.</summary>
    public bool IsShortOfMemory => MemoryLimitBytes > 0 && MemoryBytes > MemoryLimitBytes * AlmostFull;

    /// <summary>Gets whether a compaction would bring the store well below its limits.</summary>
    public bool NeedsCompaction => CompactableBytes > Bytes * (1 - AlmostFull);

    /// <summary>Summarizes a view.</summary>
    public static StateStatus Of(KvView view) =>
        new()
        {
            Revision = view.Revision,
            HasData = view.DataBytes > 0,
            Bytes = view.Charged.Bytes,
            QuotaBytes = view.Cluster.Settings.QuotaBytes,
            MemoryBytes = view.Charged.MemoryBytes,
            MemoryLimitBytes = view.Cluster.Settings.MemoryBytes,
            CompactableBytes = view.Cluster.Settings.Retention.IsAutomatic ? 0 : view.Used.Bytes - view.DataBytes,
            Alarms = [.. view.Alarms],
            Migration = view.Cluster.Migration,
            FormerMembers = view.Cluster.FormerMembers,
            OpenApis = [.. Enum.GetValues<ClientApi>().Where(api => !view.Auth.Enabled || view.Auth.IsOpen(api))],
            InheritedApis = [.. Kv.Machine.InheritedApis.Find(view)],
        };
}

/// <summary>A member's APIs and their load.</summary>
/// <param name="Served">The APIs that the member has ports for.</param>
/// <param name="TakeOverUrls">The client URLs of etcd that it takes after a migration.</param>
/// <param name="BlockedPorts">The ports of etcd that it should serve, but can't bind.</param>
public sealed record ServingStatus(
    IReadOnlyList<ClientApi> Served,
    IReadOnlyList<string> TakeOverUrls,
    IReadOnlyList<string> BlockedPorts
)
{
    /// <summary>Gets whether the member's default token for Consul's callers is unknown or has expired.</summary>
    public bool LacksDefaultToken { get; init; }

    /// <summary>Gets the recent refusals for lack of resources, or null if the member does not tell.</summary>
    public IReadOnlyList<Refusals>? Refusals { get; init; }

    /// <summary>Gets the clients that were working and can no longer sign in, or null if there is none.</summary>
    public IReadOnlyList<Lockout>? Lockouts { get; init; }

    /// <summary>
    /// Gets a few of each API's running clients without a user. Null if the member does not tell, or the reader may
    /// learn no names.
    /// </summary>
    public IReadOnlyList<ActiveClient>? AnonymousClients { get; init; }

    /// <summary>Gets the rate of requests in the last seconds.</summary>
    public double RequestsPerSecond { get; init; }

    /// <summary>Gets their durations, without those that wait for a change. Null if there was none.</summary>
    public Latency? Requests { get; init; }

    /// <summary>Gets the busiest clients, or null if the reader may learn no names.</summary>
    public IReadOnlyList<ClientLoad>? Clients { get; init; }

    /// <summary>
    /// Gets the time since the last request of each user that the reader has asked about, or null if it has asked about
    /// none. The time is null for a user that the member has not seen since its start.
    /// </summary>
    public IReadOnlyDictionary<string, TimeSpan?>? LastSeen { get; init; }
}

/// <summary>The load of one client, per second.</summary>
/// <param name="Source">Its API.</param>
/// <param name="User">Its user, which may be empty.</param>
/// <param name="Address">Its address.</param>
/// <param name="Prefix">The prefix that it asks for most.</param>
/// <param name="Requests">The requests.</param>
/// <param name="Bytes">The size of the requests and their replies.</param>
/// <param name="Errors">The failed requests.</param>
public sealed record ClientLoad(
    ChangeSource Source,
    string User,
    string Address,
    string Prefix,
    double Requests,
    double Bytes,
    double Errors
);

/// <summary>The loss of files that a member needs for its next start.</summary>
/// <param name="Example">
/// The path of one of them within the data directory, or null if the database of the journal has lost commits.
/// </param>
/// <param name="IsRepaired">Whether the member has written their data again.</param>
public sealed record LostFiles(string? Example, bool IsRepaired);
