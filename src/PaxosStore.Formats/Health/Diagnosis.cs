using PaxosStore.Kv.Machine;

namespace PaxosStore.Formats.Health;

/// <summary>The subject of a <see cref="Problem"/>.</summary>
public enum Topic
{
    /// <summary>Members that do not take part in decisions.</summary>
    Quorum,

    /// <summary>Members that are behind.</summary>
    Lag,

    /// <summary>The quota.</summary>
    Space,

    /// <summary>Active alarms, and the standby of a migration.</summary>
    Alarms,

    /// <summary>Certificates that expire.</summary>
    Certificates,

    /// <summary>Scheduled backups.</summary>
    Backup,
}

/// <summary>A condition that needs an operator.</summary>
/// <param name="Topic">Its subject.</param>
/// <param name="Title">What is wrong. It never begins with a member's name, so a display may capitalize it.</param>
/// <param name="Remedy">What to do, in whole sentences.</param>
/// <param name="Command">The command that the remedy ends with, if it can succeed now.</param>
public sealed record Problem(Topic Topic, string Title, string Remedy, string? Command = null)
{
    /// <summary>Gets whether the cluster refuses writes because of it.</summary>
    public bool StopsWrites { get; init; }
}

/// <summary>
/// Finds the problems of a cluster, for <c>paxosctl status</c>, <c>paxosctl doctor</c> and the dashboard. Without a
/// quorum it advises nothing that needs one.
/// </summary>
public static class Diagnosis
{
    /// <summary>The remedy for a member's certificate that has expired or soon will.</summary>
    public const string RenewCertificate =
        "Renew it, for example with 'paxosctl tls renew', and copy it over the old file. Members need no restart.";

    /// <summary>The number of intervals after which a scheduled backup is overdue.</summary>
    public const int MissedBackups = 2;

    private const double AlmostFull = 0.8;
    private const string AfterQuorum = "Restore the quorum first.";

    private static readonly TimeSpan ExpiryWarning = TimeSpan.FromDays(30);

    /// <summary>Returns the problems, those that stop writes first.</summary>
    public static IReadOnlyList<Problem> Of(ClusterCondition cluster)
    {
        ArgumentNullException.ThrowIfNull(cluster);
        var answering = cluster.Members.Where(member => member.Failure is null);
        Problem?[] problems =
        [
            CheckQuorum(cluster),
            CheckStandby(cluster),
            .. cluster.Alarms.Select(alarm => Explain(alarm.Kind, alarm.Member, cluster)),
            .. cluster.Members.Select(member => CheckMember(member, cluster)),
            .. answering.Select(CheckProgress),
            CheckQuota(cluster),
            .. cluster.Certificates.Select(CheckCertificate),
            .. answering.Select(member => CheckBackups(member, cluster)),
        ];
        return [.. problems.OfType<Problem>()];
    }

    private static Problem? CheckQuorum(ClusterCondition cluster)
    {
        if (cluster.HasQuorum)
        {
            return null;
        }

        // A member that waits for a place can't become a new cluster.
        var best = cluster
            .Members.Where(member => member is { Failure: null, LacksVote: false, AppliedSlot: > 0 })
            .MaxBy(member => member.AppliedSlot);
        var survivor = best is null
            ? ""
            : $" Of the members that answer, {best.Name} has the most data (slot {best.AppliedSlot}).";
        return new Problem(
            Topic.Quorum,
            "the cluster has no quorum",
            "Start the stopped members with their data, and check the network between their peer ports. If a majority "
                + $"is permanently lost, see 'paxosctl recover --help'.{survivor}"
        )
        {
            StopsWrites = true,
        };
    }

    private static Problem? CheckStandby(ClusterCondition cluster)
    {
        var problem = new Problem(
            Topic.Alarms,
            "the cluster is on standby for a migration from etcd",
            "If no migration is running, run 'paxosctl migrate etcd' again. After a crash of paxosctl, 'paxosctl "
                + "migrate thaw' returns to etcd, and 'paxosctl migrate switch' ends the move."
        )
        {
            StopsWrites = true,
        };
        return cluster.IsStandby ? NeedsQuorum(problem, cluster) : null;
    }

    private static Problem Explain(AlarmKind alarm, string member, ClusterCondition cluster)
    {
        var problem =
            alarm == AlarmKind.NoSpace
                ? new Problem(
                    Topic.Alarms,
                    "alarm NOSPACE: the store refuses new data",
                    "An alarm that a client raised needs 'paxosctl alarm disarm'. Otherwise raise the quota on every "
                        + "member, or delete keys and compact the history.",
                    $"paxosctl compact {cluster.Revision}"
                )
                : new Problem(
                    Topic.Alarms,
                    $"alarm CORRUPT: the state of {member} differs from the others",
                    "If alarms name a majority, restore the last good backup. Otherwise keep that member's directory, "
                        + "start it on a new one, and disarm the alarm.",
                    "paxosctl alarm disarm"
                );
        return NeedsQuorum(problem with { StopsWrites = true }, cluster);
    }

    private static Problem? CheckMember(MemberCondition member, ClusterCondition cluster) =>
        member switch
        {
            { IsPending: true } => new Problem(
                Topic.Quorum,
                $"member {member.Name} was added but has not joined",
                cluster.HasQuorum ? "Start it, or remove it." : "It can join once the cluster has a quorum.",
                cluster.HasQuorum ? $"paxosctl member remove {member.Name}" : null
            ),
            { Failure: { } failure } => new Problem(
                Topic.Quorum,
                $"member {member.Name} does not answer ({failure}){DescribeRisk(member, cluster)}",
                "Start it, or check its log and the network."
                    + (cluster.HasQuorum ? " If its disk is lost, start it on an empty one: it replaces itself." : "")
            ),
            { IsDiskFull: true } => new Problem(
                Topic.Quorum,
                $"the disk of {member.Name} is full",
                "Free space on that disk. The member then continues without a restart."
            ),
            { LacksVote: true } => new Problem(
                Topic.Quorum,
                $"member {member.Name} cannot vote yet",
                "It waits for a place in the cluster, or for its promotion to be done; its log says for what. Stop no "
                    + "other member until it votes."
            ),
            { AwaitsPromotion: true } when cluster.HasQuorum => new Problem(
                Topic.Quorum,
                $"member {member.Name} waits for its promotion",
                "A replacement, or a member from 'member add' without --learner, gets its vote once it has caught up. "
                    + "Promote any other, or remove it.",
                $"paxosctl member promote {member.Name}"
            ),

            // Without a quorum no member has a leader, and that is a problem of its own.
            { LacksLeader: true } when cluster.HasQuorum => new Problem(
                Topic.Quorum,
                $"member {member.Name} has no leader",
                "Check that the peer ports are reachable both ways."
            ),
            _ => null,
        };

    private static string DescribeRisk(MemberCondition member, ClusterCondition cluster) =>
        member.IsVoter && cluster is { HasQuorum: true, Tolerance: 0 }
            ? "; the cluster tolerates no further failure"
            : "";

    private static Problem? CheckProgress(MemberCondition member) =>
        member switch
        {
            { StuckSlot: { } slot } => new Problem(
                Topic.Lag,
                $"member {member.Name} has been applying slot {slot} for over a minute",
                "Read its log, and check its CPU and memory."
            ),
            { Lag: > 0 } => new Problem(
                Topic.Lag,
                $"member {member.Name} is {Units.Count(member.Lag, "log slot")} behind",
                "A member that has just started catches up by itself. Otherwise check its CPU, its disk and its "
                    + "connection to the leader."
            ),
            _ => null,
        };

    private static Problem? CheckQuota(ClusterCondition cluster)
    {
        if (cluster.QuotaBytes is not { } quota || cluster.UsedBytes <= quota * AlmostFull)
        {
            return null;
        }

        var problem = new Problem(
            Topic.Space,
            $"the data takes {Units.Size(cluster.UsedBytes)} of a quota of {Units.Size(quota)}",
            "Raise --quota-backend-bytes on every member, or delete keys and compact the history.",
            $"paxosctl compact {cluster.Revision}"
        );
        return NeedsQuorum(problem, cluster);
    }

    private static Problem? CheckCertificate(CertificateCondition certificate) =>
        certificate.TimeLeft >= ExpiryWarning
            ? null
            : new Problem(
                Topic.Certificates,
                $"{certificate.Name} {certificate.Expiry}",
                certificate.IsAuthority
                    ? "Create a new CA, trust both CAs on every member, and then replace all certificates."
                    : RenewCertificate
            );

    private static Problem? CheckBackups(MemberCondition member, ClusterCondition cluster)
    {
        if (member.Backups is not { } backups || backups.Age <= MissedBackups * backups.Interval)
        {
            return null;
        }

        var problem = new Problem(
            Topic.Backup,
            backups.Age is { } age
                ? $"the last backup of {member.Name} is {Units.Duration(age.TotalSeconds)} old, but its interval is "
                    + Units.Duration(backups.Interval.TotalSeconds)
                : $"member {member.Name} has no backup yet",
            "Its log gives the reason after 'a scheduled backup failed'. Check that --backup-dir is writable and has "
                + "room. Until then, save one yourself.",
            "paxosctl snapshot save FILE"
        );
        return NeedsQuorum(problem, cluster);
    }

    private static Problem NeedsQuorum(Problem problem, ClusterCondition cluster) =>
        cluster.HasQuorum ? problem : problem with { Remedy = AfterQuorum, Command = null };
}
