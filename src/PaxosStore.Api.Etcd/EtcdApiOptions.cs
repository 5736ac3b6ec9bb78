using PaxosStore.Platform.Options;

namespace PaxosStore.Api.Etcd;

/// <summary>Options of the etcd API. <c>reference.conf</c> describes them.</summary>
public sealed class EtcdApiOptions(OptionValues values)
{
    /// <summary>Creates the default options.</summary>
    public EtcdApiOptions()
        : this([]) { }

    /// <summary>The maximum number of comparisons or operations per transaction, including nested levels.</summary>
    public int MaxTxnOps { get; set; } = values.Get<int>("max-txn-ops");

    /// <summary>The maximum size of an encoded write request, in bytes. The default is etcd's.</summary>
    public int MaxRequestBytes { get; set; } = values.Get<int?>("max-request-bytes") ?? 1_572_864;

    /// <summary>The minimum lease TTL. A shorter TTL is raised to this value.</summary>
    public long MinLeaseTtlSeconds { get; set; } = 2;

    /// <summary>The maximum lease TTL. A longer TTL is rejected.</summary>
    public long MaxLeaseTtlSeconds { get; set; } = 9_000_000_000;

    /// <summary>
    /// The etcd version reported to clients. It must have the form major.minor.patch, because clients parse it to
    /// detect features.
    /// </summary>
    public string ReportedVersion { get; set; } = values.Get<string>("reported-etcd-version");

    /// <summary>Time between progress notifications to an idle watcher that asked for them.</summary>
    public TimeSpan WatchProgressInterval { get; set; } = values.Get<TimeSpan>("watch-progress-notify-interval");

    /// <summary>The maximum number of streams on one connection.</summary>
    public uint MaxConcurrentStreams { get; } = values.Get<uint>("max-concurrent-streams");

    /// <summary>The idle time after which the member pings a connection, or zero for never.</summary>
    public TimeSpan KeepAliveInterval { get; } = values.Get<TimeSpan>("grpc-keepalive-interval");

    /// <summary>How long the member waits for the reply to a ping, or zero for no limit.</summary>
    public TimeSpan KeepAliveTimeout { get; } = values.Get<TimeSpan>("grpc-keepalive-timeout");

    /// <summary>How long <c>/health</c> waits for a linearizable read.</summary>
    public TimeSpan HealthTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>Gets whether the reported version is 3.6 or later.</summary>
    internal bool IsAtLeast36 => Version.Parse(ReportedVersion) >= new Version(3, 6);

    /// <summary>Gets <see cref="ReportedVersion"/> with the patch number set to 0.</summary>
    internal string ClusterVersion => ReportedVersion[..ReportedVersion.LastIndexOf('.')] + ".0";

    /// <summary>Gets the maximum size of a client message in bytes: the request limit plus protocol overhead.</summary>
    internal int MaxReceiveBytes => MaxRequestBytes + (512 * 1024);
}
