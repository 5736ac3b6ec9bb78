using PaxosStore.Client;
using PaxosStore.Formats;
using PaxosStore.Formats.Health;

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

        var findings = facts.Problems(Topic.Quorum).ToList();
        if (facts.Directory.Failure is { Error: not StoreError.Unavailable } refused)
        {
            findings.Add(Finding.Unknown("the member list is unavailable", refused));
        }

        var cluster = facts.Condition;
        var summary = $"{cluster.WorkingVoters} of {Units.Count(cluster.Voters, "voting member")} with a leader";
        return findings.DefaultIfEmpty(
            Finding.Ok($"{summary}; the cluster tolerates {Units.Count(cluster.Tolerance, "failure")}")
        );
    }

    internal static IEnumerable<Finding> CheckLag(ClusterFacts facts) =>
        facts
            .Problems(Topic.Lag)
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
}
