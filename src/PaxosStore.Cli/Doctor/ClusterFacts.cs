using System.Globalization;
using System.Security.Cryptography.X509Certificates;
using PaxosStore.Cli.Connections;
using PaxosStore.Client;
using PaxosStore.Client.Administration;
using PaxosStore.Formats.Health;
using AlarmKind = PaxosStore.Kv.Machine.AlarmKind;
using BackupStatus = PaxosStore.Kv.BackupStatus;

namespace PaxosStore.Cli.Doctor;

/// <summary>The observations from which the checks draw their findings.</summary>
/// <param name="Members">The members, or the endpoints if <paramref name="Directory"/> failed.</param>
/// <param name="Directory">The member list.</param>
/// <param name="ReadFailure">The failure of a linearizable read, or null.</param>
/// <param name="Status">The status of one member, which has the cluster's alarms.</param>
/// <param name="Apis">Which APIs serve callers without credentials.</param>
/// <param name="OwnCertificate">The client certificate of paxosctl, or null.</param>
/// <param name="Now">The time of the observations.</param>
internal sealed record ClusterFacts(
    IReadOnlyList<MemberFacts> Members,
    Attempt<MemberDirectory> Directory,
    PaxosStoreException? ReadFailure,
    Attempt<MemberStatus> Status,
    Attempt<ApiStatus> Apis,
    X509Certificate2? OwnCertificate,
    DateTimeOffset Now
)
{
    internal const string Size = "etcd_mvcc_db_total_size_in_bytes";

    /// <summary>Gets the facts in the form that the shared diagnosis takes.</summary>
    internal ClusterCondition Condition => field ??= CreateCondition();

    /// <summary>Gets the members that have run before. The others have nothing to check.</summary>
    internal IEnumerable<MemberFacts> Started => Members.Where(member => member.Entry is not { Name: "" });

    /// <summary>Returns the started members that report a metric, with its value.</summary>
    internal IEnumerable<(MemberFacts Member, double Value)> With(string metric) =>
        Started.Where(member => member[metric] is not null).Select(member => (member, member[metric]!.Value));

    internal IEnumerable<MemberFacts> Without(string metric) => Started.Where(member => member[metric] is null);

    internal IEnumerable<Finding> Problems(Topic topic) =>
        Diagnosis.Of(Condition).Where(problem => problem.Topic == topic).Select(Finding.Of);

    private ClusterCondition CreateCondition()
    {
        var lags = ConsensusChecks.FindLagging(Members).ToDictionary();

        // A member on standby refuses a read only after a quorum has confirmed it.
        var failure = Directory.Failure ?? ReadFailure;
        var hasQuorum = failure is not { Error: StoreError.Unavailable } || MentionsStandby(failure.Reason);
        var quota = Started.Min(member => member["etcd_server_quota_backend_bytes"]);
        var certificates = Started.SelectMany(m => CertificateCondition.FromMetrics(m.Name, name => m[name], Now));
        if (OwnCertificate is { } own)
        {
            var timeLeft = new DateTimeOffset(own.NotAfter) - Now;
            certificates = certificates.Append(new CertificateCondition("--cert of paxosctl", false, timeLeft));
        }

        return new([.. Members.Select(m => m.ToCondition() with { Lag = lags.GetValueOrDefault(m) })], hasQuorum)
        {
            Alarms = [.. ReadAlarms()],
            IsStandby = Status.Value?.Errors.Any(MentionsStandby) ?? false,
            UsedBytes = (long)(Started.Max(member => member[Size]) ?? 0),
            QuotaBytes = quota < double.PositiveInfinity ? (long)quota.Value : null,
            Revision = (long)(Started.Min(member => member["etcd_debugging_mvcc_current_revision"]) ?? 0),
            Certificates = [.. certificates],
        };
    }

    private static bool MentionsStandby(string error) => error.Contains("on standby", StringComparison.Ordinal);

    /// <summary>The status lists an alarm as "memberID:N alarm:KIND", without the ID if it has no member.</summary>
    private IEnumerable<(AlarmKind, string)> ReadAlarms()
    {
        var directory = Directory.Value ?? new MemberDirectory([]);
        foreach (var error in Status.Value?.Errors ?? [])
        {
            if (error.Split("alarm:") is not [var origin, var kind])
            {
                continue;
            }

            var hasId = ulong.TryParse(origin.Split(':')[^1], CultureInfo.InvariantCulture, out var id);
            yield return (
                kind.StartsWith("NOSPACE", StringComparison.Ordinal) ? AlarmKind.NoSpace : AlarmKind.Corrupt,
                hasId ? directory.GetName(id) : "a member"
            );
        }
    }
}

/// <summary>The observations of one member.</summary>
/// <param name="Name">The member's name, its ID if it has none, or the endpoint if the member list is unknown.</param>
/// <param name="Entry">The entry in the member list, if that is known.</param>
/// <param name="Endpoint">The client URL; null if the member has published none.</param>
/// <param name="Metrics">The latest metrics; null if the member did not answer.</param>
/// <param name="Failure">The reason why the metrics are missing.</param>
internal sealed record MemberFacts(
    string Name,
    ClusterMember? Entry,
    Uri? Endpoint,
    MetricsPage? Metrics,
    string? Failure
)
{
    internal const string BackupAge = "paxosstore_backup_age_seconds";

    private const string BackupInterval = "paxosstore_backup_interval_seconds";

    /// <summary>Gets the metrics of at least one second before <see cref="Metrics"/>.</summary>
    internal MetricsPage? Earlier { get; init; }

    internal bool HasLeader => this["etcd_server_has_leader"] == 1;

    /// <summary>Whether the first scheduled backup has neither ended nor become overdue.</summary>
    internal bool AwaitsFirstBackup =>
        !HasBackup
        && (this["paxosstore_backup_failures_total"] ?? 0) == 0
        && this[BackupAge] <= Diagnosis.MissedBackups * this[BackupInterval];

    private bool HasBackup => this["paxosstore_has_backup"] != 0;

    internal double? this[string metric] => Metrics?[metric];

    internal MemberCondition ToCondition() =>
        new(Name)
        {
            IsVoter = Entry is { IsVoting: true },
            IsPending = Entry is { Name: "" },
            AwaitsPromotion = Entry is { IsVoting: false, IsReplica: false },
            LacksVote = this["paxosstore_lacks_vote"] == 1,
            Failure = Failure,
            LacksLeader = !HasLeader,
            AppliedSlot = Metrics?.AppliedSlot,
            Backups =
                !AwaitsFirstBackup && this[BackupAge] is { } age && this[BackupInterval] is { } interval
                    ? new BackupStatus(TimeSpan.FromSeconds(interval), HasBackup ? TimeSpan.FromSeconds(age) : null)
                    : null,
        };
}
