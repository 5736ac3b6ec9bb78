using PaxosStore.Kv;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Formats.Health;

/// <summary>What an observer has found out about a cluster. What it can't see keeps its harmless default.</summary>
/// <param name="Members">The members.</param>
/// <param name="HasQuorum">Whether the cluster takes writes and membership changes.</param>
public sealed record ClusterCondition(IReadOnlyList<MemberCondition> Members, bool HasQuorum)
{
    /// <summary>Gets the active alarms, each with the name of its member.</summary>
    public IReadOnlyList<(AlarmKind Kind, string Member)> Alarms { get; init; } = [];

    /// <summary>Gets whether the cluster waits for the end of a migration from etcd.</summary>
    public bool IsStandby { get; init; }

    /// <summary>Gets the bytes that count against the quota.</summary>
    public long UsedBytes { get; init; }

    /// <summary>Gets the quota, or null if there is none.</summary>
    public long? QuotaBytes { get; init; }

    /// <summary>Gets the store's revision.</summary>
    public long Revision { get; init; }

    /// <summary>Gets the certificates in use.</summary>
    public IReadOnlyList<CertificateCondition> Certificates { get; init; } = [];

    /// <summary>Gets the number of voting members.</summary>
    public int Voters => Members.Count(member => member.IsVoter);

    /// <summary>Gets the number of voting members that can vote now.</summary>
    public int WorkingVoters =>
        Members.Count(member =>
            member is { IsVoter: true, Failure: null, LacksLeader: false, IsDiskFull: false, LacksVote: false }
        );

    /// <summary>Gets the size of a majority.</summary>
    public int Quorum => (Voters / 2) + 1;

    /// <summary>Gets how many more voters may fail. It is negative without a majority.</summary>
    public int Tolerance => WorkingVoters - Quorum;
}

/// <summary>What an observer has found out about one member.</summary>
/// <param name="Name">The member's name, or what else identifies it.</param>
public sealed record MemberCondition(string Name)
{
    /// <summary>Gets whether the member list gives the member a vote.</summary>
    public bool IsVoter { get; init; }

    /// <summary>Gets whether the member was added but has never served.</summary>
    public bool IsPending { get; init; }

    /// <summary>Gets why the member does not answer, or null if it does.</summary>
    public string? Failure { get; init; }

    /// <summary>Gets whether the member knows no leader.</summary>
    public bool LacksLeader { get; init; }

    /// <summary>Gets whether a full disk keeps the member from voting.</summary>
    public bool IsDiskFull { get; init; }

    /// <summary>Gets whether the member has no vote, although it is no read replica.</summary>
    public bool AwaitsPromotion { get; init; }

    /// <summary>Gets whether the member waits for a place in the cluster, or for its promotion to be done.</summary>
    public bool LacksVote { get; init; }

    /// <summary>Gets the last slot that the member has applied, if it is known.</summary>
    public long? AppliedSlot { get; init; }

    /// <summary>Gets by how many slots the member is behind, if it lacks any that are several seconds old.</summary>
    public long Lag { get; init; }

    /// <summary>Gets the slot that the member has been applying for a minute or more.</summary>
    public long? StuckSlot { get; init; }

    /// <summary>Gets the member's scheduled backups.</summary>
    public BackupStatus? Backups { get; init; }
}

/// <summary>A certificate in use.</summary>
/// <param name="Name">Tells the operator which one it is.</param>
/// <param name="IsAuthority">Whether it is a trusted CA.</param>
/// <param name="TimeLeft">The time until it expires; negative afterwards.</param>
public sealed record CertificateCondition(string Name, bool IsAuthority, TimeSpan TimeLeft)
{
    private static readonly (string Metric, string Flag, bool IsAuthority)[] Files =
    [
        ("paxosstore_client_certificate_expiry_timestamp_seconds", "--cert-file", false),
        ("paxosstore_peer_certificate_expiry_timestamp_seconds", "--peer-cert-file", false),
        ("paxosstore_client_ca_expiry_timestamp_seconds", "--trusted-ca-file", true),
        ("paxosstore_peer_ca_expiry_timestamp_seconds", "--peer-trusted-ca-file", true),
    ];

    /// <summary>Gets a phrase such as "expires in 3 days".</summary>
    public string Expiry =>
        TimeLeft > TimeSpan.Zero
            ? $"expires in {Units.Duration(TimeLeft.TotalSeconds)}"
            : $"expired {Units.Duration(-TimeLeft.TotalSeconds)} ago";

    /// <summary>Returns the certificates that a member's metrics report.</summary>
    /// <param name="member">The member's name.</param>
    /// <param name="metric">Returns the value of a metric, or null.</param>
    /// <param name="now">The current time.</param>
    public static IEnumerable<CertificateCondition> FromMetrics(
        string member,
        Func<string, double?> metric,
        DateTimeOffset now
    ) =>
        from file in Files
        let expiry = metric(file.Metric)
        where expiry is not null
        let timeLeft = TimeSpan.FromSeconds(expiry.Value - now.ToUnixTimeSeconds())
        select new CertificateCondition($"{file.Flag} of {member}", file.IsAuthority, timeLeft);
}
