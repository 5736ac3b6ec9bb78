using PaxosStore.Cli.Commands;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Output;

namespace PaxosStore.Cli.Doctor;

/// <summary>Checks disks, the quota, alarms and backups.</summary>
internal static class StorageChecks
{
    private const string Flushes = "etcd_disk_wal_fsync_duration_seconds";
    private const string Size = "etcd_mvcc_db_total_size_in_bytes";
    private const string Quota = "etcd_server_quota_backend_bytes";
    private const string FreeBytes = "paxosstore_disk_free_bytes";
    private const string BackupAge = "paxosstore_backup_age_seconds";

    // The limit of the alert etcdHighFsyncDurations. A few slow flushes, as during a start, are normal.
    private const double SlowFlushSeconds = 0.5;
    private const int MinSlowFlushes = 3;
    private const double MaxQuotaShare = 0.8;
    private const long JournalBytes = 64 << 20;

    internal static IEnumerable<Finding> CheckFlushes(ClusterFacts facts)
    {
        var measured = facts.With(Flushes + "_count").ToArray();
        var findings = measured
            .Select(sample => CheckFlushes(sample.Member, sample.Value))
            .OfType<Finding>()
            .Concat(Finding.NotChecked(facts.Without(Flushes + "_count")))
            .ToList();
        var slowest = measured.Max(sample => sample.Member[Flushes + "_sum"] / sample.Value) ?? 0;
        return findings.DefaultIfEmpty(
            Finding.Ok($"a flush takes {Format.Duration(slowest)} on average on the slowest disk")
        );
    }

    internal static IEnumerable<Finding> CheckSpace(ClusterFacts facts)
    {
        var findings = new List<Finding>();
        var size = facts.Started.Max(member => member[Size]) ?? 0;
        var quota = facts.Started.Min(member => member[Quota]) ?? double.PositiveInfinity;
        var usage =
            $"the data takes {Format.Size(size)}"
            + (double.IsFinite(quota) ? $" of a quota of {Format.Size(quota)}" : " and has no quota");
        if (size > quota * MaxQuotaShare)
        {
            var revision = facts.Started.Min(member => member["etcd_debugging_mvcc_current_revision"]);
            findings.Add(
                Finding.Problem(
                    usage,
                    $"Delete keys and discard their history with 'paxosctl compact {revision:0}', set "
                        + "--auto-compaction-retention, or raise --quota-backend-bytes on every member."
                )
            );
        }

        // A member needs room for its next snapshot and the log until then.
        var needed = (2 * size) + JournalBytes;
        foreach (var (member, free) in facts.With(FreeBytes).Where(sample => sample.Value < needed))
        {
            findings.Add(
                Finding.Problem(
                    $"the disk of {member.Name} has only {Format.Size(free)} free",
                    $"Free at least {Format.Size(needed - free)} on the disk of its data directory."
                )
            );
        }

        findings.AddRange(Finding.NotChecked(facts.Without(FreeBytes).Union(facts.Without(Size))));
        var leastFree = facts.Started.Min(member => member[FreeBytes]) ?? 0;
        return findings.DefaultIfEmpty(Finding.Ok($"{usage}; every disk has at least {Format.Size(leastFree)} free"));
    }

    internal static IEnumerable<Finding> CheckAlarms(ClusterFacts facts)
    {
        if (facts.Status.Failure is { } failure)
        {
            return [Finding.Unknown("the alarms can't be read", failure)];
        }

        var directory = facts.Directory.Value ?? new MemberDirectory([]);
        return facts
            .Status.Value!.Errors.Where(error => error.Contains("alarm:", StringComparison.Ordinal))
            .Select(alarm =>
                Finding.Problem(
                    $"an alarm is active: {StatusCommand.NameMembers(alarm, directory)}",
                    alarm.Contains("NOSPACE", StringComparison.Ordinal)
                        ? "The store refuses new data. Delete keys and compact, or raise the quota. If a client raised "
                            + "the alarm, run 'paxosctl alarm disarm'."
                        : "Start the named member on a new directory, where it replaces itself. Then run 'paxosctl alarm disarm'."
                )
            )
            .DefaultIfEmpty(Finding.Ok("no alarm is active"));
    }

    internal static IEnumerable<Finding> CheckBackups(ClusterFacts facts)
    {
        var scheduled = facts.With(BackupAge).ToArray();
        var findings = scheduled.Select(sample => CheckBackup(sample.Member, sample.Value)).OfType<Finding>().ToList();
        findings.AddRange(Finding.NotChecked(facts.Started.Where(member => member.Metrics is null)));
        if (findings.Count > 0)
        {
            return findings;
        }

        if (scheduled.Length == 0)
        {
            const string Advice =
                "Start the members with --backup-dir. If you run 'paxosctl snapshot save' yourself, use --skip backup.";
            return [Finding.Problem("no member has a backup schedule", Advice)];
        }

        var (newest, age) = scheduled.MinBy(sample => sample.Value);
        return [Finding.Ok($"the newest verified backup is {Format.Duration(age)} old, on {newest.Name}")];
    }

    private static Finding? CheckFlushes(MemberFacts member, double count)
    {
        var slow = CountSlowFlushes(member.Metrics!);
        var recent = count - (member.Earlier?[Flushes + "_count"] ?? 0);
        var recentSlow = slow - CountSlowFlushes(member.Earlier!);

        // A long uptime dilutes the share, so a disk that is slow right now counts too.
        var isSlowNow = recentSlow > 0 && recentSlow >= recent / 2;
        if (slow < MinSlowFlushes || (slow <= count / 100 && !isSlowNow))
        {
            return null;
        }

        return Finding.Problem(
            $"{slow} of {count} flushes on {member.Name} since its start took more than "
                + $"{Format.Duration(SlowFlushSeconds)}",
            "Every write waits for a flush. Move its data directory to a local SSD that no busy program shares."
        );
    }

    private static double CountSlowFlushes(MetricsPage metrics)
    {
        var fast = metrics
            .GetSeries(Flushes + "_bucket", "le")
            .Where(bucket => MetricsPage.ParseNumber(bucket.Label) >= SlowFlushSeconds)
            .Min(bucket => (double?)bucket.Value);
        return (metrics[Flushes + "_count"] - fast) ?? 0;
    }

    private static Finding? CheckBackup(MemberFacts member, double age)
    {
        const string Advice =
            "Its log gives the reason after 'a scheduled backup failed'. Check that --backup-dir is writable and has "
            + "room. Until then, run 'paxosctl snapshot save FILE'.";
        var interval = member["paxosstore_backup_interval_seconds"] ?? 0;
        var failures = (long)(member["paxosstore_backup_failures_total"] ?? 0);
        var isOverdue = age > 2 * interval;
        if (member["paxosstore_has_backup"] == 0)
        {
            return failures > 0 || isOverdue
                ? Finding.Problem(
                    $"{member.Name} has no backup, after {Format.Count(failures, "failed attempt")}",
                    Advice
                )
                : Finding.Unknown($"{member.Name} has not finished its first backup", "Run doctor again later.");
        }

        return isOverdue
            ? Finding.Problem(
                $"the last backup of {member.Name} is {Format.Duration(age)} old, but its interval is "
                    + $"{Format.Duration(interval)}",
                Advice
            )
            : null;
    }
}
