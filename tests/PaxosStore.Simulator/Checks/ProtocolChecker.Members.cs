using System.Collections.Immutable;
using System.Numerics;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Checks membership changes, and the right to vote.</summary>
internal sealed partial class ProtocolChecker
{
    private readonly Dictionary<ulong, Configuration> _requestedChanges = [];
    private readonly Dictionary<Ballot, Slot> _ownFirst = [];

    /// <summary>
    /// Configurations that may still become the newest: requested or proposed, with a higher version.
    /// </summary>
    public IEnumerable<Configuration> Pending =>
        _slots
            .Skip((int)_watermark.Number)
            .SelectMany(s => s.Proposals)
            .Select(p => p.Value.Next)
            .OfType<Configuration>()
            .Concat(_requestedChanges.Values)
            .Where(c => c.Version > Newest.Version);

    /// <summary>
    /// Gets the number of membership changes in the log that took effect, and the number that were stale.
    /// </summary>
    public (long Effective, long Void) Changes =>
        (_changes.Count, _slots.Take((int)_watermark.Number).Count(s => s.Chosen!.Next is not null) - _changes.Count);

    /// <summary>Notes a change that an operator requests.</summary>
    public void OnChangeRequested(Configuration next) => _requestedChanges[next.Change] = next;

    /// <summary>Returns whether a node has ever been a voter.</summary>
    public bool HadVote(NodeId node) => _governing.Any(g => g.Configuration.IsVoter(node));

    /// <summary>Returns whether a node was a member in any configuration up to a version.</summary>
    public bool WasMember(NodeId node, long version) =>
        _governing.Any(g => g.Configuration.Version <= version && g.Configuration.Find(node) is not null);

    /// <summary>Returns whether a change keeps α, gives or takes at most one vote, and demotes no member.</summary>
    public static bool IsSafeChange(Configuration before, Configuration next) =>
        next.Alpha == before.Alpha
        && BitOperations.PopCount(GetVoterMask(before) ^ GetVoterMask(next)) <= 1
        && next.Members.All(m => m.Kind == MemberKind.Voter || !before.IsVoter(m.Id));

    private void ValidateChange(Slot slot, Value value, Configuration next, Accept m)
    {
        var before = _governing.Find(g => g.Configuration.Version == next.Version - 1);
        Check(
            before.Configuration is null || IsSafeChange(before.Configuration, next),
            "unsafe change",
            $"{next} after {before.Configuration}"
        );
        var asked =
            next.Change != 0
                ? _requestedChanges.TryGetValue(next.Change, out var wanted) && wanted.Equals(next)
                : before.Configuration is { } b
                    && b.Members.Any(m =>
                        m.Kind == MemberKind.Candidate && next.Equals(b.With(m.Id, MemberKind.Voter))
                    );
        Check(asked, "validity", $"nobody asked for {next}");
        if (value.Ballot != m.Ballot || GetSlotFacts(slot).Proposals.Count > 0)
        {
            return;
        }

        // The first proposal of a change must satisfy the reconfiguration rules.
        Check(
            before.Configuration is not null && before.From <= _watermark.Next,
            "two changes at once",
            $"{next} at {slot}, but its predecessor does not govern yet"
        );
        Check(
            _ownFirst.TryGetValue(m.Ballot, out var own) && own <= _watermark,
            "change before an own entry is chosen",
            $"{next} at {slot} under {m.Ballot}"
        );
        foreach (var voter in next.Voters.Where(v => !before.Configuration!.IsVoter(v)))
        {
            var hasAnswered = _nodes[(int)voter.Value - 1].MinLag.TryGetValue(m.Ballot, out var behind);
            Check(
                hasAnswered && behind <= Configuration.DefaultAlpha,
                "laggard promoted",
                $"{voter} has {(hasAnswered ? $"lacked {behind} slots or more" : "not answered")} when {next} "
                    + "gives it a vote"
            );
        }
    }

    /// <summary>
    /// Checks the admission of a node: enough of the nodes that must vouch for it know its incarnation.
    /// </summary>
    public void OnAdmitted(
        int node,
        ulong incarnation,
        bool hasLostRecords,
        ImmutableArray<EffectiveConfiguration> governing,
        Slot chosen
    )
    {
        var self = new NodeId((ulong)node + 1);
        var others = (hasLostRecords ? governing.Voters() : governing[^1].Configuration.Voters)
            .Where(v => v != self)
            .ToArray();
        var know = CountWitnesses(others);
        var enough =
            others.Length == 0
            || know >= (hasLostRecords ? others.Length : (others.Length / 2) + 1)
            || (!hasLostRecords && FoundersRecognizeNode());
        Check(enough, "admitted too early", $"n{node + 1} is known to {know} of {others.Length}");
        if (!hasLostRecords)
        {
            return;
        }

        foreach (var other in others)
        {
            var shared = _nodes[node].Shared.GetValueOrDefault(other);
            Check(
                shared <= chosen,
                "admitted before it has learned",
                $"n{node + 1} has learned up to {chosen}, but {other} knows that it may have voted in {shared}"
            );
            _nodes[node].MustKnowChosen = Slot.Max(_nodes[node].MustKnowChosen, shared);
        }

        // A proposer without a vote in these configurations can't lead them, so promises to that proposer no longer
        // matter.
        foreach (var proposer in _nodes[node].AcknowledgedOthers.Keys.Except(others).ToArray())
        {
            _nodes[node].AcknowledgedOthers.Remove(proposer);
        }

        int CountWitnesses(IEnumerable<NodeId> nodes) =>
            nodes.Count(v => v != self && _nodes[(int)v.Value - 1].Met.Contains((self, incarnation)));

        // A founding member that starts late may find a changed membership. The other founding members still know
        // whether it ever voted, provided that any two groups of this size share a member with an intact journal. At
        // most a minority may have lost their journals, including this member.
        bool FoundersRecognizeNode()
        {
            var founders = _governing[0].Configuration.Voters;
            return founders.Contains(self)
                && (2 * CountWitnesses(founders)) - (founders.Length - 1) > ((founders.Length - 1) / 2) - 1;
        }
    }

    /// <summary>Checks that a node had a valid reason to stop permanently.</summary>
    /// <param name="node">Index of the node.</param>
    /// <param name="reason">The reason that the node reported.</param>
    /// <param name="since">The version of the configuration that added the node.</param>
    /// <param name="renewed">Whether the node has lost its original journal.</param>
    public void OnStopped(int node, StopReason reason, long since, bool renewed)
    {
        var self = new NodeId((ulong)node + 1);
        var isLateFounder = since == 0 && !_nodes[node].Admitted && _governing[^1].Configuration.Version > 0;
        var should =
            reason == StopReason.Removed
                ? _governing.Any(g => g.Configuration.Version >= since && g.Configuration.Find(self) is null)
                : renewed || isLateFounder;
        Check(should, "stopped without need", $"n{node + 1}: {reason}");
    }
}
