using System.Numerics;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Checks membership changes.</summary>
internal sealed partial class ProtocolChecker
{
    private readonly Dictionary<ulong, Configuration> _requestedChanges = [];
    private readonly Dictionary<int, Configuration> _takenChanges = [];
    private readonly Dictionary<Ballot, Slot> _ownFirst = [];

    /// <summary>
    /// Gets the configurations that a leader has taken or proposed, and that may still become the newest.
    /// </summary>
    public IEnumerable<Configuration> Proposed =>
        _slots
            .Skip((int)(_watermark - _origin))
            .SelectMany(s => s.Proposals)
            .Select(p => p.Value.Next)
            .OfType<Configuration>()
            .Concat(_takenChanges.Values)
            .Where(c => c.Version > Newest.Version);

    /// <summary>Gets the configurations that somebody has requested, and that may still become the newest.</summary>
    public IEnumerable<Configuration> Requested => _requestedChanges.Values.Where(c => c.Version > Newest.Version);

    /// <summary>Gets the number of membership changes in the log.</summary>
    public long Changes => _changes.Count;

    /// <summary>Gets the highest configuration version whose change the cluster has called done.</summary>
    public long DoneVersion { get; private set; }

    /// <summary>Gets whether to look at the disks at that moment. Otherwise only a later outage shows a lie.</summary>
    public bool ChecksDisksWhenDone { get; init; } = true;

    /// <summary>Gets the chosen configurations from that version on.</summary>
    public IEnumerable<Configuration> SinceDone =>
        _governing.Select(g => g.Configuration).Where(c => c.Version >= DoneVersion);

    /// <summary>Notes a change that an operator requests.</summary>
    public void OnChangeRequested(Configuration next) => _requestedChanges[next.Change] = next;

    /// <summary>Notes the last change that a node has not rejected.</summary>
    public void OnChangeTaken(int node, Configuration next) => _takenChanges[node] = next;

    /// <summary>Forgets the change that a node has taken. Only what it has proposed outlasts its leadership.</summary>
    public void OnLeadershipEnded(int node) => _takenChanges.Remove(node);

    /// <summary>Returns whether a node has ever been the only member.</summary>
    public bool WasSoleMember(MemberId node) => _governing.Any(g => g.Configuration.MemberIds.SequenceEqual([node]));

    /// <summary>Returns whether a node has been a voter since the cluster was bootstrapped.</summary>
    public bool WasAlwaysVoter(MemberId node) => _governing.All(g => g.Configuration.IsVoter(node));

    /// <summary>Returns whether a node was a member in any configuration up to a version.</summary>
    public bool WasMember(MemberId node, long version) =>
        _governing.Any(g => g.Configuration.Version <= version && g.Configuration.Find(node) is not null);

    /// <summary>
    /// Returns whether a change keeps α and the directories, moves at most one vote, and demotes nobody.
    /// </summary>
    public static bool IsSafeChange(Configuration before, Configuration next) =>
        next.Alpha == before.Alpha
        && BitOperations.PopCount(GetVoterMask(before) ^ GetVoterMask(next)) <= 1
        && next.Members.All(m => m.Kind == MemberKind.Voter || !before.IsVoter(m.Id))
        && next.Members.All(m => (before.Find(m.Id)?.Directory ?? m.Directory) == m.Directory);

    /// <summary>
    /// Checks a read barrier that a leader gave without a round. The leader and the requester must be a quorum of every
    /// configuration that the leader knows for its later slots.
    /// </summary>
    public void OnReadWithoutRound(Ballot ballot, Slot chosen, ReadRequested read)
    {
        Check(read.Promised <= ballot, "read against a promise", $"{ballot} answers despite {read.Promised}");
        var pair = (1UL << ((int)ballot.Member.Value - 1)) | (1UL << ((int)read.Requester.Value - 1));
        var known = From(chosen.Next).Where(g => g.From <= chosen + _alpha).Select(g => g.Configuration);
        var proposed = _slots.Skip((int)(chosen - _origin)).Select(slot => slot.Find(ballot)?.Value.Next);
        foreach (var configuration in known.Concat(proposed.OfType<Configuration>()))
        {
            Check(
                BitOperations.PopCount(pair & GetVoterMask(configuration)) >= configuration.QuorumSize,
                "read without a quorum",
                $"only {FormatNodes(pair)} of {configuration} have confirmed {ballot}"
            );
        }
    }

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
        Check(slot <= _watermark.Next, "change beyond a gap", $"{next} at {slot} could outlast the next leader");
        OnCalledDone(next.Version - 1);
        var answered = GetNodeMask(n => n.MinLag.ContainsKey(m.Ballot)) | (1UL << ((int)m.Ballot.Member.Value - 1));
        Check(
            BitOperations.PopCount(answered & GetVoterMask(next)) >= next.QuorumSize,
            "change leaves no quorum",
            $"too few voters of {next} have answered {m.Ballot}"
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

    /// <summary>Checks that a node had a valid reason to stop permanently.</summary>
    /// <param name="node">Index of the node.</param>
    /// <param name="reason">The reason that the node reported.</param>
    /// <param name="since">The version of the configuration with which the node entered.</param>
    public void OnStopped(int node, StopReason reason, long since)
    {
        var self = new MemberId((ulong)node + 1);
        var removal = _governing
            .Select(g => g.Configuration)
            .FirstOrDefault(c => c.Version >= since && c.Find(self) is null);
        var hasReason = reason == StopReason.Removed ? removal is not null : _nodes[node].IsLost;
        Check(hasReason, "stopped without need", $"n{node + 1}: {reason}");
        if (reason == StopReason.Removed)
        {
            OnCalledDone(removal!.Version);
        }
    }

    /// <summary>
    /// Checks a change that the cluster calls done: the API answers, the next change begins, or a removed member stops.
    /// </summary>
    private void OnCalledDone(long version)
    {
        if (version <= DoneVersion)
        {
            return;
        }

        var (from, configuration) = _governing.Find(g => g.Configuration.Version == version);
        Check(configuration is not null, "done too early", $"version {version} is not chosen");
        var holders = GetNodeMask(n => n.DurableChosen.Next >= from) & GetVoterMask(configuration!);
        Check(
            BitOperations.PopCount(holders) >= configuration!.QuorumSize || !ChecksDisksWhenDone,
            "done too early",
            $"only {FormatNodes(holders)} of {configuration} have recorded the slots before {from}"
        );
        DoneVersion = version;
    }
}
