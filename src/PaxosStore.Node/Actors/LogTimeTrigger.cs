using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Actors;

/// <summary>Decides when an idle leader advances the log time.</summary>
internal sealed class LogTimeTrigger
{
    // A leader change loses the time since the last value, so key leases last longer by up to this interval.
    private static readonly TimeSpan MaxIdleTime = TimeSpan.FromMilliseconds(250);

    private Slot? _proposedAfter;
    private TimeSpan _proposedAt;

    /// <summary>
    /// Returns whether the leader must propose an empty batch, because a key lease or a token is due to expire, or
    /// because leases exist and the log has been idle too long.
    /// </summary>
    /// <param name="chosen">The leader's chosen watermark; null when this member does not lead.</param>
    /// <param name="applied">The applied state.</param>
    /// <param name="appliedAt">The elapsed time at which this member applied the last slot.</param>
    /// <param name="now">The elapsed time.</param>
    public bool IsDue(Slot? chosen, KvView applied, TimeSpan appliedAt, TimeSpan now)
    {
        if (chosen is not { } slot || slot == _proposedAfter)
        {
            return false;
        }

        var logTime = applied.LogTime + (now - appliedAt);
        var isIdle = now - appliedAt >= MaxIdleTime && now - _proposedAt >= MaxIdleTime;

        // A state that lags shows deadlines that a chosen value may have passed already.
        var hasExpired =
            applied.AppliedSlot >= slot.Number
            && (logTime >= applied.NextLeaseDeadline || logTime >= applied.Auth.NextTokenDeadline);
        if (!hasExpired && !(isIdle && applied.NextLeaseDeadline is not null))
        {
            return false;
        }

        _proposedAfter = slot;
        _proposedAt = now;
        return true;
    }
}
