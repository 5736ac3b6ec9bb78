using PaxosStore.Kv.Machine;
using PaxosStore.Platform.Options;
using static PaxosStore.Diagnostics.Finding;

namespace PaxosStore.Diagnostics.Checks;

/// <summary>Checks disks, the quota, alarms and migrations.</summary>
internal static class StorageChecks
{
    // A few slow flushes, as during a start, are normal.
    private const int MinSlowFlushes = 3;

    // One bad sector can damage 17 values, and is no reason to replace a disk.
    private const int ManyRepairs = 20;

    /// <summary>Gets the finding of a check that needs the state, while no member has it.</summary>
    public static Finding WithoutState { get; } =
        Unknown("not checked, because no member that answers has caught up", mayPass: true);

    public static IEnumerable<Finding> CheckFlushes(Diagnosis cluster)
    {
        var all = cluster.Reporting.Select(found => (found.Member, Flushes: found.Status.Storage.Flushes ?? default));

        // A long uptime dilutes the share, so a disk that is slow right now counts too.
        var problems =
            from found in all
            let flushes = found.Flushes
            where flushes.Slow >= MinSlowFlushes && (flushes.Slow > flushes.Count / 100 || flushes.IsSlowNow)
            select Problem(
                $"{flushes.Slow} of {flushes.Count} flushes on {found.Member.Name} since its start took more than "
                    + Units.Duration(FlushStatus.SlowTime.TotalSeconds),
                "Writes wait for it whenever it is needed for the quorum. Move its data directory to a local SSD "
                    + "that no busy program shares.",
                found.Member
            );
        var slowest = all.Max(found => found.Flushes.Total.TotalSeconds / Math.Max(1, found.Flushes.Count));
        return problems
            .Concat(cluster.Reporting.SelectMany(found => CheckDatabase(found.Member, found.Status.Storage)))
            .Concat(cluster.NotChecked(status => status.Storage.Flushes is not null))
            .DefaultIfEmpty(Ok($"a flush takes {Units.Duration(slowest)} on average on the slowest disk"));
    }

    public static IEnumerable<Finding> CheckSpace(Diagnosis cluster)
    {
        var findings = cluster
            .Reporting.SelectMany(found => CheckDisk(cluster, found.Member, found.Status.Storage))
            .Concat(cluster.NotChecked(status => status.Storage.FreeBytes is not null));
        if (cluster.State is not { } state)
        {
            return findings.Append(WithoutState);
        }

        if (cluster.Reachable.Any(member => member.Status is { Storage.RefusesData: true }))
        {
            var problem = Problem(
                "the store refuses new data, because too few members have free space for it",
                "Free space on their disks, or mend their snapshots. Deletes keep working."
            );
            findings = findings.Prepend(problem with { StopsWrites = true });
        }

        var usage =
            $"the data takes {Units.Size(state.Bytes)}"
            + (state.QuotaBytes > 0 ? $" of a quota of {Units.Size(state.QuotaBytes)}" : " and has no quota");
        if (state.IsAlmostFull)
        {
            findings = findings.Prepend(cluster.NeedsQuorum(AdviseOnSpace(cluster, state, usage)));
        }
        else if (state.IsShortOfMemory)
        {
            var keys =
                $"the keys take {Units.Size(state.MemoryBytes)} of the {Units.Size(state.MemoryLimitBytes)} of memory "
                + "that the smallest voter has for them";
            findings = findings.Prepend(cluster.NeedsQuorum(AdviseOnSpace(cluster, state, keys)));
        }

        // Only the member at which the reader has signed in tells names. Otherwise take the newest state.
        var source = cluster.Observations.MaxBy(seen =>
            (seen.NearLimits?.Any(part => part.Name is not null) == true, seen.Own.State?.Revision)
        );
        var nearLimits = source?.NearLimits ?? [];
        findings = findings.Concat(nearLimits.Select(part => AdviseOnLimit(cluster, part)).Select(cluster.NeedsQuorum));

        var leastFree = cluster.Reporting.Min(found => found.Status.Storage.FreeBytes) ?? 0;
        var fewRepairs =
            from found in cluster.Reporting
            where found.Status.Storage.RepairedValues is > 0 and < ManyRepairs
            select Ok(DescribeRepairs(found.Member, found.Status.Storage));
        return findings
            .DefaultIfEmpty(Ok($"{usage}; every disk has at least {Units.Size(leastFree)} free"))
            .Concat(fewRepairs);
    }

    public static IEnumerable<Finding> CheckAlarms(Diagnosis cluster)
    {
        if (cluster.State is not { } state)
        {
            return [WithoutState];
        }

        Finding?[] stops = [ExplainSuspension(state), .. state.Alarms.Select(alarm => Explain(alarm, cluster, state))];
        return stops
            .OfType<Finding>()
            .Select(problem => problem with { StopsWrites = true })
            .Concat(CheckTakeover(cluster, state))
            .Concat(CheckBlockedPorts(cluster))
            .Select(cluster.NeedsQuorum)
            .DefaultIfEmpty(Ok("no alarm is active"));
    }

    private static IEnumerable<Finding> CheckDisk(Diagnosis cluster, MemberCondition member, StorageStatus storage)
    {
        if (storage.MissingBytes > 0)
        {
            yield return Problem(
                $"the disk of {member.Name} has only {Units.Size(storage.FreeBytes ?? 0)} free",
                $"Free at least {Units.Size(storage.MissingBytes)} on the disk of its data directory. Until then, "
                    + "the member deletes old history.",
                member
            );
        }

        if (storage.HistoryError is not null)
        {
            yield return Problem(
                $"member {member.Name} can't write its history files: {storage.HistoryError}",
                "It can't undo older changes. Mend the cause, and it copies what it lacks from its peers.",
                member
            );
        }

        // If the disk lacks free space (MissingBytes), another finding already reports that cause.
        if (storage is { ShortHistory: not null, MissingBytes: 0 })
        {
            yield return Problem(
                $"the history of {member.Name} is shorter than configured: {storage.ShortHistory}",
                "Only a backup can undo those changes. Find the busiest client with 'paxosctl top'. If the load is "
                    + $"normal, give the history more space, or lower {cluster.Options.Of("history-retention")}.",
                member
            );
        }

        if (storage.ValueError is not null)
        {
            yield return Problem(
                $"member {member.Name} can't write its value files: {storage.ValueError}",
                "It soon applies no more writes. Free space or mend the disk, and it goes on by itself.",
                member
            );
        }

        if (storage.DamagedValues > 0)
        {
            yield return Problem(
                $"member {member.Name} can't repair {storage.DamagedValues} of its values: {storage.ValueDamage}",
                "It keeps trying. Start the members that are down, and check its disk. If no member has a good copy, "
                    + "write the same value to the key that its log names, or overwrite or delete it and compact.",
                member
            );
        }

        if (storage.RepairedValues >= ManyRepairs)
        {
            yield return Problem(
                DescribeRepairs(member, storage),
                "Its disk loses data. Stop the member, move its data directory to a new disk, and start it again.",
                member
            );
        }

        if (storage.LostFiles is { Example: not null } lost)
        {
            yield return Problem(
                $"another program has deleted files of member {member.Name}, such as {lost.Example}",
                $"{AdviseOnLoss(lost)} Exclude the data directory from cleanup jobs.",
                member
            );
        }

        if (storage.CleanupError is not null)
        {
            yield return Problem(
                $"member {member.Name} can't free the space of its old files: {storage.CleanupError}",
                "Any erased values stay in them too. Mend the cause, and the member tries again by itself.",
                member
            );
        }

        if (storage.SnapshotError is not null)
        {
            yield return Problem(
                $"member {member.Name} can't write snapshots: {storage.SnapshotError}",
                "Its log grows until it must stop voting. Mend the cause, and the member tries again by itself.",
                member
            );
        }
    }

    private static IEnumerable<Finding> CheckDatabase(MemberCondition member, StorageStatus storage)
    {
        if (storage.DatabaseRisk is not null)
        {
            yield return Problem(
                $"the database of {member.Name} runs with {storage.DatabaseRisk}",
                "A crash of the database can lose acknowledged writes. Turn fsync and full_page_writes on, and keep "
                    + "the journal's table logged.",
                member
            );
        }

        if (storage.LostFiles is { Example: null } lost)
        {
            yield return Problem(
                $"the database of {member.Name} went back in time, and has lost commits",
                $"{AdviseOnLoss(lost)} Fail over only to a synchronous replica, and restore no backup of the database.",
                member
            );
        }
    }

    private static string AdviseOnLoss(LostFiles lost) =>
        lost.IsRepaired
            ? "The member has written its data again."
            : "Stop no member, and run 'paxosctl snapshot save FILE'. The member tries to write its data again.";

    private static string DescribeRepairs(MemberCondition member, StorageStatus storage) =>
        $"member {member.Name} has repaired {storage.RepairedValues} of its values since its start";

    private static Finding AdviseOnLimit(Diagnosis cluster, NearLimit part)
    {
        var quota = cluster.Options.Of("quota-backend-bytes");
        var raiseBoth = $"raise {quota} and the memory limit on every member.";
        var (used, max) = (Units.Size(part.Used), Units.Size(part.Max));
        var isMemory = part.Kind is LimitKind.PrefixMemory or LimitKind.RestMemory or LimitKind.ReservedMemory;
        var (unit, option) = isMemory ? (" of memory", " --memory") : ("", "");
        var raise = $"raise {(isMemory ? "the memory limit" : quota)} on every member.";
        return part.Kind switch
        {
            LimitKind.Leases => Problem(
                $"{(part.Name is null ? "one client" : $"the user {part.Name}")} holds {part.Used} leases, and gets "
                    + $"no more than {part.Max}",
                "If the client leaks them, end those without a key with 'paxosctl lease revoke --unused --owner "
                    + $"{SafeText.Quote(part.Name ?? "NAME")}'; 'paxosctl lease list' shows the owners. "
                    + $"Otherwise {raiseBoth}"
            ),
            LimitKind.Catalog => Problem(
                $"Consul's catalog takes {used} of its share of {max}",
                $"Remove unused services, sessions and tokens, or {raiseBoth}"
            ),
            LimitKind.RestBytes or LimitKind.RestMemory => Problem(
                $"the data without a quota takes {used} of the {max}{unit} that the quotas leave",
                $"Delete such data, lower a quota with 'paxosctl quota set{option}', or {raise}"
            ) with
            {
                Command = "paxosctl quota list",
            },
            LimitKind.ReservedBytes or LimitKind.ReservedMemory => Problem(
                $"the quotas and the data without one need {used}{unit}, but the store has {max}, so the quotas "
                    + "reserve nothing",
                $"Lower the quotas by {Units.Size(part.Used - part.Max)} with 'paxosctl quota set{option}', or {raise}"
            ) with
            {
                Command = "paxosctl quota list",
            },
            _ => Problem(
                $"{part.Name ?? "a prefix"} takes {used} of its {(isMemory ? "memory quota" : "quota")} of {max}"
                    + (part.HasRefused ? ", which has refused a write" : ""),
                $"Raise the quota with 'paxosctl quota set{option}', or delete keys that its "
                    + "application no longer uses."
            ) with
            {
                Command = "paxosctl quota list",
            },
        };
    }

    /// <summary>A compaction ends the watches that lag, so only a store that it would help gets that advice.</summary>
    private static Finding AdviseOnSpace(Diagnosis cluster, StateStatus state, string message)
    {
        var raise = state.IsAlmostFull ? cluster.Options.Of("quota-backend-bytes") : "the memory limit";
        if (state.NeedsCompaction)
        {
            var advice =
                $"The history takes {Units.Size(state.CompactableBytes)}. "
                + $"Raise {raise} on every member, or compact it.";
            return Problem(message, advice) with { Command = $"paxosctl compact {state.Revision}" };
        }

        var largest = cluster.Observations.Select(seen => seen.Largest).FirstOrDefault(parts => parts is [_, ..]);
        var where = largest is null
            ? "The user root sees the largest prefixes here."
            : $"The largest parts are {string.Join(", ", largest.Select(p => $"{p.Name} ({Units.Size(p.Bytes)})"))}.";
        return Problem(message, $"Delete keys, or raise {raise} on every member. {where}");
    }

    private static Finding Explain(AlarmInfo alarm, Diagnosis cluster, StateStatus state)
    {
        const string NoSpace = "alarm NOSPACE: the store refuses new data";
        if (alarm.Kind == AlarmKind.NoSpace && (state.IsAlmostFull || state.IsShortOfMemory))
        {
            return AdviseOnSpace(cluster, state, NoSpace);
        }

        var rest = cluster
            .Observations.SelectMany(seen => seen.NearLimits ?? [])
            .FirstOrDefault(part =>
                part.Kind
                    is LimitKind.RestBytes
                        or LimitKind.RestMemory
                        or LimitKind.ReservedBytes
                        or LimitKind.ReservedMemory
            );
        if (alarm.Kind == AlarmKind.NoSpace && rest is not null)
        {
            return AdviseOnLimit(cluster, rest) with { Message = $"{NoSpace} outside the quotas" };
        }

        var named = cluster.Members.Where(member => member.Id == alarm.MemberId).ToList();
        var problem =
            alarm.Kind == AlarmKind.NoSpace
                ? Problem(
                    NoSpace,
                    "The quota has free space, so a client raised the alarm or one large write did not fit. Disarm it."
                )
                : Problem(
                    $"alarm CORRUPT: the state of {named.FirstOrDefault()?.Name ?? "a member"} differs from the others",
                    "If alarms name a majority, restore the last good backup. Otherwise keep that member's directory, "
                        + "start it on a new one, and disarm the alarm.",
                    named
                );
        return problem with { Command = "paxosctl alarm disarm" };
    }

    private static Finding? ExplainSuspension(StateStatus state) =>
        state.Migration switch
        {
            MigrationPhase.Waiting or MigrationPhase.Copied => Problem(
                "the cluster is suspended for a migration from etcd",
                "If no migration is running, run 'paxosctl migrate etcd' again. After a crash of paxosctl, 'paxosctl "
                    + "migrate thaw' returns to etcd, and 'paxosctl migrate switch' ends the migration."
            ),
            MigrationPhase.Retired => Problem(
                "the cluster was retired by 'paxosctl migrate back'",
                "Stop and disable its members. To use it again instead, stop etcd and run 'paxosctl migrate switch'."
            ),
            _ => null,
        };

    /// <summary>A cluster that was created from a backup does not know that it has replaced etcd.</summary>
    private static IEnumerable<Finding> CheckTakeover(Diagnosis cluster, StateStatus state) =>
        from found in cluster.Reporting
        where state is { Migration: MigrationPhase.None, HasData: true }
        from url in found.Status.Apis?.TakeOverUrls.Take(1) ?? []
        select Problem(
            $"member {found.Member.Name} does not listen on {url}, where etcd's clients connect",
            "If this cluster has replaced etcd, run 'paxosctl migrate switch' with etcd's addresses.",
            found.Member
        );

    private static IEnumerable<Finding> CheckBlockedPorts(Diagnosis cluster) =>
        from found in cluster.Reporting
        from port in found.Status.Apis?.BlockedPorts ?? []
        select Problem(
            $"member {found.Member.Name} can't listen on {port}, where etcd's clients connect",
            "If etcd runs there again, stop and disable it. To return to etcd instead, restore it from the file of "
                + "'paxosctl migrate back'.",
            found.Member
        );
}
