using PaxosStore.Kv.Machine;
using Paxosstorepb;
using static PaxosStore.Api.Common.Diagnosis;

namespace PaxosStore.Api.Common;

/// <summary>Checks disks, the quota, alarms, moves and backups.</summary>
internal static class StorageChecks
{
    /// <summary>The number of intervals after which a scheduled backup is overdue.</summary>
    public const int MissedBackups = 2;

    // A few slow flushes, as during a start, are normal.
    private const int MinSlowFlushes = 3;
    private const double AlmostFull = 0.8;

    public static IEnumerable<Finding> CheckFlushes(Diagnosis cluster)
    {
        // A long uptime dilutes the share, so a disk that is slow right now counts too.
        var problems =
            from member in cluster.Reporting
            let flushes = member.Self.Flushes
            where flushes is { Slow: >= MinSlowFlushes } && (flushes.Slow > flushes.Count / 100 || flushes.IsSlowNow)
            select Problem(
                $"{flushes.Slow} of {flushes.Count} flushes on {member.Name} since its start took more than "
                    + Units.Duration(SelfObserver.SlowFlushSeconds),
                "Every write waits for a flush. Move its data directory to a local SSD that no busy program shares.",
                member
            );
        var slowest = cluster.Reporting.Max(member => member.Self.Flushes?.MeanSeconds) ?? 0;
        return problems
            .Concat(cluster.NotChecked(self => self.Flushes is not null))
            .DefaultIfEmpty(Ok($"a flush takes {Units.Duration(slowest)} on average on the slowest disk"));
    }

    public static IEnumerable<Finding> CheckSpace(Diagnosis cluster)
    {
        if (cluster.View is not { } view)
        {
            return [WithoutState()];
        }

        var disks = cluster.Reporting.Where(member => member.Self.HasFreeBytes).ToList();
        var findings = cluster.Reporting.SelectMany(CheckDisk).Concat(cluster.NotChecked(self => self.HasFreeBytes));
        if (cluster.Reporting.Any(member => member.Self.RefusesData))
        {
            var problem = Problem(
                "the store refuses new data, because too few members have room for it",
                "Free space on their disks, or mend their snapshots. Deletes keep working."
            );
            findings = findings.Prepend(new Finding(problem) { StopsWrites = true });
        }

        var usage =
            $"the data takes {Units.Size(view.Charged.Bytes)}"
            + (
                view.Cluster.Settings.QuotaBytes is > 0 and var quota
                    ? $" of a quota of {Units.Size(quota)}"
                    : " and has no quota"
            );
        if (IsAlmostFull(view))
        {
            findings = findings.Prepend(cluster.NeedsQuorum(AdviseOnSpace(cluster, view, usage)));
        }
        else if (IsShortOfMemory(view))
        {
            var keys =
                $"the keys take {Units.Size(view.Charged.MemoryBytes)} of the "
                + $"{Units.Size(view.Cluster.Settings.MemoryBytes)} of memory that the smallest voter has for them";
            findings = findings.Prepend(cluster.NeedsQuorum(AdviseOnSpace(cluster, view, keys)));
        }

        var leastFree = disks.Min(member => (long?)member.Self.FreeBytes) ?? 0;
        return findings.DefaultIfEmpty(Ok($"{usage}; every disk has at least {Units.Size(leastFree)} free"));
    }

    public static IEnumerable<Finding> CheckAlarms(Diagnosis cluster)
    {
        if (cluster.View is not { } view)
        {
            return [WithoutState()];
        }

        Finding?[] stops = [ExplainStandby(view), .. view.Alarms.Select(alarm => Explain(alarm, cluster, view))];
        return stops
            .OfType<Finding>()
            .Select(problem => new Finding(problem) { StopsWrites = true })
            .Concat(CheckTakeover(cluster, view))
            .Concat(CheckBlockedPorts(cluster))
            .Select(cluster.NeedsQuorum)
            .DefaultIfEmpty(Ok("no alarm is active"));
    }

    public static IEnumerable<Finding> CheckBackups(Diagnosis cluster)
    {
        var scheduled = cluster.Reporting.Where(member => member.HasBackupIntervalSeconds).ToList();
        var findings = scheduled
            .Select(member => CheckBackup(member, cluster))
            .OfType<Finding>()
            .Concat(cluster.NotChecked());
        if (scheduled.MinBy(member => member.BackupAgeSeconds) is { } newest)
        {
            var age = Units.Duration(newest.BackupAgeSeconds);
            return findings.DefaultIfEmpty(Ok($"the newest verified backup is {age} old, on {newest.Name}"));
        }

        var problem = Problem(
            "no member has a backup schedule",
            "Start the members with --backup-dir, or run 'paxosctl snapshot save' regularly."
        );
        return findings.DefaultIfEmpty(new Finding(problem) { IsSetup = true });
    }

    private static IEnumerable<Finding> CheckDisk(MemberCondition member)
    {
        if (member.Self.MissingDiskBytes > 0)
        {
            yield return Problem(
                $"the disk of {member.Name} has only {Units.Size(member.Self.FreeBytes)} free",
                $"Free at least {Units.Size(member.Self.MissingDiskBytes)} on the disk of its data directory. Until "
                    + "then, history gives way.",
                member
            );
        }

        if (member.Self.HistoryError.Length > 0)
        {
            yield return Problem(
                $"member {member.Name} can't write its history files: {member.Self.HistoryError}",
                "It can't undo older changes. Mend the cause, and it copies what it lacks from its peers.",
                member
            );
        }

        if (member.Self.ValueError.Length > 0)
        {
            yield return Problem(
                $"member {member.Name} has a fault in its value files: {member.Self.ValueError}",
                "Check its disk. For a damaged value it replaces itself once the other voters are a quorum. With fewer "
                    + "than three members, overwrite or delete the key that its log names, and then compact.",
                member
            );
        }

        if (member.Self.SnapshotError.Length > 0)
        {
            yield return Problem(
                $"member {member.Name} can't write snapshots: {member.Self.SnapshotError}",
                "Its log grows until it must stop voting. Mend the cause, and the member tries again by itself.",
                member
            );
        }
    }

    private static bool IsAlmostFull(KvView view) =>
        view.Cluster.Settings.QuotaBytes is > 0 and var quota && view.Charged.Bytes > quota * AlmostFull;

    private static bool IsShortOfMemory(KvView view) =>
        view.Cluster.Settings.MemoryBytes is > 0 and var memory && view.Charged.MemoryBytes > memory * AlmostFull;

    /// <summary>A compaction ends the watches that lag, so only a store that it would help gets that advice.</summary>
    private static Finding AdviseOnSpace(Diagnosis cluster, KvView view, string message)
    {
        var raise = IsAlmostFull(view) ? "--quota-backend-bytes" : "the memory limit";
        var historyBytes = view.Cluster.Settings.Retention.IsAutomatic ? 0 : view.Used.Bytes - view.DataBytes;
        if (historyBytes > view.Charged.Bytes * (1 - AlmostFull))
        {
            var advice =
                $"The history takes {Units.Size(historyBytes)}. Raise {raise} on every member, or " + "compact it.";
            return new Finding(Problem(message, advice)) { Command = $"paxosctl compact {view.Revision}" };
        }

        var largest = cluster
            .FindLargest?.Invoke(view)
            .Select(part => $"{part.Name} ({Units.Size(part.Bytes)})")
            .ToList();
        var where = largest is [_, ..]
            ? $"The largest parts are {string.Join(", ", largest)}."
            : "The user root sees the largest prefixes here.";
        return Problem(message, $"Delete keys, or raise {raise} on every member. {where}");
    }

    private static Finding Explain(AlarmInfo alarm, Diagnosis cluster, KvView view)
    {
        const string NoSpace = "alarm NOSPACE: the store refuses new data";
        if (alarm.Kind == AlarmKind.NoSpace && (IsAlmostFull(view) || IsShortOfMemory(view)))
        {
            return AdviseOnSpace(cluster, view, NoSpace);
        }

        var member = cluster.Report.Members.FirstOrDefault(member => member.Id == alarm.MemberId);
        var problem =
            alarm.Kind == AlarmKind.NoSpace
                ? Problem(
                    NoSpace,
                    "The quota has room, so a client raised the alarm or one large write did not fit. Disarm it."
                )
                : Problem(
                    $"alarm CORRUPT: the state of {member?.Name ?? "a member"} differs from the others",
                    "If alarms name a majority, restore the last good backup. Otherwise keep that member's directory, "
                        + "start it on a new one, and disarm the alarm.",
                    member
                );
        return new Finding(problem) { Command = "paxosctl alarm disarm" };
    }

    private static Finding? ExplainStandby(KvView view) =>
        view.Cluster.Move switch
        {
            MigrationPhase.Waiting or MigrationPhase.Copied => Problem(
                "the cluster is on standby for a migration from etcd",
                "If no migration is running, run 'paxosctl migrate etcd' again. After a crash of paxosctl, 'paxosctl "
                    + "migrate thaw' returns to etcd, and 'paxosctl migrate switch' ends the move."
            ),
            MigrationPhase.Retired => Problem(
                "the cluster was retired by 'paxosctl migrate back'",
                "Stop and disable its members. To use it again instead, stop etcd and run 'paxosctl migrate switch'."
            ),
            _ => null,
        };

    /// <summary>A cluster that was created from a backup does not know that it has replaced etcd.</summary>
    private static IEnumerable<Finding> CheckTakeover(Diagnosis cluster, KvView view) =>
        from member in cluster.Reporting
        where view is { Cluster.Move: MigrationPhase.None, DataBytes: > 0 } && member.Self.TakeOverUrls.Count > 0
        select Problem(
            $"member {member.Name} does not listen on {member.Self.TakeOverUrls[0]}, where etcd's clients connect",
            "If this cluster has replaced etcd, run 'paxosctl migrate switch' with etcd's addresses.",
            member
        );

    private static IEnumerable<Finding> CheckBlockedPorts(Diagnosis cluster) =>
        from member in cluster.Reporting
        from port in member.Self.BlockedPorts
        select Problem(
            $"member {member.Name} can't listen on {port}, where etcd's clients connect",
            "If etcd runs there again, stop and disable it. To return to etcd instead, restore it from the file of "
                + "'paxosctl migrate back'.",
            member
        );

    private static Finding? CheckBackup(MemberCondition member, Diagnosis cluster)
    {
        if (member.HasBackupAgeSeconds && member.BackupAgeSeconds <= MissedBackups * member.BackupIntervalSeconds)
        {
            return null;
        }

        if (!member.HasBackupAgeSeconds && member.Self.AwaitsFirstBackup)
        {
            return Unknown($"member {member.Name} has not finished its first backup", mayPass: true);
        }

        var problem = Problem(
            member.HasBackupAgeSeconds
                ? $"the last backup of {member.Name} is {Units.Duration(member.BackupAgeSeconds)} old, but its "
                    + $"interval is {Units.Duration(member.BackupIntervalSeconds)}"
                : $"member {member.Name} has no backup yet",
            "Its log gives the reason after 'a scheduled backup failed'. Check that --backup-dir is writable and has "
                + "room. Until then, save one yourself.",
            member
        );
        return cluster.NeedsQuorum(new Finding(problem) { Command = "paxosctl snapshot save FILE" });
    }
}
