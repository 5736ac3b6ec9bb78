namespace PaxosStore.Consensus;

/// <summary>
/// Decides when a proposer sends its next probe, and so begins an election. The waits differ between the voters,
/// because voters that always probed at the same time would keep outbidding each other.
/// </summary>
internal sealed class ProbeTimer(PaxosOptions options, SplitMix random)
{
    // When the leader's process ends, the first voter waits for this fraction of a heartbeat interval before it probes.
    // If it probed at once, the other voters might not have noticed yet, and would refuse.
    private const double PeerDownDelay = 0.1;

    private int _failedAttempts;

    /// <summary>Gets the time of the next probe, or null if the timer is stopped. Phase 1 ignores it.</summary>
    public TimeSpan? DueAt { get; private set; }

    /// <summary>Starts the timer. The only voter probes at once, because no other member can lead.</summary>
    public void Start(TimeSpan now, bool isOnlyVoter) => DueAt = isOnlyVoter ? now : now + DrawElectionTimeout();

    public void Stop() => DueAt = null;

    /// <summary>Gives another member between one and two election timeouts to show that it leads.</summary>
    public void AwaitLeader(TimeSpan from) => DueAt = from + DrawElectionTimeout();

    /// <summary>Waits for the answers to a probe, before the probe is repeated.</summary>
    public void AwaitAnswers(TimeSpan now) => BackOff(now + (options.ElectionTimeout / 2));

    /// <summary>Lets <paramref name="rank"/> other voters probe first, after the leader's process has ended.</summary>
    public void AwaitTurn(TimeSpan now, int rank) => DueAt = now + (options.HeartbeatInterval * (rank + PeerDownDelay));

    public void BackOff(TimeSpan from) => DueAt = from + DrawBackOff();

    /// <summary>Records a failed ballot, which lengthens the backoff.</summary>
    public void CountFailure() => _failedAttempts++;

    public void ResetBackOff() => _failedAttempts = 0;

    /// <summary>Returns a random exponential backoff, so that one of several competing proposers wins.</summary>
    public TimeSpan DrawBackOff() =>
        options.HeartbeatInterval * (0.5 + (random.NextUnit() * (1 << Math.Min(_failedAttempts, 4))));

    private TimeSpan DrawElectionTimeout() => options.ElectionTimeout * (1 + random.NextUnit());
}
