using System.Collections.Concurrent;
using PaxosStore.Consensus;
using PaxosStore.Node.Storage;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Actors;

/// <summary>What this member knows about its own health and that of its peers. Quorums never use it.</summary>
internal sealed class MemberHealth
{
    private readonly ConcurrentDictionary<MemberId, bool> _unreachable = new();
    private readonly ConcurrentDictionary<MemberId, DiskLevel> _diskLevels = new();
    private readonly ConcurrentDictionary<MemberId, (MemberReport Report, TimeSpan At)> _reports = new();
    private readonly ConcurrentDictionary<MemberId, TimeSpan> _handOverRejectedAt = new();
    private volatile bool _isDatabaseDown;
    private volatile DiskLevel _quorumDiskLevel;

    /// <summary>Whether the database of this member's journal refuses writes.</summary>
    public bool IsDatabaseDown
    {
        get => _isDatabaseDown;
        set => _isDatabaseDown = value;
    }

    /// <summary>The lowest level that a quorum of the reachable voters does not exceed.</summary>
    public DiskLevel QuorumDiskLevel => _quorumDiskLevel;

    public bool IsUnreachable(MemberId member) => _unreachable.GetValueOrDefault(member);

    public DiskLevel GetDiskLevel(MemberId member) => _diskLevels.GetValueOrDefault(member);

    public void SetUnreachable(MemberId member, bool value) => _unreachable[member] = value;

    public void SetDiskLevel(MemberId member, DiskLevel level) => _diskLevels[member] = level;

    /// <summary>Computes <see cref="QuorumDiskLevel"/>. Without a quorum, disks are not the problem.</summary>
    public void CompareDisks(Configuration members) =>
        _quorumDiskLevel = members
            .Voters.Where(voter => !IsUnreachable(voter))
            .Select(GetDiskLevel)
            .Order()
            .ElementAtOrDefault(members.QuorumSize - 1);

    public void SetHandOverRejected(MemberId member, TimeSpan now) => _handOverRejectedAt[member] = now;

    /// <summary>Returns whether this member has refused to hand over to a peer since a given time.</summary>
    public bool IsHandOverRejected(MemberId member, TimeSpan since) =>
        _handOverRejectedAt.TryGetValue(member, out var at) && at >= since;

    public void SetReport(MemberId member, MemberReport report, TimeSpan now) => _reports[member] = (report, now);

    /// <summary>Returns the time of a peer's last report, or null if it has sent none.</summary>
    public TimeSpan? GetReportTime(MemberId member) => _reports.TryGetValue(member, out var last) ? last.At : null;

    /// <summary>Returns a peer's last report, or null. Its backup keeps aging while it is silent.</summary>
    public MemberReport? GetReport(MemberId member, TimeSpan now)
    {
        var (report, at) = _reports.GetValueOrDefault(member);
        return report?.Backups is { } backups
            ? report with
            {
                Backups = backups with { Age = backups.Age + (now - at) },
            }
            : report;
    }
}
