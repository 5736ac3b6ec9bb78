namespace PaxosStore.Platform.Options;

/// <summary>
/// The options that the code derives from each other or checks against each other. It reads all others by name.
/// </summary>
public static class OptionKeys
{
    public static readonly OptionKey<string> Name = new("name");
    public static readonly OptionKey<string> DataDir = new("data-dir");
    public static readonly OptionKey<string> ConfigFile = new("config-file");
    public static readonly OptionKey<Uri[]> ListenClientUrls = new("listen-client-urls");
    public static readonly OptionKey<Uri[]> AdvertiseClientUrls = new("advertise-client-urls");
    public static readonly OptionKey<Uri[]> ListenHttpUrls = new("listen-client-http-urls");
    public static readonly OptionKey<Uri[]> ListenMetricsUrls = new("listen-metrics-urls");
    public static readonly OptionKey<Uri[]> TakeOverUrls = new("take-over-client-urls");
    public static readonly OptionKey<Uri[]> ConsulListenUrls = new("consul-listen-urls");
    public static readonly OptionKey<Uri[]> ZooKeeperListenUrls = new("zookeeper-listen-urls");
    public static readonly OptionKey<Uri[]> ListenPeerUrls = new("listen-peer-urls");
    public static readonly OptionKey<Uri[]> AdvertisePeerUrls = new("initial-advertise-peer-urls");
    public static readonly OptionKey<(string Name, Uri Url)[]> InitialCluster = new("initial-cluster");
    public static readonly OptionKey<string> ClusterToken = new("initial-cluster-token");
    public static readonly OptionKey<Uri[]> Join = new("join");
    public static readonly OptionKey<TimeSpan> HeartbeatInterval = new("heartbeat-interval");
    public static readonly OptionKey<TimeSpan> ElectionTimeout = new("election-timeout");

    /// <summary>Gets the options that all members with backups must share. A status shows only their digests.</summary>
    public static IReadOnlyList<string> SharedBackup { get; } = ["backup-recipients", "backup-bucket"];

    /// <summary>Gets the options that all members must share. None of them holds a secret.</summary>
    public static IReadOnlyList<string> Shared { get; } =
    [
        "heartbeat-interval",
        "election-timeout",
        "max-request-bytes",
        "max-txn-ops",
        "quota-backend-bytes",
        "auto-compaction-mode",
        "auto-compaction-retention",
        "history-retention",
        "auth-token-ttl",
        "consul-datacenter",
        "consul-domain",
        "consul-shared-node",
        "zookeeper-tick-time",
        "zookeeper-min-session-timeout",
        "zookeeper-max-session-timeout",
        "zookeeper-enforce-quota",
        "zookeeper-require-sasl",
    ];
}
