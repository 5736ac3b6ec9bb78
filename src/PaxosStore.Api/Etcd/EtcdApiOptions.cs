namespace PaxosStore.Api.Etcd;

/// <summary>Options of the etcd API. The defaults are etcd's.</summary>
public sealed class EtcdApiOptions
{
    /// <summary>
    /// The maximum number of comparisons or operations per transaction, including nested levels (<c>--max-txn-ops</c>).
    /// </summary>
    public int MaxTxnOps { get; set; } = 128;

    /// <summary>The maximum size of an encoded write request, in bytes (<c>--max-request-bytes</c>).</summary>
    public int MaxRequestBytes { get; set; } = 1_572_864;

    /// <summary>The minimum lease TTL. A shorter TTL is raised to this value.</summary>
    public long MinLeaseTtlSeconds { get; set; } = 2;

    /// <summary>The maximum lease TTL. A longer TTL is rejected.</summary>
    public long MaxLeaseTtlSeconds { get; set; } = 9_000_000_000;

    /// <summary>
    /// The etcd version reported to clients. It must have the form major.minor.patch, because clients parse it to
    /// detect features.
    /// </summary>
    public string ReportedVersion { get; set; } = "3.5.33";

    /// <summary>
    /// Time between progress notifications to an idle watcher that asked for them (etcd:
    /// <c>--watch-progress-notify-interval</c>).
    /// </summary>
    public TimeSpan WatchProgressInterval { get; set; } = TimeSpan.FromMinutes(10);

    /// <summary>How long <c>/health</c> waits for a linearizable read.</summary>
    public TimeSpan HealthTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Checks a value for <see cref="CommonOptions.AuthToken"/> (etcd: <c>--auth-token</c>) and the key files that it
    /// names.
    /// </summary>
    /// <exception cref="FormatException">The value is invalid.</exception>
    public static void CheckAuthToken(string value) => JwtTokens.Parse(value, TimeProvider.System);

    /// <summary>Gets whether the reported version is 3.6 or later.</summary>
    internal bool IsAtLeast36 => Version.Parse(ReportedVersion) >= new Version(3, 6);

    /// <summary>Gets <see cref="ReportedVersion"/> with the patch number set to 0.</summary>
    internal string ClusterVersion => ReportedVersion[..ReportedVersion.LastIndexOf('.')] + ".0";

    /// <summary>Gets the maximum size of a client message in bytes: the request limit plus protocol overhead.</summary>
    internal int MaxReceiveBytes => MaxRequestBytes + (512 * 1024);
}
