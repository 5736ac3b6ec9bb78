using PaxosStore.Kv;

namespace PaxosStore.Api.Common;

/// <summary>
/// Estimates how far members are behind. Their progress arrives with their pings, so comparing it with the current slot
/// would make every member of a busy cluster look late. The reference is the highest slot of a few seconds ago.
/// </summary>
internal sealed class LagEstimator
{
    private static readonly TimeSpan MaxReportAge = TimeSpan.FromSeconds(4);

    private readonly Queue<(TimeSpan At, long Slot)> _highest = new();
    private long? _reference;

    /// <summary>Returns the lag in slots by member ID. It omits members whose lag is not known.</summary>
    /// <param name="members">The members with their last reports.</param>
    /// <param name="now">A monotonic time.</param>
    public Dictionary<ulong, long> Estimate(IReadOnlyList<MemberInfo> members, TimeSpan now)
    {
        var highest = members.Max(member => member.AppliedSlot) ?? 0;
        _highest.Enqueue((now, highest));
        while (now - _highest.Peek().At >= MaxReportAge)
        {
            _reference = _highest.Dequeue().Slot;
        }

        return members
            .Where(member => member is { IsUnreachable: false, AppliedSlot: not null })
            .Where(member => _reference is not null || member.AppliedSlot == highest)
            .ToDictionary(member => member.Id, member => Math.Max(0, (_reference ?? 0) - member.AppliedSlot!.Value));
    }
}
