namespace PaxosStore.AkkaNet.Downing;

/// <summary>
/// One node's part in downing, without clock or I/O. The downing actor and the simulation call <see cref="Step"/> after
/// each read of the store, and carry out the result. A node that is new, or has lost contact with another, opens a roll
/// call and becomes its caller. The others answer through the store with the nodes that they reach, and the caller
/// records the survivors in the roster.
/// </summary>
internal sealed class Participant(string self, DowningSettings settings)
{
    private readonly Dictionary<string, TimeSpan> _unreachableSince = [];
    private readonly Dictionary<string, (long Sequence, TimeSpan? ChangedAt)> _heard = [];
    private Roster? _roster;
    private TimeSpan _rosterSince;
    private TimeSpan _lastStep;
    private long _sequence;

    /// <summary>Whether this node runs a roll call. Only then does <see cref="Step"/> need the answers.</summary>
    public bool IsCaller => _roster?.Caller == self;

    /// <summary>Returns what the node does next.</summary>
    /// <param name="now">The node's monotonic clock, after the read.</param>
    /// <param name="members">The active members that the node knows, and whether it can reach each.</param>
    /// <param name="roster">The roster in the store.</param>
    /// <param name="answers">The answers in the store.</param>
    public Plan Step(
        TimeSpan now,
        IReadOnlyDictionary<string, bool> members,
        Roster roster,
        IReadOnlyList<Answer> answers
    )
    {
        // Return before Observe replaces _roster. Excludes also compares the two rosters, to catch a node that was
        // downed so long ago that the roster no longer lists it. With the new roster in _roster, the next step would
        // miss that, and the node would carry on.
        if (roster.Excludes(self, _roster))
        {
            return new Plan { Down = [self] };
        }

        Observe(now, roster);
        if (!members.ContainsKey(self))
        {
            _unreachableSince.Clear();
            return new Plan();
        }

        var plan = new Plan { Down = [.. roster.Downed.Where(members.ContainsKey)] };
        var answer = CreateAnswer(now, members, roster);
        var waited = now - _rosterSince;
        if (IsCaller)
        {
            var isOverdue = waited >= settings.AnswerTimeout;
            return plan with { Roster = RollCall.Decide(roster, [answer, .. Fresh(now, answers)], isOverdue) };
        }

        if (roster.Caller is not null)
        {
            var isAbandoned = waited > settings.AnswerTimeout + DowningSettings.MaxGap;
            return isAbandoned ? plan with { Roster = roster.OpenRollCall(self) } : plan with { Answer = answer };
        }

        var isNew = !roster.Survivors.Contains(self) && answer.Suspected.IsEmpty;
        return isNew || !answer.Lost.IsEmpty ? plan with { Roster = roster.OpenRollCall(self) } : plan;
    }

    // Restarts the timeouts after this node was paused or could not reach the store. After an outage of the store, a
    // caller would otherwise find its roll call overdue at once, and decide before the others could answer.
    private void Observe(TimeSpan now, Roster roster)
    {
        var wasInterrupted = now - _lastStep > DowningSettings.MaxGap;
        if (wasInterrupted)
        {
            _unreachableSince.Clear();
        }

        if (wasInterrupted || roster.Version != _roster?.Version || roster.Caller != _roster.Caller)
        {
            _rosterSince = now;
            _heard.Clear();
        }

        _roster = roster;
        _lastStep = now;
    }

    private Answer CreateAnswer(TimeSpan now, IReadOnlyDictionary<string, bool> members, Roster roster)
    {
        // A node that the roster lists as a survivor, but that is not in this node's Akka cluster, counts as
        // unreachable. It has either left, or belongs to a second cluster: a split brain that a roll call must resolve.
        var others = members.Keys.Union(roster.Survivors).Except([self, .. roster.Downed]).ToLookup(IsReachable);
        foreach (var node in _unreachableSince.Keys.Except(others[false]).ToArray())
        {
            _unreachableSince.Remove(node);
        }

        foreach (var node in others[false])
        {
            _unreachableSince.TryAdd(node, now);
        }

        var unreachable = others[false].ToLookup(IsLost);
        return new Answer(self, ++_sequence, [.. others[true]], [.. unreachable[false]], [.. unreachable[true]]);

        bool IsReachable(string node) => members.GetValueOrDefault(node);

        bool IsLost(string node) => now - _unreachableSince[node] >= settings.StableAfter;
    }

    // Returns the answers whose sequence number has changed recently. An answer stays in the store after its node has
    // crashed, so counting every answer could make a dead side win and down the live one.
    private List<Answer> Fresh(TimeSpan now, IReadOnlyList<Answer> answers)
    {
        var fresh = new List<Answer>();
        foreach (var answer in answers.Where(answer => answer.Node != self))
        {
            var heard = _heard.GetValueOrDefault(answer.Node, (answer.Sequence, ChangedAt: null));
            var changedAt = heard.Sequence == answer.Sequence ? heard.ChangedAt : now;
            _heard[answer.Node] = (answer.Sequence, changedAt);
            if (now - changedAt <= DowningSettings.MaxGap)
            {
                fresh.Add(answer);
            }
        }

        return fresh;
    }
}

/// <summary>The result of a step. Its writes take effect only if the roster has not changed since the read.</summary>
internal sealed record Plan
{
    /// <summary>The members to down.</summary>
    public IReadOnlyList<string> Down { get; init; } = [];

    /// <summary>The roster to write. Writing it deletes all answers.</summary>
    public Roster? Roster { get; init; }

    /// <summary>The answer to write.</summary>
    public Answer? Answer { get; init; }
}
