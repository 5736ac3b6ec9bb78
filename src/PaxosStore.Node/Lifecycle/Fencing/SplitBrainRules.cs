using System.Diagnostics.CodeAnalysis;
using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Lifecycle.Fencing;

/// <summary>
/// The rules that keep two clusters of one store from serving side by side (docs/guarantees.md, "Split brain"). They
/// are pure functions. The simulator enumerates histories over this class, and overrides one rule at a time to show
/// that each is needed.
/// </summary>
[SuppressMessage("Performance", "CA1852", Justification = "The simulator's mutants derive from it.")]
internal class SplitBrainRules
{
    /// <summary>Rule 1: returns the generation of a new cluster.</summary>
    /// <param name="replaced">The generation of the data that it replaces; null for a bootstrap or a copy.</param>
    /// <param name="answers">The answers of the old members.</param>
    /// <param name="clusterId">The random ID of the new cluster.</param>
    /// <param name="unixMs">The wall clock.</param>
    /// <remarks>
    /// The backup may be older than the last recovery, and that recovery may have had a clock that ran ahead. Its
    /// members would then fence the new cluster. So the new generation also follows every one that has answered.
    /// </remarks>
    public virtual Generation CreateGeneration(
        Generation? replaced,
        IEnumerable<Greeting> answers,
        ulong clusterId,
        long unixMs
    )
    {
        if (replaced is not { } latest)
        {
            return Generation.First(clusterId, unixMs);
        }

        // Take the latest generation that has answered. An answer from the replaced cluster itself also wins: if the
        // recovered directory has lost its identity file, "replaced" has the right cluster ID, but only a guess for the
        // store and the generation number.
        foreach (var other in answers.Select(answer => answer.Generation))
        {
            latest = other.ClusterId == latest.ClusterId || other.IsLaterThan(latest) ? other : latest;
        }

        return latest.Next(clusterId, unixMs);
    }

    /// <summary>Rule 2: returns why the old members forbid the replacement of their cluster, or null.</summary>
    /// <param name="replaced">The generation of the data from which the new cluster starts.</param>
    /// <param name="answers">One greeting of each process that has answered or called.</param>
    /// <param name="survivorVotes">
    /// Whether that data is the intact directory of a voter, which could start again.
    /// </param>
    /// <remarks>
    /// Suppose that an operator runs the takeover on the standby while the first site is healthy. The later generation
    /// would fence production, and serve without the writes since the standby stopped.
    /// <para>
    /// A majority without a leader objects too, because the operator's own first step may keep the leader away: cold
    /// voters wait for the standby that the operator has just stopped, or the stopped survivor completed the majority.
    /// </para>
    /// </remarks>
    public virtual string? FindObjection(Generation replaced, IEnumerable<Greeting> answers, bool survivorVotes)
    {
        var running = answers
            .Where(answer =>
                answer.Generation.StoreId == replaced.StoreId || answer.Generation.ClusterId == replaced.ClusterId
            )
            .Where(answer => answer.Fence is null)
            .ToList();
        if (running.Find(answer => answer.HasLeader) is { } led)
        {
            return $"the old cluster {led.Generation.ClusterId:x} has a leader, as {led.PeerUrl} reports";
        }

        foreach (var voters in running.Where(answer => answer.VoterCount > 0).GroupBy(a => a.Generation.ClusterId))
        {
            var count = voters.Count() + (survivorVotes && voters.Key == replaced.ClusterId ? 1 : 0);
            if (voters.Any(voter => 2 * count > voter.VoterCount))
            {
                return $"the old cluster {voters.Key:x} can elect a leader, because a majority of its voters is intact "
                    + $"(running: {string.Join(", ", voters.Select(voter => voter.PeerUrl))})";
            }
        }

        return null;
    }

    /// <summary>Returns what a member answers to every caller.</summary>
    public static Greeting CreateGreeting(SplitBrainFacts member) =>
        new(member.PeerUrl, member.Generation)
        {
            HasLeader = member.HasLeader,
            VoterCount = member.IsVoter ? 1 + member.Peers.Count(peer => peer.Kind == MemberKind.Voter) : 0,
            AppliedSlot = member.AppliedSlot,
            Fence = member.Fence,
        };

    /// <summary>Returns the calls that a member makes once a second.</summary>
    public IEnumerable<(string PeerUrl, Greeting Greeting)> GetCalls(SplitBrainFacts member) =>
        GetCalledPeers(member)
            .Concat(GetCalledOnceFenced(member))
            .Concat(GetCalledFormerMembers(member))
            .Distinct()
            .Where(url => url != member.PeerUrl)
            .Select(url => (url, CreateGreeting(member) with { Callee = FindListedVoter(member, url) }));

    /// <summary>Returns why a greeting fences the member that has heard it, as caller or as callee; or null.</summary>
    public Fence? Judge(SplitBrainFacts member, Greeting heard) =>
        member.Fence ?? FindLaterGeneration(member, heard) ?? FindOwnMemberEntry(member, heard);

    /// <summary>Rule 3: returns the former member that a greeting shows to be fenced for good, or null.</summary>
    public virtual FormerMember? FindFenced(SplitBrainFacts member, Greeting heard) =>
        heard.Fence is { IsDurable: true } && member.Generation.IsLaterThan(heard.Generation)
            ? member.FormerMembers.FirstOrDefault(former => former.PeerUrl == heard.PeerUrl)
            : null;

    /// <summary>Rule 4: returns the standbys that must answer before the member may run for leader.</summary>
    /// <remarks>
    /// The first site loses its power, and the standby takes over. Then the power returns before the link. If the old
    /// voters elected a leader, Patroni would start a second primary there, and a later fence could not undo its
    /// writes.
    /// <para>
    /// Only the last call counts. A voter may hear from the standby while it has no quorum, and the takeover may come
    /// between that answer and the start of the other voters.
    /// </para>
    /// </remarks>
    public virtual IEnumerable<KnownPeer> GetAwaitedStandbys(SplitBrainFacts member) =>
        GetStandbysOfColdVoter(member).Where(standby => standby.LastAnswer != member.Generation);

    /// <summary>
    /// Rule 3: a member is fenced by a later generation of its store. It hears of one from a member of that generation,
    /// or from a peer that is fenced itself.
    /// </summary>
    protected virtual Fence? FindLaterGeneration(SplitBrainFacts member, Greeting heard)
    {
        if (heard.Generation.IsLaterThan(member.Generation))
        {
            return new Fence(heard.Generation, heard.PeerUrl);
        }

        return heard.Fence?.By.IsLaterThan(member.Generation) == true ? heard.Fence with { IsDurable = false } : null;
    }

    /// <summary>
    /// The one case in which another store stops a member: it has bootstrapped again after it lost its disk.
    /// </summary>
    /// <remarks>
    /// <list type="number">
    /// <item>n1 bootstraps alone with plain options, and the operator adds n2 and n3.</item>
    /// <item>n1 loses its disk, and starts while n2 and n3 can't reach it. Its options make it bootstrap again.</item>
    /// <item>n1's clients now see an empty store, while n2 and n3 serve the data.</item>
    /// </list>
    /// The caller needs a leader, or the last member of an abandoned cluster would stop whoever got its peers' hosts.
    /// The disk may also return after the second cluster has grown, and n1 must then stay in its first cluster. So a
    /// member that has other voters stops only for an older store. One that is alone stops whatever the clocks say,
    /// because a host that has lost its disk may have lost its time too.
    /// </remarks>
    protected virtual Fence? FindOwnMemberEntry(SplitBrainFacts member, Greeting heard)
    {
        var isListed =
            heard is { HasLeader: true, Fence: null }
            && heard.Generation.StoreId != member.Generation.StoreId
            && heard.Callee == new ListedVoter(member.Name, member.Token);
        var isAlone = !member.Peers.Any(peer => peer.Kind == MemberKind.Voter);
        var isYounger = member.Generation.Number >= heard.Generation.Number;
        return member.IsBootstrappedByFlags && isListed && (isAlone || isYounger)
            ? new Fence(heard.Generation, heard.PeerUrl)
            : null;
    }

    /// <summary>
    /// Rule 3: a member calls each peer that does not answer as a peer, because a later generation may run there. It
    /// also calls the standbys that it waits for.
    /// </summary>
    protected virtual IEnumerable<string> GetCalledPeers(SplitBrainFacts member) =>
        member.Peers.Where(peer => !peer.IsConnected).Concat(GetStandbysOfColdVoter(member)).Select(p => p.PeerUrl);

    /// <summary>
    /// Rule 3: a fenced member tells its peers, because the later generation may reach only one of them. It also tells
    /// that generation, which may be unable to call it.
    /// </summary>
    protected virtual IEnumerable<string> GetCalledOnceFenced(SplitBrainFacts member) =>
        member.Fence is { } fence ? member.Peers.Select(peer => peer.PeerUrl).Append(fence.PeerUrl) : [];

    /// <summary>
    /// Rule 3: the new members call the old ones. The old cluster may have removed the standby that took over, or the
    /// new one may have moved, and then no old member would ever call a new one.
    /// </summary>
    protected virtual IEnumerable<string> GetCalledFormerMembers(SplitBrainFacts member) =>
        member.FormerMembers.Select(former => former.PeerUrl);

    private static IEnumerable<KnownPeer> GetStandbysOfColdVoter(SplitBrainFacts member) =>
        member is { IsVoter: true, IsCold: true }
            ? member.Peers.Where(peer => peer is { Kind: MemberKind.Standby, HasStarted: true })
            : [];

    private static ListedVoter? FindListedVoter(SplitBrainFacts member, string peerUrl) =>
        member
            .Peers.Where(peer => peer is { Kind: MemberKind.Voter, HasRunThere: true } && peer.PeerUrl == peerUrl)
            .Select(peer => new ListedVoter(peer.Name, member.Token))
            .FirstOrDefault();
}
