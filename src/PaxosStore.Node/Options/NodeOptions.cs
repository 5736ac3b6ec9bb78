using PaxosStore.Kv.Machine;
using static PaxosStore.Node.Options.OptionKind;

namespace PaxosStore.Node.Options;

/// <summary>
/// The options of a node. <c>reference.conf</c> holds their defaults; the server adds options of its own.
/// </summary>
public static class NodeOptions
{
    private const string Node = "Node";
    private const string Clients = "Clients";
    private const string Tls = "TLS between members";
    private const string Cluster = "Cluster";
    private const string Storage = "Storage and history";
    private const string Times = "Times and bounds";

    /// <summary>Name of the node.</summary>
    public static readonly ConfigOption<string> Name = Path(
        Node,
        "name",
        "NAME",
        "Name of this node, unique in the cluster. initial-cluster must contain it."
    ) with
    {
        Expected = "a name without blanks, commas and equal signs, such as n1",
        Read = text => text.IndexOfAny([' ', '\t', ',', '=']) < 0 ? text : null,
    };

    /// <summary>The node's directory.</summary>
    public static readonly ConfigOption<string> DataDir = Path(
        Node,
        "data-dir",
        "DIR",
        "Directory of this node's journal and snapshots; one process at a time may use it. Put it on a local "
            + "disk whose flushes are fast: every write waits for one. Never copy it to a second node."
    ) with
    {
        DerivedDefault = "<name>.paxosstore",
    };

    internal static readonly ConfigOption<bool> UsesSql = Choice(
        Node,
        "storage",
        "KIND",
        "Where the journal is: in files in data-dir, or in a database (sql). Then every write waits for the "
            + "database; config/postgresql.conf shows how. Snapshots are always in data-dir.",
        ("files", false),
        ("sql", true)
    );

    internal static readonly ConfigOption<string> SqlProvider = Text(
        Node,
        "storage-provider",
        "NAME",
        "Kind of database for storage=sql, as linq2db names it: PostgreSQL.15, SQLite.MS and others."
    );

    internal static readonly ConfigOption<string> SqlConnection = Text(
        Node,
        "storage-connection",
        "TEXT",
        "Connection to the database for storage=sql, such as "
            + "Host=db;Database=paxosstore;Username=paxosstore;Password=...; members may share a database. Give a "
            + "password in PAXOSSTORE_STORAGE_CONNECTION or in a file, because others can read the command line. "
            + "Connect to the primary itself, not through a pooler."
    ) with
    {
        DerivedDefault = "none",
    };

    /// <summary>Addresses that serve clients.</summary>
    public static readonly ConfigOption<Uri[]> ListenClientUrls = Urls(
        Clients,
        "listen-client-urls",
        "URLS",
        "Addresses for clients, separated by commas: gRPC, and over HTTP/1.1 the JSON gateway, /health and "
            + "/metrics, on one port; https:// uses TLS. http://0.0.0.0:2379 listens on every interface; without "
            + "TLS do that only where everybody may read and write.",
        listens: true
    );

    /// <summary>Addresses at which clients reach this node.</summary>
    public static readonly ConfigOption<Uri[]> AdvertiseClientUrls = Urls(
        Clients,
        "advertise-client-urls",
        "URLS",
        "Addresses of this node in the member list, where clients find it. Set it when clients reach the "
            + "node by another address than the one it listens on.",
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
        "Address where the other members connect. Without https:// and --peer-trusted-ca-file, let only "
            + "members reach this port: peers trust each other.",
        listens: true
    );

    /// <summary>Address at which peers reach this node.</summary>
    public static readonly ConfigOption<Uri[]> AdvertisePeerUrls = Urls(
        Cluster,
        "initial-advertise-peer-urls",
        "URL",
        "Address by which the other members find this node. It must equal this node's entry in "
            + "initial-cluster, which is the default. It is part of the node's identity: don't change it later.",
        listens: false
    );

    /// <summary>All members with their peer URLs.</summary>
    public static readonly ConfigOption<(string Name, Uri Url)[]> InitialCluster = Members(
        Cluster,
        "initial-cluster",
        "All members with their peer URLs, including this node; the same on every node. Use 3 or 5 members: "
            + "a majority must run, so 3 survive the loss of one and 5 the loss of two."
    ) with
    {
        DerivedDefault = "this node alone",
    };

    /// <summary>Distinguishes clusters that use the same addresses.</summary>
    public static readonly ConfigOption<string> ClusterToken = Text(
        Cluster,
        "initial-cluster-token",
        "TEXT",
        "Distinguishes clusters that use the same addresses; the same on every node."
    );

    internal static readonly ConfigOption<ClusterState> State = Choice(
        Cluster,
        "initial-cluster-state",
        "STATE",
        "'new': the members form a new cluster together; 'existing': this node joins a running cluster. Add "
            + "the member first (paxosctl member add), then start it with 'existing'. The node ignores this option "
            + "once it has a journal.",
        ("new", ClusterState.New),
        ("existing", ClusterState.Existing)
    );

    internal static readonly ConfigOption<int> MaxNonVoting = Number<int>(
        Cluster,
        "max-learners",
        "N",
        "Maximum number of members without a vote at a time. Each uses the leader's network while it catches up."
    );

    internal static readonly ConfigOption<int> MaxFeatureLevel = Number<int>(
        Cluster,
        "max-feature-level",
        "N",
        "Highest feature level that this member offers. Set it to the cluster's current level during an "
            + "upgrade, so that you can still go back to the old version.",
        most: FeatureLevel.Latest
    ) with
    {
        DerivedDefault = "the latest",
    };

    internal static readonly ConfigOption<string> PeerCertFile = Path(
        Tls,
        "peer-cert-file",
        "FILE",
        "Certificate for connections between peers, in both directions, followed by its intermediates (PEM). "
            + "The node uses replaced files from the next connection on, without a restart."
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
        "Authorities of peers' certificates (PEM). If you set this, every peer that connects needs a certificate."
    ) with
    {
        DerivedDefault = "the machine's",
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
        "Revocation lists for peers' certificates (PEM or DER)."
    );

    internal static readonly ConfigOption<string[]> PeerAllowedNames = Words(
        Tls,
        "peer-cert-allowed-cn",
        "NAMES",
        "Common names; a peer's certificate must have one of them."
    );

    internal static readonly ConfigOption<string[]> PeerAllowedHosts = Words(
        Tls,
        "peer-cert-allowed-hostname",
        "NAMES",
        "Host names; a peer's certificate must contain one of them."
    );

    internal static readonly ConfigOption<bool> PeerAutoTls = Switch(
        Tls,
        "peer-auto-tls",
        "Make a certificate for peers if none is given: traffic is encrypted, but the node accepts everybody "
            + "who reaches the port as a peer."
    );

    /// <summary>The validity in years of self-signed peer and client certificates.</summary>
    public static readonly ConfigOption<int> SelfSignedYears = Number<int>(
        Tls,
        "self-signed-cert-validity",
        "YEARS",
        "Validity of certificates that the node makes, for peers and for clients.",
        most: 100
    );

    internal static readonly ConfigOption<long> Quota = Number<long>(
        Storage,
        "quota-backend-bytes",
        "BYTES",
        "Bytes of data above which the store refuses new data (alarm NOSPACE); 0 is 2 GiB, negative is no "
            + "limit. The smallest quota of the members applies. The node holds all data in memory too: keep the "
            + "quota well below the machine's memory.",
        least: long.MinValue
    ) with
    {
        Expected = "a whole number of bytes such as 4294967296",
    };

    internal static readonly ConfigOption<int> SnapshotCount = Number<int>(
        Storage,
        "snapshot-count",
        "N",
        "Log entries after which the node makes a snapshot, unless the data is much larger than the log. "
            + "Smaller: shorter restarts. Larger: members that were away longer can still catch up from the log."
    );

    /// <summary>Interval of the leader's heartbeats.</summary>
    public static readonly ConfigOption<TimeSpan> HeartbeatInterval = Duration(
        Times,
        "heartbeat-interval",
        "How often a leader sends heartbeats. At least the round trip between the members; the same on every node."
    );

    /// <summary>The time without a heartbeat after which a node may start an election.</summary>
    public static readonly ConfigOption<TimeSpan> ElectionTimeout = Duration(
        Times,
        "election-timeout",
        "Silence of the leader after which another node tries to lead. At least 5 times heartbeat-interval "
            + "and 10 round trips. Shorter: faster recovery after a crash. Longer: tolerates slower networks and "
            + "disks."
    );

    internal static readonly ConfigOption<TimeSpan> RequestTimeout = Duration(
        Times,
        "request-timeout",
        "How long a request may wait for a decision before the node answers that it is unavailable."
    );

    internal static readonly ConfigOption<int> MaxPendingRequests = Number<int>(
        Times,
        "max-pending-requests",
        "N",
        "Maximum number of writes, and of reads, that wait on this node. It refuses more as overloaded."
    );

    internal static readonly ConfigOption<int> PipelineWindow = Number<int>(
        Times,
        "pipeline-window",
        "N",
        "Maximum number of log slots in flight while this node leads. Raise it when round trips between the "
            + "members are long."
    );

    /// <summary>Every option of a node.</summary>
    public static IReadOnlyList<ConfigOption> All { get; } = ConfigOption.In(typeof(NodeOptions));
}
