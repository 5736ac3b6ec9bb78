using System.Collections.Concurrent;
using PaxosStore.Consensus;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Actors;

/// <summary>This node's view of the members' health. Quorums never use it.</summary>
internal sealed class MemberHealth
{
    private readonly ConcurrentDictionary<NodeId, bool> _unreachable = new();
    private readonly ConcurrentDictionary<NodeId, bool> _diskFull = new();
    private readonly ConcurrentDictionary<NodeId, (MemberReport Report, TimeSpan At)> _reports = new();
    private volatile bool _isDatabaseDown;

    /// <summary>Whether the database of this node's journal refuses writes.</summary>
    public bool IsDatabaseDown
    {
        get => _isDatabaseDown;
        set => _isDatabaseDown = value;
    }

    public bool IsUnreachable(NodeId member) => _unreachable.GetValueOrDefault(member);

    public bool IsDiskFull(NodeId member) => _diskFull.GetValueOrDefault(member);

    public void SetUnreachable(NodeId member, bool value) => _unreachable[member] = value;

    public void SetDiskFull(NodeId member, bool value) => _diskFull[member] = value;

    public void SetReport(NodeId member, MemberReport report, TimeSpan now) => _reports[member] = (report, now);

    /// <summary>Returns the time of a peer's last report, or null if it has sent none.</summary>
    public TimeSpan? GetReportTime(NodeId member) => _reports.TryGetValue(member, out var last) ? last.At : null;

    /// <summary>Returns a peer's last report, or null. Its backup keeps aging while it is silent.</summary>
    public MemberReport? GetReport(NodeId member, TimeSpan now)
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
