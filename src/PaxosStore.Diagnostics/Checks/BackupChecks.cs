using static PaxosStore.Diagnostics.Finding;

namespace PaxosStore.Diagnostics.Checks;

/// <summary>Checks that the members take backups, and that those reach the bucket.</summary>
internal static class BackupChecks
{
    // The number of intervals after which a scheduled backup is overdue.
    private const int MissedBackups = 2;

    public static IEnumerable<Finding> CheckSchedules(Diagnosis cluster)
    {
        var scheduled = cluster.Reporting.Where(found => found.Status.Backups is not null).ToList();
        var findings = scheduled
            .Select(found => CheckBackup(cluster, found.Member, found.Status))
            .OfType<Finding>()
            .Concat(cluster.NotChecked());
        if (scheduled.Count > 0)
        {
            var (member, status) = scheduled.MinBy(found => found.Status.Backups?.Age ?? TimeSpan.MaxValue);
            var age = Units.Duration(status.Backups?.Age?.TotalSeconds ?? 0);
            return findings.DefaultIfEmpty(Ok($"the newest verified backup is {age} old, on {member.Name}"));
        }

        var problem = Problem(
            "no member has a backup schedule",
            "Start the members with --backup-dir, or run 'paxosctl snapshot save' regularly."
        );
        return findings.DefaultIfEmpty(problem with { IsSetup = true });
    }

    public static IEnumerable<Finding> CheckBucket(Diagnosis cluster)
    {
        var uploaders = cluster.Reporting.Where(found => found.Status.Bucket is not null).ToList();
        if (uploaders.Count == 0)
        {
            return cluster.NotChecked().DefaultIfEmpty(Ok("no member has a bucket, so backups stay on their hosts"));
        }

        var failures =
            from found in uploaders
            where found.Status.Bucket?.Error is not null
            select Problem(
                $"member {found.Member.Name} can't upload backups: {found.Status.Bucket?.Error}",
                "It tries again within a minute. Requests and the backups in --backup-dir go on.",
                found.Member
            );

        // Each member looks at the bucket only when its turn comes, so the most recent look counts.
        var age = uploaders.Min(found => found.Status.Bucket?.Age);
        var limit = MissedBackups * uploaders.Min(found => found.Status.Bucket.GetValueOrDefault().Interval);
        var message = age is { TotalSeconds: var seconds }
            ? $"the newest backup in the bucket is {Units.Duration(seconds)} old"
            : "the bucket has no backup of this cluster yet";
        if ((age ?? uploaders.Max(found => found.Status.Process.Uptime)) <= limit)
        {
            return failures.DefaultIfEmpty(age is null ? Unknown(message, mayPass: true) : Ok(message));
        }

        var advice = "Look for 'failed' in the members' logs. If they have none, the link to the bucket is too slow.";
        return failures.Prepend(cluster.NeedsQuorum(Problem(message, advice)));
    }

    private static Finding? CheckBackup(Diagnosis cluster, MemberCondition member, MemberStatus status)
    {
        var (interval, age, hasFailed) = status.Backups.GetValueOrDefault();
        if (age <= MissedBackups * interval)
        {
            return null;
        }

        if (age is null && !hasFailed && status.Process.Uptime <= MissedBackups * interval)
        {
            return Unknown($"member {member.Name} has not finished its first backup", mayPass: true);
        }

        var problem = Problem(
            age is { TotalSeconds: var seconds }
                ? $"the last backup of {member.Name} is {Units.Duration(seconds)} old, but its interval is "
                    + Units.Duration(interval.TotalSeconds)
                : $"member {member.Name} has no backup yet",
            "Its log gives the reason after 'a scheduled backup failed'. Check that --backup-dir is writable and has "
                + "room. Until then, save one yourself.",
            member
        );
        return cluster.NeedsQuorum(problem with { Command = "paxosctl snapshot save FILE" });
    }
}
