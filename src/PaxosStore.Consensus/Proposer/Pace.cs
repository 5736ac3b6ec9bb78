namespace PaxosStore.Consensus;

/// <summary>
/// Judges which members keep up with a leader, from their votes and their answers to its heartbeats. The allowed lag
/// grows with the delay of a member's link, and with the time that a quorum needs for a slot.
/// </summary>
/// <param name="self">The leader.</param>
/// <param name="chosenAtStart">The chosen watermark when its ballot began to lead.</param>
/// <param name="options">The timeouts.</param>
/// <param name="rules">The rule for the lag in slots.</param>
/// <param name="followers">The answers to the heartbeats.</param>
/// <param name="slotTimes">The times of the chosen slots.</param>
/// <param name="windows">The values that each member has not answered.</param>
internal sealed class Pace(
    MemberId self,
    Slot chosenAtStart,
    PaxosOptions options,
    SafetyRules rules,
    Followers followers,
    SlotTimes slotTimes,
    Dictionary<MemberId, SendWindow> windows
)
{
    // Highest slot that each member has voted in under this ballot.
    private readonly Dictionary<MemberId, Slot> _votedSlot = [];

    /// <summary>
    /// Gets how much longer than a quorum a healthy member may take to vote: its write may queue behind a running
    /// fsync.
    /// </summary>
    public TimeSpan VoteAllowance => 2 * slotTimes.Latest;

    public void RecordVote(MemberId member, Slot slot) =>
        _votedSlot[member] = Slot.Max(_votedSlot.GetValueOrDefault(member), slot);

    public bool HasVoted(MemberId member, Slot slot) => _votedSlot.GetValueOrDefault(member) >= slot;

    public bool HasApplied(MemberId member) => followers.GetChosenSlot(member) >= followers.GetOldestChosen(member);

    /// <summary>
    /// Returns whether a member answers heartbeats, but has been applying one slot for an election timeout. A member
    /// that lags and moves on is not busy: under steady load, the leases of dead holders would never end.
    /// </summary>
    public bool IsBusy(MemberId member) =>
        followers.StandsStill(member) && followers.IsAlive(member) && !HasApplied(member);

    public TimeSpan GetVoteTimeout(MemberId member) =>
        (followers.GetWindow(member) * options.HeartbeatInterval) + VoteAllowance;

    /// <summary>
    /// Returns whether a member has stored and applied what was chosen an election timeout ago, or earlier if its link
    /// or the quorum's disks are slow.
    /// </summary>
    public bool KeepsUp(MemberId member)
    {
        var due = followers.GetOldestChosen(member, (int)(VoteAllowance / options.HeartbeatInterval));
        var hasStored = HasVoted(member, due) || (member == self && due == chosenAtStart);
        return followers.IsAlive(member) && hasStored && HasApplied(member);
    }

    /// <summary>
    /// Returns whether a member is close to the leader and can write. It learns and answers heartbeats even while its
    /// disk is full or stalled, so it must also owe no vote for too long.
    /// </summary>
    public bool HasCaughtUp(MemberId member, TimeSpan now) =>
        member == self
            ? KeepsUp(member)
            : rules.HasCaughtUp(followers.Lag(member))
                && !(now - windows.GetValueOrDefault(member)?.WaitsSince > GetVoteTimeout(member));

    /// <summary>Returns the most up-to-date live voter other than the leader, or null if there is none.</summary>
    public MemberId? FindBestSuccessor(Configuration members) =>
        members
            .Voters.Where(voter => voter != self && followers.IsAlive(voter))
            .Cast<MemberId?>()
            .MaxBy(voter => (KeepsUp(voter!.Value), followers.GetChosenSlot(voter.Value)));
}
