namespace PaxosStore.AkkaNet.Downing;

/// <summary>
/// One node's part in downing, without clock or I/O. The downing actor and the simulation call <see cref="Step"/>
/// regularly and after each read of the store, and carry out the result. There are two ways to exclude a node:
/// <list type="bullet">
/// <item>
/// <b>With evidence</b>, at once: it is unreachable and the store has let its session expire, or it has left.
/// </item>
/// <item>
/// <b>Without</b>, after <c>stable-after</c>: a node opens a roll call and becomes its caller. The others answer
/// through the store with the nodes that they reach, and the caller records the survivors in the roster. A new node
/// enters the roster by a roll call too.
/// </item>
/// </list>
/// </summary>
internal sealed class Participant(string self, DowningSettings settings)
{
    private readonly Contacts _contacts = new(self, settings);
    private readonly Evidence _evidence = new(self, settings);
    private readonly Dictionary<string, (long Sequence, TimeSpan? ChangedAt)> _heard = [];
    private Joiner? _joiner = settings.FormsCluster ? new Joiner(self) : null;
    private Roster? _roster;
    private TimeSpan _rosterSince;
    private long _sequence;

    /// <summary>Whether this node runs a roll call. Only then does <see cref="Step"/> need the answers.</summary>
    public bool IsCaller => _roster?.Caller == self;

    /// <summary>Whether the node waits for nothing in the store, as of the last step.</summary>
    public bool IsCalm { get; private set; }

    /// <summary>The session with which the node may take leases, according to its last read.</summary>
    public long? AdmittedSession => _evidence.Own is { IsAdmitted: true } own ? own.Id : null;

    /// <summary>Whether the node should read the store again.</summary>
    public bool IsReadDue(TimeSpan now) => !IsCalm || now - _evidence.ReadAt >= DowningSettings.CalmInterval;

    /// <summary>Takes the reply of a node of <see cref="Plan.Probe"/>.</summary>
    public void OnProbeReply(TimeSpan now, ProbeReply reply)
    {
        _contacts.OnProbeReply(now, reply.Node);
        _joiner?.OnProbeReply(now, reply);
    }

    /// <summary>Returns what the node does next.</summary>
    /// <param name="now">The node's monotonic clock.</param>
    /// <param name="view">What the node knows by itself.</param>
    /// <param name="reading">The result of a read that has just ended. Without one, the plan has no write.</param>
    public Plan Step(TimeSpan now, NodeView view, Reading? reading)
    {
        var members = view.Members;
        if (reading is not null)
        {
            // Return before Observe replaces _roster. Excludes also compares the two rosters, to catch a node that was
            // downed so long ago that the roster no longer lists it. With the new roster in _roster, the next step
            // would miss that, and the node would carry on.
            if (reading.Roster.Excludes(self, _roster))
            {
                // A node that was replaced before it had joined itself must become a member, or it can't down itself.
                return new Plan { Down = [self], Join = _joiner is null || members.ContainsKey(self) ? null : self };
            }

            Observe(now, reading.Roster);
            _evidence.Observe(now, reading, members.Keys.Union(reading.Roster.Survivors).ToHashSet());
        }

        var roster = _roster ?? Roster.Empty;
        var isMember = members.ContainsKey(self);
        var plan = new Plan { Probe = _contacts.Update(now, members, roster.Survivors) };
        if (!isMember)
        {
            IsCalm = _joiner is null;
            return reading is null
                ? plan
                : _joiner?.Step(now, view.Session, reading, _evidence.StoreReturnedAt) ?? plan;
        }

        _joiner = null;
        IsCalm =
            roster.Caller is null
            && members.Values.All(contact => contact == Contact.Reachable)
            && (view.Session is null || view.Session == AdmittedSession);

        // Only members count here. Otherwise a node that has left just before an outage would end all others.
        var peers = members.Keys.Except(roster.Downed);
        var hasLostPeer = peers.Any(node => _contacts.IsUnreachableFor(settings.CutOffAfter, node));
        if (hasLostPeer && !view.Work.StopsWithSession && _evidence.LacksStore(now, view.Session))
        {
            return new Plan { Down = [self], IsCutOff = true };
        }

        var excluded = roster.Downed.Where(members.ContainsKey);
        plan = plan with
        {
            Down =
            [
                .. excluded.Where(node => _evidence.MayDown(now, node, _contacts.UnreachableSince(node), view.Work)),
            ],
        };
        if (reading is null)
        {
            return plan;
        }

        if (FindAdmission(view.Work, reading) is { } admission)
        {
            return plan with { Admission = admission };
        }

        if (FindExpired(roster) is [_, ..] expired)
        {
            return plan with
            {
                Roster = roster.Without(expired).Explain(roster, "the store let the session expire", self),
            };
        }

        if (_contacts.Departed.Where(node => !_evidence.HasSession(node)).ToArray() is [_, ..] departed)
        {
            return plan with { Roster = roster.Without(departed) };
        }

        var unreachable = _contacts.Unreachable.Except(roster.Downed).ToLookup(IsLost);
        var reached = peers.Except([self, .. _contacts.Unreachable]);
        var answer = new Answer(self, ++_sequence, [.. reached], [.. unreachable[false]], [.. unreachable[true]])
        {
            IsVoter = reading.IsVoter,
        };
        return AddRollCall(plan, now, reading, answer);
    }

    // Each session is admitted beside an admitted member of its own cluster, or beside nobody. So two clusters never
    // hold leases together, even if a restore brings back the roster of the former one. And a node that was cut off
    // reads the roster before it takes a lease again.
    private Admission? FindAdmission(Work work, Reading reading)
    {
        if (_evidence.Own is not { } own || own.Label == work.Label)
        {
            return null;
        }

        string[] admitted = [.. reading.Sessions.Keys.Where(node => reading.Sessions[node].IsAdmitted)];
        var sponsor = Array.Find(admitted, _contacts.IsMember);
        var mayBeFirst =
            admitted.Length == 0 && (!settings.FormsCluster || reading.Roster.Survivors.Any(_contacts.IsMember));
        return sponsor is not null || mayBeFirst ? new Admission(self, own with { Label = work.Label }, sponsor) : null;
    }

    private bool IsLost(string node) => _contacts.IsLost(node, _evidence.StoreReturnedAt);

    private string[] FindExpired(Roster roster)
    {
        // An unreachable node that may be alive may speak for a larger side, which still reaches the others. A name of
        // the roster that has neither a member nor a session speaks for nobody, and must not delay a takeover.
        var silent = _contacts
            .Unreachable.Except(roster.Downed)
            .Where(node => _contacts.IsMember(node) || _evidence.HasSession(node))
            .ToArray();
        var isOnlySide = silent.All(node => _evidence.HasExpired(node, _contacts.UnreachableSince(node)));
        return Array.FindAll(silent, node => isOnlySide && (settings.TrustsLeases || IsLost(node)));
    }

    private Plan AddRollCall(Plan plan, TimeSpan now, Reading reading, Answer answer)
    {
        var roster = reading.Roster;
        var waited = now - _rosterSince;
        if (IsCaller)
        {
            Answer[] answers = [answer, .. Fresh(now, reading.Answers)];
            var isOverdue = waited >= settings.AnswerTimeout;
            var decision = RollCall.Decide(roster, answers, _evidence.HasSession, isOverdue);
            return plan with { Roster = decision?.Explain(roster, "unreachable in a roll call", self) };
        }

        if (roster.Caller is not null)
        {
            var isAbandoned = waited > settings.AnswerTimeout + DowningSettings.MaxGap;
            return isAbandoned ? plan with { Roster = roster.OpenRollCall(self) } : plan with { Answer = answer };
        }

        var isNew = !roster.Survivors.Contains(self) && answer.Suspected.IsEmpty;
        return isNew || !answer.Lost.IsEmpty ? plan with { Roster = roster.OpenRollCall(self) } : plan;
    }

    // Restarts the timeout of the roll call after this node was paused or could not reach the store. After an outage of
    // the store, a caller would otherwise find its roll call overdue at once, and decide before the others answer.
    private void Observe(TimeSpan now, Roster roster)
    {
        var wasInterrupted = now - _evidence.ReadAt > DowningSettings.MaxElection;
        if (wasInterrupted || roster.Version != _roster?.Version || roster.Caller != _roster.Caller)
        {
            _rosterSince = now;
            _heard.Clear();
        }

        _roster = roster;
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

/// <summary>The write that lets a node take leases with a session, or changes its label.</summary>
/// <param name="Node">The node.</param>
/// <param name="Session">Its session, with the new label.</param>
/// <param name="Sponsor">A node of its cluster that must still be admitted; or null, and then none may be.</param>
internal sealed record Admission(string Node, SessionEntry Session, string? Sponsor);

/// <summary>The result of a step. It has one write at most.</summary>
internal sealed record Plan
{
    /// <summary>The members to down.</summary>
    public IReadOnlyList<string> Down { get; init; } = [];

    /// <summary>Whether the node downs itself without a decision, because it has lost a peer and the store.</summary>
    public bool IsCutOff { get; init; }

    /// <summary>The members to ask for a sign of life.</summary>
    public IReadOnlyList<string> Probe { get; init; } = [];

    /// <summary>The node whose cluster to join, which may be this node.</summary>
    public string? Join { get; init; }

    /// <summary>The recorded nodes, while this node can neither join them nor replace them yet.</summary>
    public IReadOnlyList<string> Awaited { get; init; } = [];

    /// <summary>The label to give this node's session, unless the roster has changed since the read.</summary>
    public Admission? Admission { get; init; }

    /// <summary>The roster to write, unless it has changed since the read. Writing it deletes all answers.</summary>
    public Roster? Roster { get; init; }

    /// <summary>The answer to write, unless the roster has changed since the read.</summary>
    public Answer? Answer { get; init; }
}
