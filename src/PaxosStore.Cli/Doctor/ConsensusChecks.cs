using PaxosStore.Cli.Output;
using PaxosStore.Client;

namespace PaxosStore.Cli.Doctor;

/// <summary>Checks that the members run, agree and keep up.</summary>
internal static class ConsensusChecks
{
    private const string Applied = "etcd_server_proposals_applied_total";
    private const string Chosen = "etcd_server_proposals_committed_total";

    internal static IEnumerable<Finding> CheckQuorum(ClusterFacts facts)
    {
        if (facts.Members.All(member => member.Metrics is null) && facts.Directory.Failure is { } failure)
        {
            const string Advice =
                "Start the members, or check --endpoints. Members with TLS need --cacert, and may "
                + "need --cert and --key.";
            return [Finding.Problem($"no member answers: {failure.Reason}", Advice)];
        }

        var voters = facts.Members.Where(member => member.Entry is { IsVoting: true }).ToArray();
        var serving = voters.Count(member => member.HasLeader);
        var tolerance = serving - ((voters.Length / 2) + 1);
        var summary = $"{serving} of {Format.Count(voters.Length, "voting member")} with a leader";
        var findings = facts.Members.Select(member => CheckMember(member, tolerance)).OfType<Finding>().ToList();
        if ((facts.Directory.Failure ?? facts.ReadFailure) is { Error: StoreError.Unavailable } unavailable)
        {
            findings.Insert(
                0,
                Finding.Problem(
                    $"the cluster has no quorum: a linearizable read failed ({unavailable.Reason})",
                    "Start the stopped members and check the network between their peer ports. If a majority is "
                        + "permanently lost, see 'paxosctl recover --help'."
                )
            );
        }
        else if (facts.Directory.Failure is { } refused)
        {
            findings.Add(Finding.Unknown("the member list is unavailable", refused));
        }

        return findings.DefaultIfEmpty(
            Finding.Ok($"{summary}; the cluster tolerates {Format.Count(tolerance, "failure")}")
        );
    }

    internal static IEnumerable<Finding> CheckLag(ClusterFacts facts) =>
        FindLagging(facts.Members)
            .Select(lag =>
                Finding.Problem(
                    $"{lag.Member.Name} is {Format.Count(lag.Slots, "log slot")} behind",
                    "A member that has just started catches up by itself. Otherwise check its CPU, its disk and its "
                        + "connection to the leader."
                )
            )
            .Concat(Finding.NotChecked(facts.Without(Applied)))
            .DefaultIfEmpty(Finding.Ok("every member keeps up with the log"));

    internal static IEnumerable<Finding> CheckVersions(ClusterFacts facts)
    {
        var versions = facts
            .Started.Where(member => member.Metrics?.Version is not null)
            .GroupBy(member => member.Metrics!.Version, member => member.Name)
            .ToArray();
        var findings = Finding.NotChecked(facts.Started.Where(member => member.Metrics?.Version is null)).ToList();
        if (versions.Length > 1)
        {
            var list = versions.Select(names => $"{names.Key} on {string.Join(", ", names)}");
            findings.Insert(
                0,
                Finding.Problem(
                    $"the members run different versions: {string.Join("; ", list)}",
                    "Finish the upgrade: install one version everywhere, and restart one member at a time."
                )
            );
        }

        return findings.Count > 0 ? findings : [Finding.Ok($"every member runs {versions[0].Key}")];
    }

    /// <summary>Returns the members that have not applied what another member knew to be chosen earlier.</summary>
    internal static IEnumerable<(MemberFacts Member, long Slots)> FindLagging(IReadOnlyList<MemberFacts> members)
    {
        var chosenEarlier = members.Max(member => member.Earlier?[Chosen]);
        var chosen = members.Max(member => member[Chosen]) ?? chosenEarlier;
        return members
            .Where(member => member[Applied] < chosenEarlier)
            .Select(member => (member, (long)(chosen - member[Applied])!.Value));
    }

    private static Finding? CheckMember(MemberFacts member, int tolerance)
    {
        if (member.Entry is { Name: "" } pending)
        {
            return Finding.Problem(
                $"the member {member.Name} at {pending.PeerUrls[0]} was added but has not joined",
                $"Start it, or run 'paxosctl member remove {member.Name}'."
            );
        }

        if (member.Metrics is null)
        {
            var risk = member.Entry switch
            {
                { IsReplica: true } => "; it is a read replica, so the quorum is not affected",
                _ when tolerance == 0 => "; the cluster tolerates no further failure",
                _ => "",
            };
            var replace =
                tolerance < 0
                    ? ""
                    : " If its disk is lost, start it on an empty directory: it replaces itself.";
            return Finding.Problem(
                $"{member.Name} does not answer ({member.Failure}){risk}",
                $"Start it, or check its log and the route to {member.Endpoint?.Authority ?? "it"}.{replace}"
            );
        }

        return member.HasLeader
            ? null
            : Finding.Problem(
                $"{member.Name} has no leader",
                "Check that a majority runs, and that its peer ports are reachable both ways."
            );
    }
}
