using MudBlazor;
using PaxosStore.Dashboard.Common;
using PaxosStore.Formats.Health;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Dashboard.Cluster;

/// <summary>The health of the cluster as one member sees it.</summary>
/// <param name="Status">The member's status.</param>
/// <param name="Alarms">The active alarms.</param>
/// <param name="Revision">The store's revision.</param>
/// <param name="QuotaBytes">The quota, or 0 for none.</param>
public sealed record ClusterReport(StoreStatus Status, IReadOnlyList<AlarmInfo> Alarms, long Revision, long QuotaBytes)
{
    /// <summary>Gets the number of slots that members are behind, by member ID, as far as it is known.</summary>
    public IReadOnlyDictionary<ulong, long> Lags { get; init; } = new Dictionary<ulong, long>();

    /// <summary>Gets the certificates of this member.</summary>
    public IReadOnlyList<CertificateCondition> Certificates { get; init; } = [];

    /// <summary>Gets whether the cluster waits for the end of a migration.</summary>
    public bool IsStandby { get; init; }

    internal MemberInfo? Leader => Status.Members.FirstOrDefault(member => member.Id == Status.LeaderId);

    internal double UsedShare => QuotaBytes > 0 ? (double)Status.StorageBytesInUse / QuotaBytes : 0;

    /// <summary>Gets the schedule with the newest verified backup, or null if no member has a schedule.</summary>
    internal BackupStatus? Backups =>
        Status
            .Members.Where(member => member.Backups is not null)
            .MinBy(member => member.Backups!.Value.Age ?? TimeSpan.MaxValue)
            ?.Backups;

    internal (Severity Severity, string Text) Verdict =>
        this switch
        {
            { Condition.HasQuorum: false } => (Severity.Error, "The cluster is unavailable"),
            { Alarms.Count: > 0 } or { IsStandby: true } => (Severity.Error, "The cluster refuses writes"),
            _ when Problems().Count > 0 => (Severity.Warning, "The cluster needs attention"),
            _ => (Severity.Success, "The cluster is healthy"),
        };

    internal string Tolerance
    {
        get
        {
            var (voters, working) = (Condition.Voters, Condition.WorkingVoters);
            return Condition.Tolerance switch
            {
                < 0 =>
                    $"It needs {Condition.Quorum} of its {voters} voting members, and this member reaches {working}.",
                _ when voters == 1 => "Its only voting member must not fail. Three members tolerate one failure.",
                0 => $"{working} of {voters} voting members work. No further member may fail.",
                var spare => $"{working} of {voters} voting members work. {Format.Count(spare, "member")} may fail.",
            };
        }
    }

    internal static string NameOf(MemberInfo member) => member.Name.Length > 0 ? member.Name : $"{member.Id:x}";

    internal IReadOnlyList<Problem> Problems() => Diagnosis.Of(Condition);

    private ClusterCondition Condition => CreateCondition();

    private ClusterCondition CreateCondition()
    {
        var cluster = new ClusterCondition([.. Status.Members.Select(ToCondition)], HasQuorum: Leader is not null)
        {
            Alarms = [.. Alarms.Select(alarm => (alarm.Kind, NameOf(alarm.MemberId)))],
            IsStandby = IsStandby,
            UsedBytes = Status.StorageBytesInUse,
            QuotaBytes = QuotaBytes > 0 ? QuotaBytes : null,
            Revision = Revision,
            Certificates = Certificates,
        };
        return cluster with { HasQuorum = cluster is { HasQuorum: true, Tolerance: >= 0 } };
    }

    private string NameOf(ulong id) =>
        Status.Members.FirstOrDefault(member => member.Id == id) is { } member ? NameOf(member) : "a member";

    private MemberCondition ToCondition(MemberInfo member) =>
        new(NameOf(member))
        {
            IsVoter = !member.IsNonVoting,
            IsPending = member is { Name: "", IsNonVoting: true },
            Failure = member.IsUnreachable ? "no reply on its peer port" : null,
            AwaitsPromotion = member is { IsNonVoting: true, IsReplica: false },
            IsDiskFull = member.IsDiskFull,
            LacksVote = member.Id == Status.MemberId && Status.LacksVote,
            StuckSlot = member.Id == Status.MemberId ? Status.StuckSlot : null,
            AppliedSlot = member.AppliedSlot,
            Lag = Lags.GetValueOrDefault(member.Id),
            Backups = member.Backups,
        };
}
