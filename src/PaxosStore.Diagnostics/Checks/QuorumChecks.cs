using PaxosStore.Platform.Options;
using static PaxosStore.Diagnostics.Diagnosis;
using static PaxosStore.Diagnostics.Finding;

namespace PaxosStore.Diagnostics.Checks;

/// <summary>Checks that the members belong to one cluster, reach each other, and vote.</summary>
internal static class QuorumChecks
{
    public static IEnumerable<Finding> Check(Diagnosis cluster)
    {
        Finding?[] findings =
        [
            CheckClusters(cluster),
            .. CheckCopies(cluster),
            cluster.HasQuorum ? null : ExplainNoQuorum(cluster),
            .. cluster.Members.Select(member => CheckMember(cluster, member)),
            .. CheckUnlisted(cluster),
            .. CheckLinks(cluster),
            CheckLeaders(cluster),
            cluster.IsToleranceExact ? null : ExplainUnknownTolerance(cluster),
        ];
        var voters = $"{cluster.WorkingVoters} of {Units.Count(cluster.Voters, "voting member")} with a leader";
        return findings
            .OfType<Finding>()
            .DefaultIfEmpty(Ok($"{voters}; the cluster tolerates {Units.Count(cluster.Tolerance, "failure")}"));
    }

    /// <summary>Lists the members of earlier generations that may still serve.</summary>
    public static IEnumerable<Finding> CheckFencing(Diagnosis cluster)
    {
        if (cluster.State is not { FormerMembers: var former })
        {
            return [Unknown("not checked: no member has caught up", mayPass: true)];
        }

        if (former.Count == 0)
        {
            return [Ok("no known member of an earlier generation is left")];
        }

        var problem = Problem(
            $"{Units.Count(former.Count, "former member")} may still serve old data: {string.Join(", ", former)}",
            "This cluster has replaced theirs by a recovery or a restore. It keeps calling them, and fences each one "
                + "that answers. Keep their clients away until then. Strike a member off once its data is gone, or its "
                + "data directory has the file 'fenced'."
        );
        var names = string.Join(' ', former.Select(member => SafeText.Quote(member.Name)).Distinct());
        return [problem with { Command = cluster.HasQuorum ? $"paxosctl member forget {names}" : null }];
    }

    private static Finding? CheckClusters(Diagnosis cluster)
    {
        var asked = cluster.Observations.Select(seen => seen.Own).Where(own => own.HasStarted).ToList();
        var clusters = asked
            .Select(own => new Stranger(own.ClusterId, own.Name, WaitReason: null))
            .Concat(cluster.Members.Select(member => member.Stranger).OfType<Stranger>())
            .Where(process => process.WaitReason is null)
            .Distinct()
            .GroupBy(process => process.ClusterId, process => process.Name)
            .Select(names => $"{names.Key:x} with {string.Join(", ", names.Order(StringComparer.Ordinal))}")
            .ToList();
        if (clusters.Count < 2)
        {
            return null;
        }

        var reference = cluster.Reference.Own;
        var replaced = asked.Where(own => reference.Generation.IsLaterThan(own.Generation)).Select(own => own.Name);
        var advice = string.Join(", ", replaced.Distinct()) is { Length: > 0 } names
            ? $"{reference.ClusterId:x} has replaced the cluster of {names} by a recovery or a restore. Stop those "
                + "members now, and keep their directories (docs/operate/recovery.md)."
            : $"Check the endpoints and each member's {cluster.Options.Of("initial-cluster")}. If one cluster was "
                + "bootstrapped by mistake, stop its members, and keep their directories.";
        var problem = Problem(
            $"{clusters.Count} different clusters answer: {string.Join("; ", clusters)}",
            $"Clients that reach both see different data. {advice}"
        );
        return problem with { MemberIds = [.. asked.Select(own => own.Id)] };
    }

    private static IEnumerable<Finding> CheckCopies(Diagnosis cluster) =>
        from own in cluster.Observations.Select(seen => seen.Own)
        where own.ClusterId != 0
        group own by (own.ClusterId, own.Id) into copies
        let processes = copies.DistinctBy(own => own.Incarnation).Count()
        where processes > 1
        select Problem(
            $"{processes} processes answer as member {copies.First().Name}",
            "Its data directory or its machine was copied. Stop the copy, and never start it with that directory."
        ) with
        {
            MemberIds = [copies.Key.Id],
            MayPass = true,
        };

    /// <summary>A member asks its peers only after its start.</summary>
    private static Finding ExplainNoQuorum(Diagnosis cluster)
    {
        if (!cluster.Reference.Own.HasStarted)
        {
            return Unknown(
                "no member that answers has started, so the quorum is unknown; ask the others",
                mayPass: true
            );
        }

        var problem = ExplainColdStart(cluster)
            ?? Problem(
                "the cluster has no quorum",
                "Start the stopped members with their data, unless their logs say that they are fenced. Check the "
                    + $"network between their peer ports.{AdviseOnRecovery(cluster)}"
            );
        return problem with { StopsWrites = true, MayPass = true };
    }

    private static Finding? ExplainColdStart(Diagnosis cluster)
    {
        var waiting = cluster.Reporting.Where(found => found.Status.AwaitedStandbys.Count > 0).ToList();
        if (waiting.Count < cluster.Quorum)
        {
            return null;
        }

        var standbys = string.Join(", ", waiting.SelectMany(found => found.Status.AwaitedStandbys).Distinct());
        var problem = Problem(
            $"the voters have just started, and elect no leader until the standby {standbys} answers",
            "The standby may have taken over while they were down, so repair the link to it, or start it. If you are "
                + $"sure that it has not taken over, run this as root on the host of {waiting[0].Member.Name}.",
            waiting.Select(found => found.Member)
        );
        return problem with { Command = "paxosctl start-without-standby" };
    }

    /// <summary>A recovery beside a majority that is only cut off would make two clusters.</summary>
    private static string AdviseOnRecovery(Diagnosis cluster)
    {
        var stopped = cluster.Members.Where(member => member.IsVoter && HasStopped(member)).ToList();
        if (cluster.Voters - stopped.Count >= cluster.Quorum)
        {
            var silent = cluster.Members.Where(member => member is { IsVoter: true, Status: null }).Except(stopped);
            return silent.FirstOrDefault() switch
            {
                null => "",
                { Port: null } => " Silent members may still serve elsewhere: ask them with 'paxosctl doctor'.",
                _ => $" Find out whether the hosts of {Names(silent)} are down: if they are only cut off, they may "
                    + "still serve. docs/operate/incidents.md has the next steps.",
            };
        }

        var best = cluster
            .Reporting.Where(found => !found.Status.LacksVote)
            .OrderBy(found => -found.Status.AppliedSlot);
        var survivor = best.Select(found =>
            $" Of the members that answer, {found.Member.Name} has the most data (slot {found.Status.AppliedSlot})."
        );
        return $" Only if the disks of {Names(stopped)} are permanently lost, see 'paxosctl offline recover --help'."
            + survivor.FirstOrDefault();

        static bool HasStopped(MemberCondition member) =>
            member is { IsUnreachable: true } and ({ Port.Fault: PortFault.Refused } or { Stranger.ClusterId: 0 });
    }

    private static Finding ExplainUnknownTolerance(Diagnosis cluster)
    {
        var silent = cluster.Reachable.Where(member => member is { IsVoter: true, Status: null }).ToList();
        var cause = silent.Count > 0 ? $"there is no recent status of {Names(silent)}" : "some links are untested";
        return Unknown(
            $"the cluster tolerates at least {Units.Count(cluster.Tolerance, "failure")}; {cause}",
            mayPass: true
        );
    }

    private static string DescribeMargin(Diagnosis cluster, params MemberCondition[] members) =>
        members.All(member => member.IsVoter) && cluster is { HasQuorum: true, Tolerance: 0, IsToleranceExact: true }
            ? "; the cluster tolerates no further failure"
            : "";

    private static Finding? CheckMember(Diagnosis cluster, MemberCondition member) =>
        FindFault(cluster, member) is var (fault, advice)
            ? Problem(fault + DescribeMargin(cluster, member), advice, member) with
            {
                Command =
                    member.IsPending && cluster.HasQuorum
                        ? $"paxosctl member remove {SafeText.Quote(member.Name)}"
                        : null,
                MayPass =
                    member
                        is { IsUnreachable: false, Status: not { Storage.Level: DiskLevel.Full } }
                            or { IsUnreachable: true, Status.Process.Uptime.TotalSeconds: < 10 },
            }
            : null;

    private static (string Fault, string Advice)? FindFault(Diagnosis cluster, MemberCondition member) =>
        member switch
        {
            { Status.WaitReason: { } reason } => DescribeWait(member.Name, reason),
            { Stranger.WaitReason: { } reason } => DescribeWait(member.Name, reason),
            { Stranger: { } other } => (
                $"another member answers at the address of {member.Name}",
                $"It is '{other.Name}' of cluster {other.ClusterId:x}. Check its flags and its data directory."
            ),
            { IsPending: true } => (
                $"member {member.Name} was added but has not joined",
                cluster.HasQuorum ? "Start it, or remove it." : "It can join once the cluster has a quorum."
            ),
            { IsUnreachable: true } => (
                $"member {member.Name} does not answer on its peer port",
                ExplainSilence(member, cluster.HasQuorum)
            ),
            { Status.Storage.Level: DiskLevel.Full } => (
                $"the disk of {member.Name} is full",
                "Free space on that disk. The member then continues without a restart."
            ),
            { Status.Storage.IsDatabaseDown: true } => (
                $"the database of {member.Name} is down",
                "Start the database of its journal. The member's log has the error."
            ),
            { Status.LacksVote: true } => (
                $"member {member.Name} cannot vote yet",
                "It waits for its promotion to be done. Stop no other member until it votes."
            ),
            { Info: { IsNonVoting: true, IsReplica: false } } when cluster.HasQuorum => (
                $"member {member.Name} waits for its promotion",
                "A replacement, or a member from 'member add' without --learner, gets its vote once it has caught up, "
                    + "unless its log says why not. "
                    + $"Promote any other with 'paxosctl member promote {SafeText.Quote(member.Name)}', or remove it."
            ),

            // Without a quorum no member has a leader or catches up, and that is a problem of its own.
            { Status.LeaderId: 0 } when cluster.HasQuorum => (
                $"member {member.Name} has no leader",
                cluster.IsCutFromLeader(member)
                    ? "It serves no client until it reaches the leader."
                    : "Check that the peer ports are reachable both ways."
            ),
            { Status: { State: null } } when cluster.HasQuorum => (
                $"member {member.Name} has not caught up since its start",
                "It catches up by itself. Stop no other member until then."
            ),
            { Port: { } port } => (
                $"member {member.Name} does not answer on its client port ({port.Reason})",
                "Check that it runs, and check its certificate and the network."
            ),
            _ => null,
        };

    private static (string Fault, string Advice) DescribeWait(string name, string reason) =>
        (
            $"member {name} has not started: {reason}",
            "If this lasts, remove that cause; its log has more. Stop no other member until it votes."
        );

    /// <summary>Peers only know that a member is silent. Its client port tells why.</summary>
    private static string ExplainSilence(MemberCondition member, bool hasQuorum)
    {
        var remedy =
            "Start it, or check its log and the network."
            + (hasQuorum ? " If its disk is lost, start it on an empty one: it replaces itself." : "");
        return member switch
        {
            { Status: not null } => "It runs, so check the network and the certificates between the peer ports.",
            { Port.Fault: PortFault.Refused } => $"It has stopped: nothing listens on its client port. {remedy}",
            { Port.Fault: PortFault.Silent } =>
                $"It hangs, or its host is down or cut off: its client port is silent too. {remedy}",
            _ => remedy,
        };
    }

    /// <summary>Reports the processes that have answered, and that no finding about a member covers.</summary>
    private static IEnumerable<Finding> CheckUnlisted(Diagnosis cluster) =>
        from own in cluster.Observations.Select(seen => seen.Own).DistinctBy(own => (own.ClusterId, own.Id))
        where !own.HasStarted || own.ClusterId == cluster.Reference.Own.ClusterId
        where !cluster.Members.Any(member => ReferenceEquals(member.Status, own) || member.Stranger?.Name == own.Name)
        let problem = own.WaitReason is { } reason
            ? DescribeWait(own.Name, reason)
            : (
                Fault: $"member {own.Name} answers, but is not in the member list",
                Advice: "It was removed or replaced. Stop it, and take its address from the clients."
            )
        select Problem(problem.Fault, problem.Advice) with
        {
            MemberIds = [own.Id],
            MayPass = true,
        };

    /// <summary>Members without a vote need no links to each other.</summary>
    private static IEnumerable<Finding> CheckLinks(Diagnosis cluster)
    {
        var members = cluster.Reachable.ToList();
        foreach (var (index, first) in members.Index())
        {
            foreach (var second in members.Skip(index + 1).Where(second => first.IsVoter || second.IsVoter))
            {
                var (there, back) = (cluster.GetLink(first.Id, second.Id), cluster.GetLink(second.Id, first.Id));
                if (there.State == LinkState.Down)
                {
                    yield return Problem(
                        $"members {first.Name} and {second.Name} cannot reach each other"
                            + DescribeMargin(cluster, first, second),
                        "Both run, so check the firewall, the routes and the certificates between their peer ports.",
                        first,
                        second
                    ) with
                    {
                        MayPass = true,
                    };
                }
                else if (there.IsSlow && back.IsSlow)
                {
                    yield return Problem(
                        $"a round trip between {first.Name} and {second.Name} takes "
                            + Units.Duration(there.RoundTrip.TotalSeconds),
                        "Writes and elections may wait for it. Check the network between them, and their CPUs.",
                        first,
                        second
                    ) with
                    {
                        MayPass = true,
                    };
                }
            }
        }
    }

    private static Finding? CheckLeaders(Diagnosis cluster)
    {
        var following = cluster.Reachable.Where(member => member.Status is { LeaderId: not 0 }).ToList();
        var groups = following
            .GroupBy(member => member.Status!.LeaderId)
            .Select(same => $"{cluster.Members.FirstOrDefault(m => m.Id == same.Key)?.Name} for {Names(same)}")
            .ToList();
        return groups.Count < 2
            ? null
            : Problem(
                $"the members name different leaders: {string.Join("; ", groups)}",
                "That is normal for a moment during an election. If it lasts, check the links between them.",
                following
            ) with
            {
                MayPass = true,
            };
    }
}
