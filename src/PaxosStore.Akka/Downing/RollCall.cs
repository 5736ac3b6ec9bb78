namespace PaxosStore.AkkaNet.Downing;

/// <summary>
/// The downing decision: a pure function from a roster and the answers to the next roster. The roster lists the
/// survivors of the last decision. The caller is the node that opened this roll call, and each answer tells which nodes
/// its sender can reach.
/// </summary>
internal sealed class RollCall
{
    private readonly Roster _roster;
    private readonly string _caller;

    // The answers of the candidates, which are the nodes that may survive. The caller's comes first, so that its side
    // wins a tie.
    private readonly Answer[] _answers;

    // The answers of nodes that no survivor knows: they have just joined, or belong to a second cluster.
    private readonly Answer[] _strangers;
    private readonly bool _hasSurvivorAnswered;

    // For each candidate, the nodes that cannot be in one cluster with it.
    private readonly Dictionary<string, HashSet<string>> _conflicts;

    private RollCall(Roster roster, IReadOnlyList<Answer> answers)
    {
        var ofSurvivors = answers.Where(answer => roster.Survivors.Contains(answer.Node)).ToArray();
        _roster = roster;
        _caller = answers[0].Node;
        _hasSurvivorAnswered = ofSurvivors.Length > 0;

        // Only the nodes that a previous survivor knows are candidates, so that a second cluster cannot outvote the
        // running one. If no survivor answers, they have all died or lost the store. Then every node is a candidate, or
        // a cluster could never start again after a full restart.
        var known = NodesOf(_hasSurvivorAnswered ? ofSurvivors : answers);
        _answers = [.. answers.Where(answer => known.Contains(answer.Node))];
        _strangers = [.. answers.Where(answer => !known.Contains(answer.Node))];
        _conflicts = known.ToDictionary(node => node, _ => new HashSet<string>());
        FindConflicts();
    }

    /// <summary>
    /// Keeps one side whose nodes all reach each other, and downs the other nodes. That is the largest side, unless
    /// only a smaller one has a majority of the store's voters: those stop with their nodes, and the store with them.
    /// </summary>
    /// <param name="roster">The current roster.</param>
    /// <param name="answers">The answers of the nodes that are alive and have the store, the caller's first.</param>
    /// <param name="hasSession">Whether a node has a session, and so will answer or lose that session soon.</param>
    /// <param name="isOverdue">Whether the time for answers has run out.</param>
    /// <returns>The next roster, or null if it is worth waiting for more answers.</returns>
    public static Roster? Decide(
        Roster roster,
        IReadOnlyList<Answer> answers,
        Func<string, bool> hasSession,
        bool isOverdue
    ) => new RollCall(roster, answers).Decide(hasSession, isOverdue);

    private static HashSet<string> NodesOf(IEnumerable<Answer> answers) =>
        [.. answers.SelectMany(answer => answer.Nodes())];

    private Roster? Decide(Func<string, bool> hasSession, bool isOverdue)
    {
        var survivors = ChooseSide();
        var rivals = _strangers.Where(answer => survivors.Overlaps(answer.Lost)).Select(answer => answer.Node);
        var decided = _conflicts.Keys.Concat(rivals).ToHashSet();
        if (!isOverdue && !(decided.Contains(_caller) && IsCertain(survivors, hasSession)))
        {
            return null;
        }

        // Down the caller too unless it survives. If no survivor knows it by the end of the roll call, it joined
        // through a node that was cut off before it could tell the others. They would ignore its gossip forever.
        return _roster.CloseRollCall(survivors, [.. decided.Append(_caller).Except(survivors)]);
    }

    private void FindConflicts()
    {
        // An unreachable node is first "suspected", and "lost" after stable-after. Nodes notice a partition at
        // different times, so once any node is lost, suspicions count as broken links too. The exception: if A suspects
        // B but B still reaches A, B may only have paused briefly, and must not be downed for that.
        var isAnyLost = _answers.Any(answer => !answer.Lost.IsEmpty);
        var reached = _answers.ToDictionary(answer => answer.Node, answer => answer.Reached.ToHashSet());
        foreach (var answer in _answers)
        {
            var confirmed = answer.Suspected.Where(node =>
                isAnyLost && !(reached.TryGetValue(node, out var nodes) && nodes.Contains(answer.Node))
            );
            foreach (var node in answer.Lost.Concat(confirmed).Where(_conflicts.ContainsKey))
            {
                _conflicts[answer.Node].Add(node);
                _conflicts[node].Add(answer.Node);
            }
        }
    }

    private HashSet<string> ChooseSide()
    {
        var byConflicts = _answers.OrderBy(answer => _conflicts[answer.Node].Count).ToArray();
        var voters = Array.FindAll(byConflicts, answer => answer.IsVoter);
        Answer[][] orders = [byConflicts, [.. voters, .. byConflicts.Except(voters)]];
        return _answers.SelectMany(_ => orders, SideOf).MaxBy(Rank)!;

        (bool KeepsStore, int Nodes, int Voters) Rank(HashSet<string> side)
        {
            var kept = voters.Count(voter => side.Contains(voter.Node));
            return (kept > voters.Length / 2, side.Count, kept);
        }
    }

    // Returns a set of nodes that includes the given one and has no conflicts. Finding the largest such set is NP-hard,
    // but this greedy search is exact if the network has split into separate sides.
    private HashSet<string> SideOf(Answer first, Answer[] order)
    {
        var side = new List<Answer> { first };
        foreach (var answer in order)
        {
            if (answer.Node != first.Node && Fits(answer.Node))
            {
                side.Add(answer);
            }
        }

        // Include the nodes that did not answer, if the side knows them and has no conflict with them. Otherwise a
        // healthy node would be downed only because it cannot reach the store.
        return [.. NodesOf(side).Where(node => _conflicts.ContainsKey(node) && Fits(node))];

        bool Fits(string node) => !side.Exists(answer => _conflicts[node].Contains(answer.Node));
    }

    // Whether no further answer can produce a better side.
    private bool IsCertain(HashSet<string> survivors, Func<string, bool> hasSession)
    {
        var silent = _conflicts.Keys.Except(_answers.Select(answer => answer.Node)).ToHashSet();
        return (_hasSurvivorAnswered || _roster.Survivors.IsEmpty)
            && silent.Count < survivors.Count
            && !silent.Any(hasSession)
            && _answers.All(answer => answer.Suspected.IsEmpty && !silent.Overlaps(answer.Reached));
    }
}
