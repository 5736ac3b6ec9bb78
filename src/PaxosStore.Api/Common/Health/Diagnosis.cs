using PaxosStore.Kv.Machine;
using Paxosstorepb;
using Verdict = Paxosstorepb.Finding.Types.Verdict;

namespace PaxosStore.Api.Common;

/// <summary>
/// Draws the findings from what a member has observed. Without a quorum it advises nothing that needs one.
/// </summary>
/// <param name="Report">The observations.</param>
/// <param name="View">The member's state; null until it has caught up.</param>
/// <param name="Now">The time of the observations.</param>
/// <param name="FindLargest">Names the largest parts of the data; null if the caller may learn no names.</param>
internal sealed record Diagnosis(
    HealthReport Report,
    KvView? View,
    DateTimeOffset Now,
    Func<KvView, (string Name, long Bytes)[]>? FindLargest
)
{
    private static readonly (string Name, Func<Diagnosis, IEnumerable<Finding>> Run)[] Checks =
    [
        ("quorum", ConsensusChecks.CheckQuorum),
        ("lag", ConsensusChecks.CheckLag),
        ("versions", ConsensusChecks.CheckVersions),
        ("founding", ConsensusChecks.CheckFounding),
        ("flush", StorageChecks.CheckFlushes),
        ("space", StorageChecks.CheckSpace),
        ("alarms", StorageChecks.CheckAlarms),
        ("certificates", SecurityChecks.CheckCertificates),
        ("access", SecurityChecks.CheckAccess),
        ("backup", StorageChecks.CheckBackups),
    ];

    public static IEnumerable<string> CheckNames => Checks.Select(check => check.Name);

    /// <summary>Gets whether the findings may name keys and clients.</summary>
    public bool ShowsNames => FindLargest is not null;

    /// <summary>Gets the members that have run before. The others have nothing to check.</summary>
    public IEnumerable<MemberCondition> Started => Report.Members.Where(member => !member.IsPending);

    /// <summary>Gets the members whose own report is current.</summary>
    public IEnumerable<MemberCondition> Reporting => Started.Where(IsReporting);

    /// <summary>Adds the quorum, the tolerance and the findings to a report.</summary>
    public static void Complete(
        HealthReport report,
        KvView? view,
        DateTimeOffset now,
        Func<KvView, (string Name, long Bytes)[]>? findLargest
    )
    {
        ConsensusChecks.CountVoters(report);
        var diagnosis = new Diagnosis(report, view, now, findLargest);
        foreach (var (name, run) in Checks)
        {
            foreach (var finding in run(diagnosis))
            {
                finding.Check = name;
                report.Findings.Add(finding);
            }
        }
    }

    public static Finding Ok(string message) => new() { Message = message };

    public static Finding Problem(string message, string advice, MemberCondition? member = null) =>
        new()
        {
            Verdict = Verdict.Problem,
            Message = message,
            Advice = advice,
            MemberId = member?.Id ?? 0,
        };

    public static Finding Unknown(string message, bool mayPass) =>
        new()
        {
            Verdict = Verdict.Unknown,
            Message = message,
            MayPass = mayPass,
        };

    /// <summary>Returns the finding of a check that needs the state, while the member has none.</summary>
    public static Finding WithoutState() => Unknown("not checked, because the member has not caught up", mayPass: true);

    public static string Names(IEnumerable<MemberCondition> members) =>
        string.Join(", ", members.Select(member => member.Name));

    /// <summary>Names the members on which a check lacks its data, if there are any.</summary>
    public IEnumerable<Finding> NotChecked(Func<SelfReport, bool>? hasData = null) =>
        Started
            .Where(member => !IsReporting(member) || hasData?.Invoke(member.Self) == false)
            .GroupBy(member => member.IsUnreachable)
            .Select(members =>
                Unknown(
                    $"not checked on {Names(members)}: {(members.Key ? "no answer" : "no data")}",
                    mayPass: !members.Key
                )
            );

    /// <summary>Withholds advice that can't succeed now.</summary>
    public Finding NeedsQuorum(Finding problem) =>
        Report.HasQuorum ? problem : new Finding(problem) { Advice = "Restore the quorum first.", Command = "" };

    private static bool IsReporting(MemberCondition member) => member is { IsUnreachable: false, Self: not null };
}
