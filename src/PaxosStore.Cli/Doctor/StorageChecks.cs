using PaxosStore.Cli.Connections;
using PaxosStore.Formats;
using PaxosStore.Formats.Health;

namespace PaxosStore.Cli.Doctor;

/// <summary>Checks disks, the quota, alarms and backups.</summary>
internal static class StorageChecks
{
    private const string Flushes = "etcd_disk_wal_fsync_duration_seconds";
    private const string FreeBytes = "paxosstore_disk_free_bytes";

    // The limit of the alert etcdHighFsyncDurations. A few slow flushes, as during a start, are normal.
    private const double SlowFlushSeconds = 0.5;
    private const int MinSlowFlushes = 3;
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
            Finding.Ok($"a flush takes {Units.Duration(slowest)} on average on the slowest disk")
        );
    }

    internal static IEnumerable<Finding> CheckSpace(ClusterFacts facts)
    {
        var findings = facts.Problems(Topic.Space).ToList();
        var (size, quota) = (facts.Condition.UsedBytes, facts.Condition.QuotaBytes);
        var usage =
            $"the data takes {Units.Size(size)}"
            + (quota is { } bytes ? $" of a quota of {Units.Size(bytes)}" : " and has no quota");

        // A member needs room for its next snapshot and the log until then.
        var needed = (2 * size) + JournalBytes;
        foreach (var (member, free) in facts.With(FreeBytes).Where(sample => sample.Value < needed))
        {
            findings.Add(
                Finding.Problem(
                    $"the disk of {member.Name} has only {Units.Size(free)} free",
                    $"Free at least {Units.Size(needed - free)} on the disk of its data directory."
                )
            );
        }

        findings.AddRange(Finding.NotChecked(facts.Without(FreeBytes).Union(facts.Without(ClusterFacts.Size))));
        var leastFree = facts.Started.Min(member => member[FreeBytes]) ?? 0;
        return findings.DefaultIfEmpty(Finding.Ok($"{usage}; every disk has at least {Units.Size(leastFree)} free"));
    }

    internal static IEnumerable<Finding> CheckAlarms(ClusterFacts facts)
    {
        if (facts.Status.Failure is { } failure)
        {
            return [Finding.Unknown("the alarms can't be read", failure)];
        }

        return facts.Problems(Topic.Alarms).DefaultIfEmpty(Finding.Ok("no alarm is active"));
    }

    internal static IEnumerable<Finding> CheckBackups(ClusterFacts facts)
    {
        var scheduled = facts.With(MemberFacts.BackupAge).ToArray();
        var findings = facts.Problems(Topic.Backup).ToList();
        findings.AddRange(
            facts
                .Started.Where(member => member.AwaitsFirstBackup)
                .Select(m => Finding.Unknown($"{m.Name} has not finished its first backup", "Run doctor again later."))
        );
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
        return [Finding.Ok($"the newest verified backup is {Units.Duration(age)} old, on {newest.Name}")];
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
                + $"{Units.Duration(SlowFlushSeconds)}",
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
}
