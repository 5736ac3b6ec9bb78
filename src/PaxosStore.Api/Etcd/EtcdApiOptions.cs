namespace PaxosStore.Api.Etcd;

/// <summary>Options of the etcd API. The defaults are etcd's.</summary>
public sealed class EtcdApiOptions
{
    /// <summary>
    /// Most comparisons or operations of one transaction level, nested levels included (etcd: <c>--max-txn-ops</c>).
    /// </summary>
    public int MaxTxnOps { get; set; } = 128;

    /// <summary>Largest encoded write in bytes (etcd: <c>--max-request-bytes</c>).</summary>
    public int MaxRequestBytes { get; set; } = 1_572_864;

    /// <summary>Shortest TTL of a lease. Shorter requests are raised to it.</summary>
    public long MinLeaseTtlSeconds { get; set; } = 2;

    /// <summary>Longest TTL of a lease. Longer requests are refused.</summary>
    public long MaxLeaseTtlSeconds { get; set; } = 9_000_000_000;

    /// <summary>
    /// The version of etcd that clients see. Three plain numbers: clients parse them and choose features by them.
    /// </summary>
    public string ReportedVersion { get; set; } = "3.5.21";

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
    /// <exception cref="FormatException">The value is not usable; the message says what is expected.</exception>
    public static void CheckAuthToken(string value) => JwtTokens.Parse(value, TimeProvider.System);

    /// <summary>Whether clients see etcd 3.6 or later.</summary>
    internal bool IsAtLeast36 => Version.Parse(ReportedVersion) >= new Version(3, 6);

    /// <summary>The cluster version that belongs to <see cref="ReportedVersion"/>: the same with patch 0.</summary>
    internal string ClusterVersion => ReportedVersion[..ReportedVersion.LastIndexOf('.')] + ".0";

    /// <summary>
    /// Largest message from a client in bytes: the largest write and an allowance for the rest of the message.
    /// </summary>
    internal int MaxReceiveBytes => MaxRequestBytes + (512 * 1024);
}
