using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Platform.Options;
using static PaxosStore.Diagnostics.Diagnosis;
using static PaxosStore.Diagnostics.Finding;

namespace PaxosStore.Diagnostics.Checks;

/// <summary>Checks that the members have the same log, version and options.</summary>
internal static class AgreementChecks
{
    private static readonly string[] OptionalApis = ["consul", "zookeeper"];

    public static IEnumerable<Finding> CheckLag(Diagnosis cluster) =>
        cluster
            .Reachable.Select(CheckProgress)
            .OfType<Finding>()
            .Concat(cluster.NotChecked())
            .DefaultIfEmpty(Ok("every member keeps up with the log"));

    public static IEnumerable<Finding> CheckVersions(Diagnosis cluster)
    {
        var findings = cluster.NotChecked();
        if (DescribeDifference(cluster.Reporting, status => status.Version) is { } versions)
        {
            findings = findings.Prepend(
                Problem(
                    $"the members run different versions: {versions}",
                    "Finish the upgrade: install one version everywhere, and restart one member at a time."
                )
            );
        }

        return findings.DefaultIfEmpty(Ok($"every member runs {cluster.Reference.Own.Version}"));
    }

    public static IEnumerable<Finding> CheckOptions(Diagnosis cluster)
    {
        var problems =
            from option in OptionKeys.Shared.Concat(OptionKeys.SharedBackup)
            let members = cluster.Reporting.Where(found =>
                OptionKeys.SharedBackup.Contains(option) ? found.Status.Backups is not null : Uses(found.Status, option)
            )
            let values = DescribeDifference(members, status => status.Options.GetValueOrDefault(option, "the default"))
            where values is not null
            select Problem(
                $"the members differ in {cluster.Options.Of(option)}: {values}",
                "Give all of them the same value, and restart one member at a time."
            );
        return problems.Concat(cluster.NotChecked()).DefaultIfEmpty(Ok("the options that members must share agree"));
    }

    public static IEnumerable<Finding> CheckBootstrap(Diagnosis cluster) =>
        cluster
            .Reporting.Where(found => found.Status.HasStarted)
            .Select(found => CheckInitialMembers(cluster, found.Member, found.Status))
            .OfType<Finding>()
            .Concat(cluster.NotChecked())
            .DefaultIfEmpty(Ok("no minority of the members would bootstrap a second cluster"));

    /// <summary>The options of an API begin with its name, and matter only where it is served.</summary>
    private static bool Uses(MemberStatus status, string option) =>
        OptionalApis.FirstOrDefault(api => option.StartsWith(api, StringComparison.Ordinal)) is not { } name
        || status.Apis?.Served.Any(api => name.Equals($"{api}", StringComparison.OrdinalIgnoreCase)) == true;

    /// <summary>Lists the values with their members, or returns null if all have the same.</summary>
    private static string? DescribeDifference(
        IEnumerable<(MemberCondition Member, MemberStatus Status)> members,
        Func<MemberStatus, string> getValue
    )
    {
        var groups = members.GroupBy(found => getValue(found.Status), found => found.Member).ToList();
        return groups.Count > 1 ? string.Join("; ", groups.Select(same => $"{same.Key} on {Names(same)}")) : null;
    }

    private static Finding? CheckInitialMembers(Diagnosis cluster, MemberCondition member, MemberStatus status)
    {
        var peers = cluster
            .Members.Where(peer => peer.Id != member.Id && !peer.Info.IsReplica)
            .SelectMany(peer => peer.Info.PeerUrls);
        return InitialMembers.FindRemedy(status.InitialMemberUrls, [.. peers]) is { } flag
            ? Problem(
                $"member {member.Name} could bootstrap a second cluster if it loses its disk, because its flags "
                    + "name too few of the members",
                $"Restart it with {flag} once the new members vote.",
                member
            )
            : null;
    }

    private static Finding? CheckProgress(MemberCondition member) =>
        member switch
        {
            { Status.StuckSlot: { } slot } => Problem(
                $"member {member.Name} has been applying slot {slot} for over a minute",
                "Read its log, and check its CPU and memory.",
                member
            ),
            { Status: { Outage: not Outage.None and var outage, LeaderId: not 0 } } => Problem(
                $"member {member.Name} is {outage.Describe()}",
                "It sends its clients to the other members, and returns by itself. Check its disk, its CPU and its "
                    + "connection to the leader.",
                member
            ) with
            {
                MayPass = true,
            },
            { Lag: > 0 and var lag } => Problem(
                $"member {member.Name} is {Units.Count(lag, "log slot")} behind",
                "A member that has just started catches up by itself. Otherwise check its CPU, its disk and its "
                    + "connection to the leader.",
                member
            ) with
            {
                MayPass = true,
            },
            { Status.Storage.IsCopyingHistory: true } => Problem(
                $"member {member.Name} is copying the history from its peers",
                "It does that by itself. Replace no other member until then.",
                member
            ) with
            {
                MayPass = true,
            },
            _ => null,
        };
}
