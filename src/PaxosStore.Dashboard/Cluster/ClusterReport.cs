using MudBlazor;
using PaxosStore.Dashboard.Common;
using PaxosStore.Kv;
using Paxosstorepb;

namespace PaxosStore.Dashboard.Cluster;

/// <summary>The health of the cluster as one member sees it.</summary>
/// <param name="Status">The member's status.</param>
/// <param name="Health">The result of the member's checks, which <c>paxosctl doctor</c> shows too.</param>
public sealed record ClusterReport(StoreStatus Status, HealthReport Health)
{
    internal MemberInfo? Leader => Status.Members.FirstOrDefault(member => member.Id == Status.LeaderId);

    internal double UsedShare => Health.QuotaBytes > 0 ? (double)Health.UsedBytes / Health.QuotaBytes : 0;

    /// <summary>Gets the schedule with the newest verified backup, or null if no member has a schedule.</summary>
    internal BackupStatus? Backups =>
        Status
            .Members.Where(member => member.Backups is not null)
            .MinBy(member => member.Backups!.Value.Age ?? TimeSpan.MaxValue)
            ?.Backups;

    /// <summary>Gets the problems, those that stop writes first.</summary>
    internal Finding[] Problems =>
        [
            .. Health
                .Findings.Where(finding => finding.Verdict == Finding.Types.Verdict.Problem)
                .OrderBy(finding => (!finding.StopsWrites, finding.IsSetup)),
        ];

    internal (Severity Severity, string Text) Verdict =>
        Problems switch
        {
            _ when !Health.HasQuorum => (Severity.Error, "The cluster is unavailable"),
            [{ StopsWrites: true }, ..] => (Severity.Error, "The cluster refuses writes"),
            [{ IsSetup: false }, ..] => (Severity.Warning, "The cluster needs attention"),
            [_, ..] => (Severity.Warning, "The cluster works, but its setup is unsafe"),
            _ => (Severity.Success, "The cluster is healthy"),
        };

    internal string Tolerance
    {
        get
        {
            var (voters, working) = (Health.Voters, Health.WorkingVoters);
            return Health switch
            {
                { HasQuorum: false } =>
                    $"It needs {(voters / 2) + 1} of its {voters} voting members, connected to each other.",
                { Voters: 1 } => "Its only voting member must not fail. Three members tolerate one failure.",
                { Tolerance: 0 } => $"{working} of {voters} voting members work. No further member may fail.",
                _ => $"{working} of {voters} voting members work. {Format.Count(Health.Tolerance, "member")} may fail.",
            };
        }
    }

    internal static string NameOf(MemberInfo member) => member.Name.Length > 0 ? member.Name : $"{member.Id:x}";

    internal MemberCondition? ConditionOf(MemberInfo member) =>
        Health.Members.FirstOrDefault(other => other.Id == member.Id);
}
