using PaxosStore.Kv.Machine;
using static PaxosStore.Node.Options.OptionKind;

namespace PaxosStore.Node.Options;

/// <summary>
/// The options of a node. <c>reference.conf</c> holds their defaults; the server adds options of its own.
/// </summary>
public static class NodeOptions
{
    private const string Node = "Member";
    private const string Clients = "Clients";
    private const string Tls = "TLS between members";
    private const string Cluster = "Cluster";
    private const string Storage = "Storage and history";
    private const string Backups = "Scheduled backups";
    private const string Times = "Timeouts and limits";

    /// <summary>Name of the node.</summary>
    public static readonly ConfigOption<string> Name = Path(
        Node,
        "name",
        "NAME",
        "Unique name of this member. It must appear in --initial-cluster."
    ) with
    {
        Expected = "a name without spaces, commas or equal signs, such as n1",
        Read = text => text.IndexOfAny([' ', '\t', ',', '=']) < 0 ? text : null,
    };

    /// <summary>The node's directory.</summary>
    public static readonly ConfigOption<string> DataDir = Path(
        Node,
        "data-dir",
        "DIR",
        "Directory for this member's journal and snapshots. Use a fast local disk, because every write waits "
            + "for a flush. Never share this directory or copy it to another member."
    ) with
    {
        DerivedDefault = "<name>.paxosstore",
    };

    internal static readonly ConfigOption<bool> UsesSql = Choice(
        Node,
        "storage",
        "KIND",
        "Journal storage: 'files' in the data directory, or 'sql' for a database (see "
            + "config/postgresql.conf). With 'sql', every write waits for the database. Snapshots always stay in "
            + "the data directory.",
        ("files", false),
        ("sql", true)
    );

    internal static readonly ConfigOption<string> SqlProvider = new(
        Node,
        "storage-provider",
        "NAME",
        "Database for --storage=sql: PostgreSQL.15 (PostgreSQL 15 or later) or SQLite.MS.",
        "PostgreSQL.15 or SQLite.MS",
        text => text is "PostgreSQL.15" or "SQLite.MS" ? text : null
    );

    internal static readonly ConfigOption<string> SqlConnection = Text(
        Node,
        "storage-connection",
        "TEXT",
        "Connection string for --storage=sql, such as Host=db;Database=paxosstore;Username=paxosstore. If it "
            + "contains a password, set it in PAXOSSTORE_STORAGE_CONNECTION or a file, because other users can see "
            + "the command line. Connect directly to the primary, not through a pooler. Members may share a "
            + "database."
    ) with
    {
        DerivedDefault = "none",
    };

    /// <summary>Addresses that serve clients.</summary>
    public static readonly ConfigOption<Uri[]> ListenClientUrls = Urls(
        Clients,
        "listen-client-urls",
        "URLS",
        "Comma-separated URLs to listen on for clients. Each serves gRPC, the JSON gateway, /health and "
            + "/metrics. https:// enables TLS. http://0.0.0.0:2379 listens on all interfaces; use it only on a "
            + "trusted network. unix://PATH and unixs://PATH are Unix sockets, and port 0 picks a free port.",
        listens: true
    );

    /// <summary>Addresses at which clients reach this node.</summary>
    public static readonly ConfigOption<Uri[]> AdvertiseClientUrls = Urls(
        Clients,
        "advertise-client-urls",
        "URLS",
        "Client URLs to publish in the member list. Set this if clients reach the member at an address other "
            + "than the one it listens on.",
        listens: false
    ) with
    {
        DerivedDefault = "listen-client-urls",
    };

    /// <summary>Address on which the node listens for peers.</summary>
    public static readonly ConfigOption<Uri[]> ListenPeerUrls = Urls(
        Cluster,
        "listen-peer-urls",
        "URL",
        "URL to listen on for peers. Peers trust each other, so restrict this port to members unless you use "
            + "https:// with --peer-trusted-ca-file.",
        listens: true
    );

    /// <summary>Address at which peers reach this node.</summary>
    public static readonly ConfigOption<Uri[]> AdvertisePeerUrls = Urls(
        Cluster,
        "initial-advertise-peer-urls",
        "URL",
        "URL at which peers reach this member. It must match this member's entry in --initial-cluster. Defaults to "
            + "this member's URL in --initial-cluster, if there is one. To change it later, see --members-moved.",
        listens: false
    );

    /// <summary>All members with their peer URLs.</summary>
    public static readonly ConfigOption<(string Name, Uri Url)[]> InitialCluster = Members(
        Cluster,
        "initial-cluster",
        "Names and peer URLs of all members, including this one. Use the same value on every member. All "
            + "must start once. Then a majority must be running: 3 members tolerate one failure, and 5 tolerate two."
    ) with
    {
        DerivedDefault = "this member only",
    };

    /// <summary>Distinguishes clusters that use the same addresses.</summary>
    public static readonly ConfigOption<string> ClusterToken = Text(
        Cluster,
        "initial-cluster-token",
        "TEXT",
        "Token that distinguishes clusters with the same addresses. Use the same value on every member."
    );

    /// <summary>Whether a node without a journal founds a cluster or joins one.</summary>
    public static readonly ConfigOption<ClusterState> State = Choice(
        Cluster,
        "initial-cluster-state",
        "STATE",
        "A member with an empty directory first asks its peers for their cluster. With 'new' it founds one if they "
            + "have none, and with 'existing' it waits. The member ignores this option once it has a journal.",
        ("new", ClusterState.New),
        ("existing", ClusterState.Existing)
    );

    /// <summary>Peer URLs of a running cluster that a node without a journal joins.</summary>
    public static readonly ConfigOption<Uri[]> Join = Urls(
        Cluster,
        "join",
        "URLS",
        "Peer URL of a member of a running cluster, or several. A member with an empty directory adds itself to that "
            + "cluster, and needs no --initial-cluster. It votes only after 'paxosctl member add' or 'member "
            + "promote'. The member ignores this option once it has a journal.",
        listens: false
    ) with
    {
        DerivedDefault = "none",
    };

    internal static readonly ConfigOption<bool> AutoJoin = Switch(
        Cluster,
        "auto-join",
        "Let a member with an empty or damaged directory replace the silent member of its name and peer URL, or add "
            + "itself without a vote with --join. With false, only 'paxosctl member' changes the members. Use the "
            + "same value on every member."
    );

    internal static readonly ConfigOption<bool> MembersMoved = Switch(
        Cluster,
        "members-moved",
        "The members have new peer URLs: use those in --initial-cluster, and write this member's into the member list. "
            + "Set it on every member, and remove it after the move. Never set it on a copy of a data directory."
    );

    internal static readonly ConfigOption<int> MaxNonVoting = Number<int>(
        Cluster,
        "max-learners",
        "N",
        "Maximum number of non-voting members. Each uses the leader's bandwidth while it catches up."
    );

    internal static readonly ConfigOption<int> MaxFeatureLevel = Number<int>(
        Cluster,
        "max-feature-level",
        "N",
        "Highest feature level that this member enables. Set it to the cluster's current level during an "
            + "upgrade to allow a rollback.",
        max: FeatureLevel.Latest
    ) with
    {
        DerivedDefault = "latest",
    };

    internal static readonly ConfigOption<string> PeerCertFile = Path(
        Tls,
        "peer-cert-file",
        "FILE",
        "Path to the PEM certificate chain for inbound and outbound peer connections. The member reloads "
            + "changed files without a restart."
    );

    internal static readonly ConfigOption<string> PeerKeyFile = Path(
        Tls,
        "peer-key-file",
        "FILE",
        "Private key of the certificate (PEM, without a passphrase)."
    );

    internal static readonly ConfigOption<string> PeerTrustedCaFile = Path(
        Tls,
        "peer-trusted-ca-file",
        "FILE",
        "Path to the PEM file of CAs trusted for peer certificates. If set, every peer must present a certificate."
    ) with
    {
        DerivedDefault = "system default",
    };

    internal static readonly ConfigOption<bool> PeerClientCertAuth = Switch(
        Tls,
        "peer-client-cert-auth",
        "Require a certificate from every peer that connects."
    );

    internal static readonly ConfigOption<string> PeerCrlFile = Path(
        Tls,
        "peer-crl-file",
        "FILE",
        "Path to the revocation list for peer certificates (PEM or DER)."
    );

    internal static readonly ConfigOption<string[]> PeerAllowedNames = Words(
        Tls,
        "peer-cert-allowed-cn",
        "NAMES",
        "Comma-separated common names. A peer certificate must have one of them."
    );

    internal static readonly ConfigOption<string[]> PeerAllowedHosts = Words(
        Tls,
        "peer-cert-allowed-hostname",
        "NAMES",
        "Comma-separated host names. A peer certificate must match one of them."
    );

    internal static readonly ConfigOption<bool> PeerAutoTls = Switch(
        Tls,
        "peer-auto-tls",
        "Generate a self-signed peer certificate if none is configured. Traffic is encrypted, but peers are "
            + "not authenticated."
    );

    /// <summary>The validity in years of self-signed peer and client certificates.</summary>
    public static readonly ConfigOption<int> SelfSignedYears = Number<int>(
        Tls,
        "self-signed-cert-validity",
        "YEARS",
        "Validity period of the certificates generated by --auto-tls and --peer-auto-tls.",
        max: 100
    );

    internal static readonly ConfigOption<long> Quota = Number<long>(
        Storage,
        "quota-backend-bytes",
        "BYTES",
        "Data size above which the store raises the NOSPACE alarm and rejects new data. 0 means 2 GiB, or "
            + "less on a small disk. A negative value means as much as the memory allows. All data is held in "
            + "memory, so the quota is at most about a quarter of the heap limit. The smallest quota of all members "
            + "applies.",
        min: long.MinValue
    ) with
    {
        Expected = "a whole number of bytes such as 4294967296",
    };

    internal static readonly ConfigOption<int> SnapshotCount = Number<int>(
        Storage,
        "snapshot-count",
        "N",
        "Number of log entries between snapshots. The member waits for more entries if the stored data is much larger "
            + "than the log. A lower value shortens restarts. A higher value lets members catch up from the log "
            + "after a longer outage."
    );

    internal static readonly ConfigOption<string> BackupDir = Path(
        Backups,
        "backup-dir",
        "DIR",
        "Directory for this member's scheduled backups. Setting it enables them. Use another disk than that of "
            + "--data-dir. Members may share the directory."
    );

    internal static readonly ConfigOption<TimeSpan> BackupInterval = new(
        Backups,
        "backup-interval",
        "TIME",
        "Time between two backups. The schedule continues across restarts.",
        "a duration from 1s to 720h with its unit, such as 15m or 24h",
        text =>
            !char.IsAsciiDigit(text[^1])
            && OptionValue.ParseDuration(text) is { TotalSeconds: >= 1, TotalHours: <= 720 } time
                ? time
                : null
    )
    {
        DerivedDefault = "1h",
    };

    internal static readonly ConfigOption<int> BackupKeep = Number<int>(
        Backups,
        "backup-keep",
        "N",
        "Number of backups that this member keeps. It deletes the oldest only after it has verified a new one."
    ) with
    {
        DerivedDefault = "24",
    };

    /// <summary>Interval of the leader's heartbeats.</summary>
    public static readonly ConfigOption<TimeSpan> HeartbeatInterval = Duration(
        Times,
        "heartbeat-interval",
        "Interval between leader heartbeats. Use at least the round-trip time between members, and the same "
            + "value on every member."
    );

    /// <summary>The time without a heartbeat after which a node may start an election.</summary>
    public static readonly ConfigOption<TimeSpan> ElectionTimeout = Duration(
        Times,
        "election-timeout",
        "Time without a heartbeat before a member starts an election. Use at least 5 heartbeat intervals and "
            + "10 round trips. A lower value speeds up failover. A higher value tolerates slower networks and "
            + "disks."
    );

    internal static readonly ConfigOption<TimeSpan> RequestTimeout = Duration(
        Times,
        "request-timeout",
        "Maximum time that a request waits for consensus before it fails as unavailable."
    );

    internal static readonly ConfigOption<int> MaxPendingRequests = Number<int>(
        Times,
        "max-pending-requests",
        "N",
        "Maximum number of pending requests on this member, counted separately for reads and writes. Further "
            + "requests fail as overloaded."
    );

    internal static readonly ConfigOption<int> PipelineWindow = Number<int>(
        Times,
        "pipeline-window",
        "N",
        "Maximum number of log entries that the leader has in flight. Increase it on high-latency networks."
    );

    /// <summary>Every option of a node, in the order of the help.</summary>
    public static IReadOnlyList<ConfigOption> All { get; } =
    [
        Name,
        DataDir,
        UsesSql,
        SqlProvider,
        SqlConnection,
        ListenClientUrls,
        AdvertiseClientUrls,
        ListenPeerUrls,
        AdvertisePeerUrls,
        InitialCluster,
        ClusterToken,
        State,
        Join,
        AutoJoin,
        MembersMoved,
        MaxNonVoting,
        MaxFeatureLevel,
        PeerCertFile,
        PeerKeyFile,
        PeerTrustedCaFile,
        PeerClientCertAuth,
        PeerCrlFile,
        PeerAllowedNames,
        PeerAllowedHosts,
        PeerAutoTls,
        SelfSignedYears,
        Quota,
        SnapshotCount,
        BackupDir,
        BackupInterval,
        BackupKeep,
        HeartbeatInterval,
        ElectionTimeout,
        RequestTimeout,
        MaxPendingRequests,
        PipelineWindow,
    ];
}
