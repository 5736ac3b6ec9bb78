namespace PaxosStore.Consensus;

/// <summary>
/// Tracks whether a quorum answers a leader. Times are counts of heartbeats sent, so a suspension of the process does
/// not count. A link that loses a packet is silent for a round trip, so the leader allows one on top of the timeout.
/// </summary>
/// <param name="timeout">The heartbeats in an election timeout.</param>
internal sealed class QuorumContact(int timeout)
{
    private int _silence;
    private long _confirmedNumber;

    /// <summary>Gets the round trip of the latest confirmation by a quorum, or 0 before the first.</summary>
    public int RoundTrip { get; private set; }

    public bool IsLost => _silence > timeout + RoundTrip + 1;

    /// <summary>Allows for the time before which no quorum can answer the first heartbeat.</summary>
    public void Start(int roundTrip) => _silence = -roundTrip;

    public void OnHeartbeat() => _silence++;

    /// <summary>Records the highest confirmation that a quorum has answered.</summary>
    public void OnConfirmed(long number, Followers followers)
    {
        if (number > _confirmedNumber)
        {
            _confirmedNumber = number;
            _silence = 0;
            RoundTrip = followers.CountHeartbeatsAfter(number);
        }
    }
}
