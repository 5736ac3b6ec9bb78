using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// Derives from docs/guarantees.md when data must survive and the cluster must serve. It knows only the directories
/// that faults have destroyed, the member lists in the log, and which change the cluster has called done.
/// </summary>
internal sealed class Guarantees(ProtocolChecker log)
{
    private readonly HashSet<ulong> _lost = [];

    /// <summary>
    /// Gets the voters of which a majority is needed: those of the last change that is done, and of each later one that
    /// has begun.
    /// </summary>
    public IEnumerable<Member[]> VoterSets => log.SinceDone.Concat(log.Proposed).Select(GetVoters);

    /// <summary>Gets whether the data must survive, and the cluster must serve once the intact voters run.</summary>
    public bool Hold => VoterSets.All(HasMajority);

    public bool IsLost(Member member) => member.Directory is { } directory && _lost.Contains(directory);

    /// <summary>Records that a directory was wiped, damaged or replaced by an older copy.</summary>
    public void OnLost(ulong directory) => _lost.Add(directory);

    /// <summary>Returns whether the guarantees would hold without a directory, also if a request is granted.</summary>
    public bool Tolerate(ulong directory)
    {
        var isNew = _lost.Add(directory);
        var hold = Hold && log.Requested.Select(GetVoters).All(HasMajority);
        _lost.RemoveWhere(lost => isNew && lost == directory);
        return hold;
    }

    private bool HasMajority(Member[] voters) => 2 * voters.Count(IsLost) < voters.Length;

    /// <summary>A lost candidate counts as a voter, because the leader may promote it on its last answer.</summary>
    private Member[] GetVoters(Configuration configuration) =>
        [
            .. configuration.Members.Where(m =>
                m.Kind == MemberKind.Voter || (m.Kind == MemberKind.Candidate && IsLost(m))
            ),
        ];
}
