using PaxosStore.Kv;
using Paxosstorepb;
using static PaxosStore.Api.Common.Diagnosis;
using Role = Paxosstorepb.MemberCondition.Types.Role;

namespace PaxosStore.Api.Common;

/// <summary>Checks that the members run, vote and keep up.</summary>
internal static class ConsensusChecks
{
    public static void CountVoters(HealthReport report)
    {
        var voters = report.Members.Where(member => member.Role == Role.Voter).ToList();
        var quorum = (voters.Count / 2) + 1;
        report.Voters = voters.Count;
        report.WorkingVoters = voters.Count(Works);

        // A report that lacks a leader may be older than the election, so it does not count against the quorum.
        report.HasQuorum = report.LeaderId != 0 && voters.Count(CanVote) >= quorum;
        report.Tolerance = report.HasQuorum ? Math.Max(0, report.WorkingVoters - quorum) : 0;
    }

    public static IEnumerable<Finding> CheckQuorum(Diagnosis cluster)
    {
        var report = cluster.Report;
        Finding?[] problems =
        [
            report.HasQuorum ? null : NoQuorum(report),
            .. report.Members.Select(member => CheckMember(member, report)),
        ];
        var voters = $"{report.WorkingVoters} of {Units.Count(report.Voters, "voting member")} with a leader";
        return problems
            .OfType<Finding>()
            .DefaultIfEmpty(Ok($"{voters}; the cluster tolerates {Units.Count(report.Tolerance, "failure")}"));
    }

    public static IEnumerable<Finding> CheckLag(Diagnosis cluster) =>
        cluster
            .Started.Where(member => !member.IsUnreachable)
            .Select(CheckProgress)
            .OfType<Finding>()
            .Concat(cluster.NotChecked())
            .DefaultIfEmpty(Ok("every member keeps up with the log"));

    public static IEnumerable<Finding> CheckVersions(Diagnosis cluster)
    {
        var versions = cluster.Reporting.GroupBy(member => member.Self.Version).ToList();
        var findings = cluster.NotChecked();
        if (versions.Count > 1)
        {
            var list = versions.Select(members => $"{members.Key} on {Names(members)}");
            findings = findings.Prepend(
                Problem(
                    $"the members run different versions: {string.Join("; ", list)}",
                    "Finish the upgrade: install one version everywhere, and restart one member at a time."
                )
            );
        }

        return findings.DefaultIfEmpty(Ok($"every member runs {versions[0].Key}"));
    }

    public static IEnumerable<Finding> CheckFounding(Diagnosis cluster) =>
        cluster
            .Reporting.Select(member => CheckFounders(member, cluster.Report))
            .OfType<Finding>()
            .Concat(cluster.NotChecked())
            .DefaultIfEmpty(Ok("no minority of the members would found a second cluster"));

    private static Finding? CheckFounders(MemberCondition member, HealthReport report)
    {
        var peers = report
            .Members.Where(peer => peer.Id != member.Id && peer.Role != Role.Replica)
            .SelectMany(peer => peer.PeerUrls);
        return Founders.FindRemedy(member.Self.FounderUrls, [.. peers]) is { } flag
            ? Problem(
                $"member {member.Name} could found a second cluster if it loses its disk, because its flags name too "
                    + "few of the members",
                $"Restart it with {flag} once the new members vote.",
                member
            )
            : null;
    }

    private static bool CanVote(MemberCondition member) =>
        member
            is { IsUnreachable: false, IsDiskFull: false, Self: null or { LacksVote: false, IsDatabaseDown: false } };

    private static bool Works(MemberCondition member) =>
        CanVote(member) && member.Self is null or { HasState: true, HasLeader: true, HasStuckSlot: false };

    private static Finding NoQuorum(HealthReport report)
    {
        // A member that waits for its vote lacks data, and can't become a new cluster.
        var best = report
            .Members.Where(member =>
                member is { IsUnreachable: false, Self: not { LacksVote: true }, AppliedSlot: > 0 }
            )
            .MaxBy(member => member.AppliedSlot);
        var survivor = best is null
            ? ""
            : $" Of the members that answer, {best.Name} has the most data (slot {best.AppliedSlot}).";
        var problem = Problem(
            "the cluster has no quorum",
            "Start the stopped members with their data, and check the network between their peer ports. If a majority "
                + $"is permanently lost, see 'paxosctl offline recover --help'.{survivor}"
        );
        return new Finding(problem) { StopsWrites = true, MayPass = true };
    }

    private static Finding? CheckMember(MemberCondition member, HealthReport report)
    {
        if (FindFault(member, report.HasQuorum) is not var (fault, advice))
        {
            return null;
        }

        var isLast = member.Role == Role.Voter && report is { HasQuorum: true, Tolerance: 0 };
        var problem = Problem(fault + (isLast ? "; the cluster tolerates no further failure" : ""), advice, member);
        problem.Command = member.IsPending && report.HasQuorum ? $"paxosctl member remove {member.Name}" : "";
        problem.MayPass = member is { IsUnreachable: false, IsDiskFull: false };
        return problem;
    }

    private static (string Fault, string Advice)? FindFault(MemberCondition member, bool hasQuorum) =>
        member switch
        {
            { IsPending: true } => (
                $"member {member.Name} was added but has not joined",
                hasQuorum ? "Start it, or remove it." : "It can join once the cluster has a quorum."
            ),
            { IsUnreachable: true } => (
                $"member {member.Name} does not answer on its peer port",
                "Start it, or check its log and the network."
                    + (hasQuorum ? " If its disk is lost, start it on an empty one: it replaces itself." : "")
            ),
            { IsDiskFull: true } => (
                $"the disk of {member.Name} is full",
                "Free space on that disk. The member then continues without a restart."
            ),
            { Self.IsDatabaseDown: true } => (
                $"the database of {member.Name} is down",
                "Start the database of its journal. The member's log has the error."
            ),
            { Self.LacksVote: true } => (
                $"member {member.Name} cannot vote yet",
                "It waits for a place in the cluster, or for its promotion to be done; its log says for what. Stop no "
                    + "other member until it votes."
            ),
            { Role: Role.NonVoting } when hasQuorum => (
                $"member {member.Name} waits for its promotion",
                "A replacement, or a member from 'member add' without --learner, gets its vote once it has caught up, "
                    + "unless its log says why not. "
                    + $"Promote any other with 'paxosctl member promote {member.Name}', or remove it."
            ),

            // Without a quorum no member has a leader or catches up, and that is a problem of its own.
            { Self.HasLeader: false } when hasQuorum => (
                $"member {member.Name} has no leader",
                "Check that the peer ports are reachable both ways."
            ),
            { Self.HasState: false } when hasQuorum => (
                $"member {member.Name} has not caught up since its start",
                "It catches up by itself. Stop no other member until then."
            ),
            _ => null,
        };

    private static Finding? CheckProgress(MemberCondition member) =>
        member switch
        {
            { Self: { HasStuckSlot: true, StuckSlot: var slot } } => Problem(
                $"member {member.Name} has been applying slot {slot} for over a minute",
                "Read its log, and check its CPU and memory.",
                member
            ),
            { Lag: > 0 } => new Finding(
                Problem(
                    $"member {member.Name} is {Units.Count(member.Lag, "log slot")} behind",
                    "A member that has just started catches up by itself. Otherwise check its CPU, its disk and its "
                        + "connection to the leader.",
                    member
                )
            )
            {
                MayPass = true,
            },
            { Self.IsCopyingHistory: true } => new Finding(
                Problem(
                    $"member {member.Name} is copying the history from its peers",
                    "It does that by itself. Replace no other member until then.",
                    member
                )
            )
            {
                MayPass = true,
            },
            _ => null,
        };
}
