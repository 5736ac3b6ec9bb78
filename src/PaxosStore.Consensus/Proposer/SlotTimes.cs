namespace PaxosStore.Consensus;

/// <summary>Measures how long a quorum takes to choose a slot, so that the leader can tell slow from stalled.</summary>
internal sealed class SlotTimes
{
    private TimeSpan? _measuredAt;

    /// <summary>Gets the latest time, or zero before the first slot is chosen.</summary>
    public TimeSpan Latest { get; private set; }

    /// <summary>Gets the shorter of the last two times, which a single stall does not raise.</summary>
    public TimeSpan Usual { get; private set; }

    /// <summary>Records a chosen slot. Slots that were in flight together count once, as they share a stall.</summary>
    public void Add(TimeSpan sentAt, TimeSpan now)
    {
        if (sentAt < _measuredAt)
        {
            return;
        }

        var time = now - sentAt;
        Usual = _measuredAt is null || time < Latest ? time : Latest;
        Latest = time;
        _measuredAt = now;
    }
}
