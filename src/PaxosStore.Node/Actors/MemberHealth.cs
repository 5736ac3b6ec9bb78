using System.Collections.Concurrent;
using PaxosStore.Consensus;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Actors;

/// <summary>What this member knows about its own health and that of its peers. Quorums never use it.</summary>
internal sealed class MemberHealth
{
    private readonly ConcurrentDictionary<MemberId, bool> _unreachable = new();
    private readonly ConcurrentDictionary<MemberId, bool> _diskFull = new();
    private readonly ConcurrentDictionary<MemberId, (MemberReport Report, TimeSpan At)> _reports = new();
    private readonly ConcurrentDictionary<MemberId, TimeSpan> _handOverRejectedAt = new();
    private volatile bool _isDatabaseDown;

    /// <summary>Whether the database of this member's journal refuses writes.</summary>
    public bool IsDatabaseDown
    {
        get => _isDatabaseDown;
        set => _isDatabaseDown = value;
    }

    public bool IsUnreachable(MemberId member) => _unreachable.GetValueOrDefault(member);

    public bool IsDiskFull(MemberId member) => _diskFull.GetValueOrDefault(member);

    public void SetUnreachable(MemberId member, bool value) => _unreachable[member] = value;

    public void SetDiskFull(MemberId member, bool value) => _diskFull[member] = value;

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
