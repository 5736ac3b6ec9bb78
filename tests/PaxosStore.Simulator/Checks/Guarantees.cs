using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>The exception that ends a run, because a documented exception has ended the guarantees.</summary>
internal sealed class GuaranteeEndedException(string message) : Exception(message);

/// <summary>
/// Derives from docs/guarantees.md when data must survive and the cluster must serve. It knows only the directories
/// that faults have destroyed, the member lists in the log, and which change the cluster has called done.
/// </summary>
/// <param name="log">The chosen log.</param>
/// <param name="now">Returns the time in microseconds.</param>
internal sealed class Guarantees(ProtocolChecker log, Func<long> now)
{
    // A leader counts an answer for an election timeout, and its clock may run slow.
    private const long PromotionTime = 3 * Plan.ElectionTimeout;

    private readonly Dictionary<ulong, long> _lostAt = [];
    private long _pausedUntil;

    /// <summary>
    /// Gets the voters of which a majority is needed: those of the last change that is done, and of each later one that
    /// has begun.
    /// </summary>
    public IEnumerable<Member[]> VoterSets => log.SinceDone.Concat(log.Proposed).Select(GetVoters);

    /// <summary>Gets whether the data must survive, and the cluster must serve once the intact voters run.</summary>
    public bool Hold => VoterSets.All(HasMajority);

    public bool IsLost(Member member) => member.Directory is { } directory && _lostAt.ContainsKey(directory);

    /// <summary>Records that a directory was wiped, damaged or replaced by an older copy.</summary>
    public void OnLost(ulong directory) => _lostAt.TryAdd(directory, now());

    /// <summary>Records a pause, during which a leader's answers do not age.</summary>
    public void OnPaused(long until) => _pausedUntil = Math.Max(_pausedUntil, until);

    /// <summary>Returns whether the guarantees would hold without a directory, also if a request is granted.</summary>
    public bool Tolerate(ulong directory)
    {
        var isNew = _lostAt.TryAdd(directory, now());
        var hold = Hold && log.Requested.Select(GetVoters).All(HasMajority);
        if (isNew)
        {
            _lostAt.Remove(directory);
        }

        return hold;
    }

    private bool HasMajority(Member[] voters) => 2 * voters.Count(IsLost) < voters.Length;

    private Member[] GetVoters(Configuration configuration) =>
        [.. configuration.Members.Where(m => m.Kind == MemberKind.Voter || MayBePromotedAfterLoss(m))];

    /// <summary>A leader may promote a candidate on its last answer, shortly after it was lost.</summary>
    private bool MayBePromotedAfterLoss(Member member) =>
        member is { Kind: MemberKind.Candidate, Directory: { } directory }
        && _lostAt.TryGetValue(directory, out var lostAt)
        && now() < Math.Max(lostAt, _pausedUntil) + PromotionTime;
}
