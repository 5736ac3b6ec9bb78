using MudBlazor;
using PaxosStore.Dashboard.Common;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Dashboard.Cluster;

/// <summary>A condition that needs an operator, and the remedy.</summary>
public sealed record Problem(Severity Severity, string Title, string Remedy, string? Command = null);

/// <summary>The health of the cluster as one member sees it.</summary>
/// <param name="Status">The member's status.</param>
/// <param name="Alarms">The active alarms.</param>
/// <param name="Revision">The store's revision.</param>
/// <param name="QuotaBytes">The quota, or 0 for none.</param>
public sealed record ClusterReport(StoreStatus Status, IReadOnlyList<AlarmInfo> Alarms, long Revision, long QuotaBytes)
{
    private const double AlmostFull = 0.8;
    private const int MissedBackups = 2;
    private const int MaxLagSlots = 1000;

    /// <summary>Gets the number of slots that members are behind, by member ID, as far as it is known.</summary>
    public IReadOnlyDictionary<ulong, long> Lags { get; init; } = new Dictionary<ulong, long>();

    internal MemberInfo? Leader => Status.Members.FirstOrDefault(member => member.Id == Status.LeaderId);

    internal int Voters => Status.Members.Count(member => !member.IsNonVoting);

    internal int WorkingVoters => Status.Members.Count(member => !member.IsNonVoting && CanVote(member));

    internal int Quorum => (Voters / 2) + 1;

    internal bool IsAvailable => Leader is not null && WorkingVoters >= Quorum;

    internal double UsedShare => QuotaBytes > 0 ? (double)Status.StorageBytesInUse / QuotaBytes : 0;

    /// <summary>Gets the schedule with the newest verified backup, or null if no member has a schedule.</summary>
    internal BackupStatus? Backups =>
        Status
            .Members.Where(member => member.Backups is not null)
            .MinBy(member => member.Backups!.Value.Age ?? TimeSpan.MaxValue)
            ?.Backups;

    internal (Severity Severity, string Text) Verdict =>
        this switch
        {
            { IsAvailable: false } => (Severity.Error, "The cluster is unavailable"),
            { Alarms.Count: > 0 } => (Severity.Error, "The cluster refuses writes"),
            _ when Problems().Any() => (Severity.Warning, "The cluster needs attention"),
            _ => (Severity.Success, "The cluster is healthy"),
        };

    internal string Tolerance =>
        (WorkingVoters - Quorum) switch
        {
            < 0 => $"It needs {Quorum} of its {Voters} voting members, and this member reaches {WorkingVoters}.",
            _ when Voters == 1 => "Its only voting member must not fail. Three members tolerate one failure.",
            0 => $"{WorkingVoters} of {Voters} voting members work. No further member may fail.",
            var spare => $"{WorkingVoters} of {Voters} voting members work. {Format.Count(spare, "member")} may fail.",
        };

    internal static string NameOf(MemberInfo member) => member.Name.Length > 0 ? member.Name : $"{member.Id:x}";

    internal IEnumerable<Problem> Problems() => Alarms.Select(Explain).Concat(MemberProblems()).Concat(StoreProblems());

    private bool CanVote(MemberInfo member) => member.IsHealthy && !(member.Id == Status.MemberId && Status.LacksVote);

    private Problem Explain(AlarmInfo alarm)
    {
        if (alarm.Kind == AlarmKind.NoSpace)
        {
            return new Problem(
                Severity.Error,
                "Alarm NOSPACE: the store refuses new data",
                "Delete data and compact the history, or raise the quota on every member. The alarm then clears "
                    + "itself, unless an operator raised it.",
                $"paxosctl compact {Revision}"
            );
        }

        var member = Status.Members.FirstOrDefault(member => member.Id == alarm.MemberId);
        return new Problem(
            Severity.Error,
            $"Alarm CORRUPT: the state of {(member is null ? "a member" : NameOf(member))} differs from the others",
            "Replace that member, then disarm the alarm. If alarms name a majority, restore the last good backup.",
            "paxosctl alarm disarm"
        );
    }

    private IEnumerable<Problem> MemberProblems()
    {
        foreach (var member in Status.Members.Where(member => !member.IsHealthy))
        {
            yield return member.IsUnreachable
                ? new Problem(
                    Severity.Warning,
                    $"{NameOf(member)} does not answer",
                    "Start it, or check the network to its peer address. If its disk is lost, start it on an empty one."
                )
                : new Problem(
                    Severity.Warning,
                    $"The disk of {NameOf(member)} is full",
                    "Free space on that disk. The member then continues without a restart."
                );
        }

        foreach (var member in Status.Members.Where(member => Lags.GetValueOrDefault(member.Id) > MaxLagSlots))
        {
            yield return new Problem(
                Severity.Warning,
                $"{NameOf(member)} is {Lags[member.Id]:N0} slots behind",
                "This is normal just after a start. Otherwise, check its disk, CPU and network."
            );
        }

        if (Status.LacksVote)
        {
            yield return new Problem(
                Severity.Warning,
                "This member cannot vote yet",
                "It is recovering from the other members. Do not stop any of them until it has finished."
            );
        }

        if (Status.StuckSlot is { } slot)
        {
            yield return new Problem(
                Severity.Warning,
                $"This member has been applying slot {slot} for over a minute",
                "Read its log, and check its CPU and memory."
            );
        }
    }

    private IEnumerable<Problem> StoreProblems()
    {
        if (UsedShare >= AlmostFull && !Alarms.Any(alarm => alarm.Kind == AlarmKind.NoSpace))
        {
            yield return new Problem(
                Severity.Warning,
                $"The store uses {UsedShare * 100:0}% of its quota",
                "Delete data and compact the history, or raise the quota on every member.",
                $"paxosctl compact {Revision}"
            );
        }

        if (Backups is { } backups && (backups.Age is null || backups.Age > backups.Interval * MissedBackups))
        {
            yield return new Problem(
                Severity.Warning,
                backups.Age is { } age
                    ? $"The last good backup is {Format.Duration(age)} old"
                    : "No scheduled backup has succeeded yet",
                "Read the log of the member that takes backups, and check its backup directory."
            );
        }
    }
}
