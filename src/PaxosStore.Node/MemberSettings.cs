using System.Buffers.Binary;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Akka.Configuration;
using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Hocon;
using PaxosStore.Node.Network.Tls;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node;

/// <summary>Specifies how a member without a journal starts.</summary>
public enum ClusterState
{
    /// <summary>The member bootstraps a cluster with the other members, unless they have one.</summary>
    New,

    /// <summary>The member never bootstraps a cluster.</summary>
    Existing,
}

/// <summary>Opens a TCP connection to the host and port of a peer URL.</summary>
public delegate Task<Socket> PeerDialer(string host, int port, CancellationToken cancellation);

/// <summary>The validated settings of a member.</summary>
public sealed record MemberSettings
{
    internal const long DefaultQuotaBytes = 2L << 30;

    internal static readonly TimeSpan DefaultListenTime = TimeSpan.FromSeconds(1);

    /// <summary>Name of the member, unique in the cluster.</summary>
    public required string Name { get; init; }

    /// <summary>Directory of the snapshots and, without <see cref="Sql"/>, of the journal.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>The database that keeps the journal; null = files in the data directory.</summary>
    public IJournalDatabase? Sql { get; init; }

    /// <summary>Addresses that serve clients: gRPC, and JSON over HTTP/1.1.</summary>
    public required IReadOnlyList<Uri> ListenClientUrls { get; init; }

    /// <summary>Addresses at which clients reach this member.</summary>
    public required IReadOnlyList<Uri> AdvertiseClientUrls { get; init; }

    /// <summary>Address on which the member listens for peers.</summary>
    public required Uri ListenPeerUrl { get; init; }

    /// <summary>Address at which peers reach this member; the same on all members.</summary>
    public required Uri AdvertisePeerUrl { get; init; }

    /// <summary>
    /// Whether <see cref="AdvertisePeerUrl"/> was not set explicitly. A member with peers then uses the address stored
    /// in its data directory.
    /// </summary>
    public bool AdvertisePeerUrlIsDefault { get; init; }

    /// <summary>
    /// Whether <see cref="ListenPeerUrl"/> was not set explicitly. It then follows the address stored in the data
    /// directory.
    /// </summary>
    public bool ListenPeerUrlIsDefault { get; init; }

    /// <summary>
    /// Whether the member opens its peer port. It does so anyway if its data directory names another member.
    /// </summary>
    public bool ListensForPeers { get; init; } = true;

    /// <summary>Certificates for the peer port if its URLs are https.</summary>
    public TlsSettings PeerTls { get; init; } = new() { Prefix = "peer-" };

    /// <summary>Opens each connection to a peer. The test kit replaces it to cut links.</summary>
    public PeerDialer DialPeer { get; init; } = Dialer.ConnectAsync;

    /// <summary>The peer URLs of all members, including this one, by name.</summary>
    public required IReadOnlyDictionary<string, Uri> InitialCluster { get; init; }

    /// <summary>Distinguishes clusters that use the same addresses.</summary>
    public required string ClusterToken { get; init; }

    /// <summary>Whether a member without a journal forms a cluster or joins one.</summary>
    public required ClusterState ClusterState { get; init; }

    /// <summary>Peer URLs of a running cluster, which a member without a journal asks to admit it.</summary>
    public IReadOnlyList<Uri> JoinUrls { get; init; } = [];

    /// <summary>Whether members without a journal may replace a member by themselves.</summary>
    public bool AutoJoin { get; init; } = true;

    /// <summary>Whether an empty directory may bootstrap a cluster without <c>paxosctl offline bootstrap</c>.</summary>
    public bool AutoBootstrap { get; init; } = true;

    /// <summary>
    /// <see cref="MemberStatus.InitialMemberUrls"/>. Startup sets them before the directory overrides
    /// <see cref="InitialCluster"/>.
    /// </summary>
    internal IReadOnlyList<string> InitialMemberUrls { get; init; } = [];

    /// <inheritdoc cref="Joining.JoinAttempt.ListenTime"/>
    internal TimeSpan ListenTime { get; init; } = DefaultListenTime;

    /// <inheritdoc cref="OptionValues.Names"/>
    public OptionNames Names { get; init; }

    internal IPaxosObserver? Observer { get; init; }

    /// <summary>Whether the peer URLs in <see cref="InitialCluster"/> override those in the member list.</summary>
    public bool MembersMoved { get; init; }

    /// <summary>Maximum number of non-voting members.</summary>
    public required int MaxNonVoting { get; init; }

    /// <summary>The data size in bytes above which the store rejects writes that add data, or 0 for no limit.</summary>
    public required long QuotaBytes { get; init; }

    /// <summary>The highest feature level that this member understands.</summary>
    public int MaxFeatureLevel { get; init; } = FeatureLevel.Latest;

    /// <summary>The lowest feature level at which this member serves, and that its peers must support.</summary>
    internal int MinFeatureLevel => Math.Min(FeatureLevel.Oldest, MaxFeatureLevel);

    /// <summary>How much history this member asks the cluster to keep.</summary>
    public Retention Retention { get; init; } = Retention.Default;

    /// <summary>
    /// The number of log entries between snapshots. Snapshots are less frequent if the state is much larger than the
    /// log.
    /// </summary>
    public required int SnapshotCount { get; init; }

    /// <summary>How long the history files keep a compacted revision, in log time.</summary>
    public required TimeSpan HistoryRetention { get; init; }

    /// <summary>The size limit of the history files; 0 or less for no files.</summary>
    public required long HistoryBytes { get; init; }

    /// <summary>The time without a heartbeat after which a member may start an election.</summary>
    public TimeSpan ElectionTimeout => Paxos.ElectionTimeout;

    /// <summary>Interval of the leader's heartbeats.</summary>
    public TimeSpan HeartbeatInterval => Paxos.HeartbeatInterval;

    /// <summary>The maximum time that a request waits for consensus.</summary>
    public required TimeSpan RequestTimeout { get; init; }

    /// <summary>Settings of the protocol.</summary>
    public required PaxosOptions Paxos { get; init; }

    /// <summary>User-supplied HOCON whose <c>akka</c> section overrides the member's Akka settings.</summary>
    public Config AkkaOverrides { get; init; } = Config.Empty;

    /// <inheritdoc cref="MemberStatus.Options"/>
    public IReadOnlyDictionary<string, string> PublicOptions { get; init; } = new Dictionary<string, string>();

    /// <summary>The ID that this member has if it is an initial member: a digest of token and peer URL.</summary>
    public ulong InitialMemberId => MemberIdOf(AdvertisePeerUrl);

    /// <summary>A digest of the token and the member IDs, on which all initial members must agree.</summary>
    public ulong BootstrapDigest =>
        ComputeDigest(
            string.Join(',', InitialCluster.Values.Select(MemberIdOf).Order().Select(id => id.ToString("x")))
        );

    /// <summary>Id of the member with a peer URL.</summary>
    public ulong MemberIdOf(Uri peerUrl)
    {
        ArgumentNullException.ThrowIfNull(peerUrl);
        return ComputeDigest(FormatUrl(peerUrl));
    }

    /// <summary>Whether connections to an address use TLS.</summary>
    public static bool IsTls(Uri url)
    {
        ArgumentNullException.ThrowIfNull(url);
        return url.Scheme is "https" or "unixs";
    }

    /// <summary>Formats a URL in canonical form: scheme, host and port, also a default port.</summary>
    public static string FormatUrl(Uri url)
    {
        ArgumentNullException.ThrowIfNull(url);
        return OptionValue.IsUnix(url) ? url.OriginalString : $"{url.Scheme}://{url.Host}:{url.Port}";
    }

    /// <summary>
    /// Reads and checks the section <c>paxosstore</c>, for applications that host a member and keep its options in
    /// their own configuration. The options of the APIs and of scheduled backups are left to the host.
    /// </summary>
    /// <exception cref="MemberStartupException">
    /// A value is missing, is not readable or contradicts another one.
    /// </exception>
    public static MemberSettings FromConfig(Config config, JournalDatabaseFactory? databases = null)
    {
        var values = new OptionValues();
        foreach (var option in OptionFile.Reference.Values)
        {
            var key = $"{OptionFile.Root}.{option.Name}";
            if (config.HasPath(key))
            {
                values.Read(option, config.GetValue(key), key);
            }
        }

        return From(values, databases) with
        {
            AkkaOverrides = config,
        };
    }

    /// <summary>Checks the given options and completes them with defaults.</summary>
    /// <param name="values">The options.</param>
    /// <param name="databases">Null if the program has no SQL storage.</param>
    /// <exception cref="MemberStartupException">A value is missing or contradicts another one.</exception>
    public static MemberSettings From(OptionValues values, JournalDatabaseFactory? databases)
    {
        ArgumentNullException.ThrowIfNull(values);
        RequireFixedPorts(values);
        var name = values.Get(OptionKeys.Name);
        var advertisePeer = ReadSingleUrl(values, OptionKeys.AdvertisePeerUrls);
        var settings = new MemberSettings
        {
            Names = values.Names,
            Name = name,
            DataDirectory = Path.GetFullPath(
                values.Get(OptionKeys.DataDir) is { Length: > 0 } directory ? directory : $"{name}.paxosstore"
            ),
            Sql = ReadStorage(values, databases),
            ListenClientUrls = values.Get(OptionKeys.ListenClientUrls),
            AdvertiseClientUrls = values.Get(
                values.Has(OptionKeys.AdvertiseClientUrls)
                    ? OptionKeys.AdvertiseClientUrls
                    : OptionKeys.ListenClientUrls
            ),
            ListenPeerUrl = ReadSingleUrl(values, OptionKeys.ListenPeerUrls),
            PeerTls = ReadPeerTls(values),
            AdvertisePeerUrl = advertisePeer,
            AdvertisePeerUrlIsDefault =
                !values.Has(OptionKeys.AdvertisePeerUrls) && !values.Has(OptionKeys.InitialCluster),
            ListenPeerUrlIsDefault = !values.Has(OptionKeys.ListenPeerUrls),
            InitialCluster = values.Has(OptionKeys.InitialCluster)
                ? ReadMembers(values.Get(OptionKeys.InitialCluster))
                : ReadMembers([(name, advertisePeer)]),
            ClusterToken = values.Get(OptionKeys.ClusterToken),
            ClusterState =
                values.Get<string>("initial-cluster-state") == "new" ? ClusterState.New : ClusterState.Existing,
            JoinUrls = values.Get(OptionKeys.Join),
            AutoJoin = values.Get<bool>("auto-join"),
            AutoBootstrap = values.Get<bool>("auto-bootstrap"),
            MembersMoved = values.Get<bool>("members-moved"),
            MaxNonVoting = values.Get<int>("max-learners"),
            QuotaBytes = ReadQuota(values.Get<long>("quota-backend-bytes")),
            MaxFeatureLevel = ReadMaxFeatureLevel(values),
            SnapshotCount = values.Get<int>("snapshot-count"),
            HistoryRetention = values.Get<TimeSpan>("history-retention"),
            HistoryBytes = values.Get<long>("history-max-bytes"),
            PublicOptions = values.DescribePublic(),
            RequestTimeout = values.Get<TimeSpan>("request-timeout"),
            Paxos = new PaxosOptions
            {
                HeartbeatInterval = values.Get(OptionKeys.HeartbeatInterval),
                ElectionTimeout = values.Get(OptionKeys.ElectionTimeout),
            },
        };
        settings.CheckCluster();
        settings.CheckTimes();
        settings.CheckSchemes();
        return settings;
    }

    /// <summary>Returns the member's name and IDs, without any secrets.</summary>
    public override string ToString() => $"{Name} ({InitialMemberId:x})";

    private static IJournalDatabase? ReadStorage(OptionValues values, JournalDatabaseFactory? databases)
    {
        if (values.Get<string>("storage-connection") is { Length: > 0 } connection)
        {
            return databases?.Invoke(values.Get<string>("storage-provider"), connection)
                ?? throw new MemberStartupException(
                    "storage-connection needs SQL storage: add the package PaxosStore.Sql, and call "
                        + "services.AddPaxosStoreSql()"
                );
        }

        // A member whose connection string is missing from its environment must not silently use files.
        return values.Has("storage-provider")
            ? throw new MemberStartupException(
                $"storage-provider needs a database: set {values.Names.Of("storage-connection")}, such as "
                    + "Host=db.example;Database=paxosstore;Username=paxosstore"
            )
            : null;
    }

    private static TlsSettings ReadPeerTls(OptionValues values) =>
        new()
        {
            Names = values.Names,
            Prefix = "peer-",
            CertFile = values.Get<string>("peer-cert-file"),
            KeyFile = values.Get<string>("peer-key-file"),
            TrustedCaFile = values.Get<string>("peer-trusted-ca-file"),
            CrlFile = values.Get<string>("peer-crl-file"),
            ClientCertAuth = values.Get<bool>("peer-client-cert-auth"),
            Auto = values.Get<bool>("peer-auto-tls"),
            AllowedNames = values.Get<string[]>("peer-cert-allowed-cn"),
            AllowedHosts = values.Get<string[]>("peer-cert-allowed-hostname"),
            SelfSignedYears = values.Get<int>("self-signed-cert-validity"),
        };

    private static SortedDictionary<string, Uri> ReadMembers(IEnumerable<(string Name, Uri Url)> entries)
    {
        var members = new SortedDictionary<string, Uri>(StringComparer.Ordinal);
        foreach (var (name, url) in entries)
        {
            if (!members.ContainsValue(url) && members.TryAdd(name, url))
            {
                continue;
            }

            throw new MemberStartupException(
                $"initial-cluster: '{name}={FormatUrl(url)}' appears twice; every member needs a unique name "
                    + "and peer URL"
            );
        }

        return members;
    }

    private static Uri ReadSingleUrl(OptionValues values, OptionKey<Uri[]> option) =>
        values.Get(option) switch
        {
            [var one] => one,
            var many => throw new MemberStartupException(
                $"{option.Name}: exactly one URL is supported, not {many.Length}"
            ),
        };

    // As in etcd: 0 means the default, and a negative number no quota.
    private static int ReadMaxFeatureLevel(OptionValues values) =>
        (values.Get<int?>("max-feature-level") ?? FeatureLevel.Latest) switch
        {
            < FeatureLevel.Oldest and var level => throw new MemberStartupException(
                $"max-feature-level is {level}, but this version runs only from level {FeatureLevel.Oldest} on. Remove "
                    + "the option from all members, and restart them with the previous version before you upgrade. Or "
                    + "stop all members, and start them with this version without the option"
            ),
            var level => level,
        };

    private static long ReadQuota(long bytes) =>
        bytes switch
        {
            0 => DefaultQuotaBytes,
            < 0 => 0,
            _ => bytes,
        };

    private void CheckCluster()
    {
        if (!InitialCluster.TryGetValue(Name, out var own))
        {
            throw new MemberStartupException(
                $"initial-cluster names {string.Join(", ", InitialCluster.Keys)} but not this member '{Name}': "
                    + $"add '{Name}={AdvertisePeerUrl}' or change {Names.Of("name")}"
            );
        }

        if (own != AdvertisePeerUrl)
        {
            throw new MemberStartupException(
                $"initial-cluster says '{Name}' is reached at {own}, initial-advertise-peer-urls says "
                    + $"{AdvertisePeerUrl}: make them equal"
            );
        }
    }

    private void CheckTimes()
    {
        if (ElectionTimeout >= HeartbeatInterval * 5)
        {
            return;
        }

        throw new MemberStartupException(
            $"election-timeout ({ElectionTimeout.TotalMilliseconds} ms) must be at least 5 times "
                + $"heartbeat-interval ({HeartbeatInterval.TotalMilliseconds} ms), or a late heartbeat would "
                + "trigger an election"
        );
    }

    /// <summary>One transport serves all peers, so either all peer URLs use TLS or none does.</summary>
    internal void CheckSchemes()
    {
        if (
            InitialCluster.FirstOrDefault(member => IsTls(member.Value) != IsTls(ListenPeerUrl)) is
            { Key: not null } other
        )
        {
            throw new MemberStartupException(
                $"listen-peer-urls is {ListenPeerUrl}, but initial-cluster has {other.Key}={other.Value}: "
                    + "peer URLs must be all http or all https"
            );
        }

        if (JoinUrls.FirstOrDefault(url => IsTls(url) != IsTls(ListenPeerUrl)) is { } member)
        {
            throw new MemberStartupException(
                $"listen-peer-urls is {ListenPeerUrl}, but {Names.Of("join")} has {member}: peer URLs must be all "
                    + "http or all https"
            );
        }

        if (!IsTls(ListenPeerUrl))
        {
            return;
        }

        PeerTls.Check(ListenPeerUrl);
        if (PeerTls is { IsSelfSigned: true, IsMutual: true })
        {
            throw new MemberStartupException(
                $"{PeerTls.Flag("auto-tls")} generates self-signed certificates, but {PeerTls.Flag("trusted-ca-file")} "
                    + $"requires CA-signed ones: set {PeerTls.Flag("cert-file")} and {PeerTls.Flag("key-file")}"
            );
        }
    }

    private ulong ComputeDigest(string text)
    {
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes($"{ClusterToken}\n{text}"));
        return (BinaryPrimitives.ReadUInt64BigEndian(hash) & long.MaxValue) | 1;
    }

    /// <summary>Rejects Unix sockets and port 0. The server resolves them earlier where it can.</summary>
    private static void RequireFixedPorts(OptionValues values)
    {
        OptionKey<Uri[]>[] options =
        [
            OptionKeys.ListenClientUrls,
            OptionKeys.ListenPeerUrls,
            OptionKeys.AdvertisePeerUrls,
            OptionKeys.Join,
        ];
        var urls = options
            .SelectMany(values.Get)
            .Concat(values.Get(OptionKeys.InitialCluster).Select(member => member.Url));
        if (urls.FirstOrDefault(url => !OptionValue.HasFixedPort(url)) is { } invalid)
        {
            throw new MemberStartupException($"{FormatUrl(invalid)} is invalid here; use a TCP port other than 0");
        }
    }
}
