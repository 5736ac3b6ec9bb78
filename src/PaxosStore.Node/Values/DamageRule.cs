using PaxosStore.Consensus;

namespace PaxosStore.Node.Values;

/// <summary>What a voter has reported about itself lately.</summary>
/// <param name="Id">The voter.</param>
/// <param name="HasDamage">Whether it has a damaged value too.</param>
/// <param name="Unreached">The peers that do not answer it.</param>
internal readonly record struct WorkingVoter(MemberId Id, bool HasDamage, IReadOnlyList<MemberId> Unreached);

/// <summary>
/// Decides when a member gives up its directory for a damaged value. That can't be taken back, and until then the
/// member still votes and serves every other key.
/// </summary>
internal static class DamageRule
{
    /// <summary>The time in which the peers learn of the damage, and this member of theirs: three pings.</summary>
    public static readonly TimeSpan AnnounceTime = TimeSpan.FromSeconds(3);

    /// <summary>The age up to which a peer's report shows that it works.</summary>
    public static readonly TimeSpan MaxReportAge = TimeSpan.FromSeconds(1.5);

    /// <summary>
    /// Returns whether the others can replace the member now: one of them can send a snapshot, and reaches a quorum.
    /// Of several damaged voters only the one with the lowest ID goes, and the others wait for its replacement.
    /// </summary>
    /// <param name="members">The configuration.</param>
    /// <param name="self">The damaged member.</param>
    /// <param name="others">The other voters that work.</param>
    public static bool MayGiveUp(Configuration members, MemberId self, IReadOnlyList<WorkingVoter> others) =>
        others.Any(voter =>
            !voter.HasDamage && others.Count(other => !voter.Unreached.Contains(other.Id)) >= members.QuorumSize
        ) && !others.Any(voter => voter.HasDamage && voter.Id.Value < self.Value);
}
