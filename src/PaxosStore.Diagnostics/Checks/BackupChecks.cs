using PaxosStore.Platform.Options;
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
            return NewestBackup.FindLocal(cluster) is { } newest
                ? findings.DefaultIfEmpty(Ok($"the newest verified backup {Describe(cluster, newest)}"))
                : findings;
        }

        var problem = Problem(
            "no member has a backup schedule",
            $"Start the members with {cluster.Options.Of("backup-dir")}, or run 'paxosctl snapshot save' "
                + "regularly."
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
                "It tries again within a minute. "
                    + $"Requests and the backups in {cluster.Options.Of("backup-dir")} go on.",
                found.Member
            );

        var newest = NewestBackup.FindUploaded(cluster);
        var age = newest?.Age;
        var limit = MissedBackups * uploaders.Min(found => found.Status.Bucket.GetValueOrDefault().Interval);
        var message = newest is not null
            ? $"the newest backup in the bucket {Describe(cluster, newest)}"
            : "the bucket has no backup of this cluster";
        if ((age ?? uploaders.Max(found => found.Status.Process.Uptime)) <= limit)
        {
            return failures.DefaultIfEmpty(age is null ? Unknown(message, mayPass: true) : Ok(message));
        }

        var advice = "Look for 'failed' in the members' logs. If they have none, the link to the bucket is too slow.";
        return failures.Prepend(cluster.NeedsQuorum(Problem(message, advice)));
    }

    private static string Describe(Diagnosis cluster, NewestBackup backup) =>
        $"is {Units.Duration(backup.Age.TotalSeconds)} old: revision {backup.Revision}"
        + $"{(cluster.State is { } state ? $" of {state.Revision}" : "")}, {backup.Location}";

    private static Finding? CheckBackup(Diagnosis cluster, MemberCondition member, MemberStatus status)
    {
        var (interval, age, error) = status.Backups.GetValueOrDefault();
        if (age <= MissedBackups * interval)
        {
            return null;
        }

        if (age is null && error is null && status.Process.Uptime <= MissedBackups * interval)
        {
            return Unknown($"member {member.Name} has not finished its first backup", mayPass: true);
        }

        var problem = Problem(
            age is { TotalSeconds: var seconds }
                ? $"the last backup of {member.Name} is {Units.Duration(seconds)} old, but its interval is "
                    + Units.Duration(interval.TotalSeconds)
                : $"member {member.Name} has no backup yet",
            "Its log gives the reason after 'a scheduled backup failed'. Check that "
                + $"{cluster.Options.Of("backup-dir")} is writable and has free space. Until then, save one yourself.",
            member
        );
        return cluster.NeedsQuorum(problem with { Command = "paxosctl snapshot save FILE" });
    }
}
