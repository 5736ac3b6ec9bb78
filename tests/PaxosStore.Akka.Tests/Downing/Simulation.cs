using PaxosStore.AkkaNet.Downing;

namespace PaxosStore.AkkaNet.Tests.Downing;

/// <summary>
/// Runs participants in virtual time, with models of gossip, heartbeats and the store. Reads and writes take time, so
/// any fault can hit between them. The safety rules are checked at each step.
/// </summary>
internal sealed class Simulation(int seed, Timing timing)
{
    private static readonly TimeSpan Tick = DowningSettings.Interval;

    private readonly List<SimulatedNode> _nodes = [];
    private readonly HashSet<(int From, int To)> _cuts = [];
    private readonly Dictionary<(int From, int To), TimeSpan> _silentUntil = [];
    private readonly List<SimulatedNode> _stopping = [];
    private readonly List<(TimeSpan At, SimulatedNode Node, Roster Expected, Plan Plan)> _writes = [];
    private readonly HashSet<string> _excluded = [];
    private readonly HashSet<string> _excludedSinceRestore = [];
    private readonly Dictionary<string, (SessionEntry Entry, TimeSpan Left)> _sessions = [];
    private Dictionary<string, Answer> _answers = [];
    private int _lastUid;
    private long _lastSession;

    public Random Random { get; } = new(seed);

    public TimeSpan Now { get; private set; }

    public Roster Roster { get; private set; } = Roster.Empty;

    /// <summary>The settings of the nodes that start from now on.</summary>
    public Timing Timing { get; set; } = timing;

    /// <summary>Whether the store serves nobody. Its clock stands still then.</summary>
    public bool IsStoreDown { get; set; }

    /// <summary>Whether the store refuses all writes but renewals and deletes.</summary>
    public bool IsStoreFull { get; set; }

    /// <summary>Whether it is an error if a node still works when another may have started its singletons.</summary>
    public bool ForbidsOverlap { get; set; }

    /// <summary>Whether it is an error if nodes of two clusters may hold leases.</summary>
    public bool ForbidsTwoClusters { get; set; }

    public int RollCalls { get; private set; }

    public int AnswerCount => _answers.Count;

    public SimulatedNode[] Alive => [.. _nodes.Where(node => node.IsAlive)];

    /// <summary>
    /// Starts a node that joins a contact's cluster, or bootstraps its own, unless it asks the store.
    /// </summary>
    public SimulatedNode Start(SimulatedNode? contact, int? host = null)
    {
        var node = new SimulatedNode(host ?? _lastUid + 1, ++_lastUid, Timing)
        {
            Patience = Timing.HeartbeatPause + (Timing.HeartbeatInterval * Random.NextDouble()) + Seconds(0.5, 0.8),
            ClockOffset = Seconds(0, 1000),
        };
        _nodes.Add(node);
        if (!Timing.Settings.FormsCluster)
        {
            Join(node, contact ?? node);
        }

        return node;
    }

    /// <summary>Starts a cluster, and returns its nodes in random order.</summary>
    public SimulatedNode[] StartCluster(int size)
    {
        var initialMember = Start(contact: null);
        return Shuffle([initialMember, .. Enumerable.Range(1, size - 1).Select(_ => Start(initialMember))]);
    }

    public SimulatedNode[] Shuffle(SimulatedNode[] nodes) => [.. nodes.OrderBy(_ => Random.Next())];

    public TimeSpan Seconds(double min, double max) => TimeSpan.FromSeconds(min + (Random.NextDouble() * (max - min)));

    /// <summary>Drops the messages in one direction.</summary>
    public void Cut(SimulatedNode[] from, SimulatedNode[] to) =>
        _cuts.UnionWith(from.SelectMany(_ => to, (sender, receiver) => (sender.Host, receiver.Host)));

    public void Partition(SimulatedNode[] left, SimulatedNode[] right)
    {
        Cut(left, right);
        Cut(right, left);
    }

    public void HealNetwork() => _cuts.Clear();

    /// <summary>
    /// Loses the packets between two groups for some time. TCP doubles its wait after each retransmission, so each
    /// connection stays silent for up to twice as long. Returns when the first and the last of them recover.
    /// </summary>
    public (TimeSpan First, TimeSpan Last) LosePackets(SimulatedNode[] left, SimulatedNode[] right, TimeSpan duration)
    {
        var ends = new List<TimeSpan>();
        foreach (
            var (a, b) in left.SelectMany(_ => right, (a, b) => (a.Host, b.Host))
                .Where(link => link.Item1 != link.Item2)
        )
        {
            ends.Add(_silentUntil[(a, b)] = _silentUntil[(b, a)] = EndOfBackOff(duration));
        }

        return (ends.Min(), ends.Max());
    }

    /// <summary>Loses the packets between some nodes and the store, with the same back-off.</summary>
    public void LoseStorePackets(SimulatedNode[] nodes, TimeSpan duration) =>
        Array.ForEach(nodes, node => node.StoreSilentUntil = EndOfBackOff(duration));

    /// <summary>Lets a node leave gracefully. It ends its session when the others have removed it.</summary>
    /// <param name="leaver">The node.</param>
    /// <param name="updatesRoster">False if its last write does not reach the store.</param>
    public void Leave(SimulatedNode leaver, bool updatesRoster)
    {
        Array.ForEach(Alive, node => node.Downed.Add(leaver));
        if (updatesRoster)
        {
            Apply(new Plan { Roster = Roster.Without([leaver.Name]) });
        }

        if (_sessions.TryGetValue(leaver.Name, out var session))
        {
            _sessions[leaver.Name] = (session.Entry, updatesRoster ? Tick : Seconds(0, 2));
        }
    }

    /// <summary>Takes a backup of the store, and returns the action that restores it.</summary>
    /// <param name="keepsSessions">True for a restore into the running store, and false for a new store.</param>
    public Action Backup(bool keepsSessions = false)
    {
        var roster = Roster;
        var answers = _answers.ToDictionary();
        return () =>
        {
            Roster = roster;
            _answers = answers.ToDictionary();
            _excludedSinceRestore.Clear();
            if (!keepsSessions)
            {
                _sessions.Clear();
            }
        };
    }

    public void Run(double seconds) => Run(TimeSpan.FromSeconds(seconds));

    public void Run(TimeSpan duration)
    {
        for (var end = Now + duration; Now < end; Now += Tick)
        {
            _stopping.AddRange(_nodes.Where(node => node.IsDown && node.DownedAt.ContainsKey(node)));
            _stopping.RemoveAll(node => Now - node.DownedAt[node] >= DowningSettings.StopTime);
            _nodes.RemoveAll(node => !node.IsAlive);
            SimulatedNode[] running = Shuffle([.. _nodes.Where(node => node.PausedUntil <= Now)]);
            ExchangeMessages(running);
            ApplyWrites();
            ExpireSessions();
            Array.ForEach(running, Step);
            var origins = _nodes.Where(node => node.IsAlive && node.MayHoldLeasesAt(Now)).Select(node => node.Origin);
            Assert.False(ForbidsTwoClusters && origins.Distinct().Count() > 1, $"Two clusters hold leases at {Now}.");
            Array.ForEach(ForbidsOverlap ? running : [], node => AssertNoOverlap(node, running));
        }
    }

    /// <summary>Asserts that exactly these nodes live, that they form one cluster, and that the store agrees.</summary>
    public void AssertCluster(IEnumerable<SimulatedNode> expected)
    {
        var names = NamesOf(expected);
        Assert.NotEmpty(names);
        Assert.Equal(names, NamesOf(Alive));
        Assert.Equal(names, Roster.Survivors);
        Assert.All(Alive, node => Assert.Equal(names, NamesOf(node.Members)));
        Assert.All(Alive, node => Assert.All(Alive, other => Assert.True(IsLinked(node, other))));
        Assert.Null(Roster.Caller);
    }

    private static string[] NamesOf(IEnumerable<SimulatedNode> nodes) =>
        [.. nodes.Select(node => node.Name).Order(StringComparer.Ordinal)];

    private static void Gossip(SimulatedNode from, SimulatedNode to)
    {
        to.Known.UnionWith(from.Known);
        to.Downed.UnionWith(from.Downed);
    }

    private static void Join(SimulatedNode node, SimulatedNode contact)
    {
        node.Origin = contact.Origin ?? node;
        node.Known.Add(node);

        // Akka downs a member when another process joins from its address.
        contact.Downed.UnionWith(contact.Known.Where(member => member.Host == node.Host && member != node));
        contact.Known.Add(node);
        Gossip(contact, node);
    }

    // A heartbeat needs both directions.
    private bool IsLinked(SimulatedNode a, SimulatedNode b) =>
        !_cuts.Contains((a.Host, b.Host))
        && !_cuts.Contains((b.Host, a.Host))
        && _silentUntil.GetValueOrDefault((a.Host, b.Host)) <= Now;

    private TimeSpan EndOfBackOff(TimeSpan loss) => Now + (loss * (1 + Random.NextDouble()));

    private void ExchangeMessages(SimulatedNode[] running)
    {
        foreach (var node in running)
        {
            foreach (var other in running.Where(other => other != node && IsLinked(node, other)))
            {
                if (node.Known.Contains(other) && !other.Downed.Contains(node))
                {
                    node.HeardAt[other] = Now;
                    if (other.Known.Contains(node) && !node.Downed.Contains(other) && Random.Next(running.Length) == 0)
                    {
                        Gossip(node, other);
                    }
                }
            }
        }
    }

    private void ExpireSessions()
    {
        foreach (var (name, (entry, left)) in IsStoreDown ? [] : _sessions.ToArray())
        {
            _sessions[name] = (entry, left - Tick);
            if (left <= Tick)
            {
                _sessions.Remove(name);
            }
        }
    }

    private void KeepSession(SimulatedNode node)
    {
        var timeToLive = node.Timing.TimeToLive;
        var held = _sessions.ContainsKey(node.Name) ? node.SessionAt(Now) : null;
        if (held is null ? !IsStoreFull : Now - node.Session!.Value.RenewedAt >= timeToLive / 4)
        {
            node.Session = (held ?? ++_lastSession, Now);
            var label = held is null ? "" : _sessions[node.Name].Entry.Label;
            _sessions[node.Name] = (new SessionEntry(node.Session.Value.Id, label), timeToLive);
        }
    }

    // Akka removes a downed node at once at best, and starts its singletons after the margin. Leases keep two nodes
    // apart only if both use them.
    private void AssertNoOverlap(SimulatedNode node, SimulatedNode[] running)
    {
        var own = node.Timing.Work;
        var working = running.Where(other => other.IsAlive).Concat(_stopping);
        foreach (var loser in working.Where(other => node.IsAlive && node.Downed.Contains(other)))
        {
            node.DownedAt.TryAdd(loser, Now);
            var isLeased = loser.Timing.Work.Label == Work.Leased;
            var hasTakenOver = Now - node.DownedAt[loser] >= (own.Label == Work.Leased ? TimeSpan.Zero : own.Margin);
            var isHarmless = isLeased && (own.Label == Work.Leased || !loser.MayHoldLeasesAt(Now));
            Assert.True(!hasTakenOver || isHarmless, $"{loser} still works when {node} has taken over, at {Now}.");
        }
    }

    private void Step(SimulatedNode node)
    {
        var (clock, reading) = (Now + node.ClockOffset, node.Reading);
        var hasStore = node.HasStore && !IsStoreDown && node.StoreSilentUntil <= Now;
        node.Reading = null;
        if (hasStore && node.Timing.HasSession)
        {
            KeepSession(node);
        }

        if (hasStore && reading is null && node.Participant.IsReadDue(clock))
        {
            var sessions = _sessions.ToDictionary(session => session.Key, session => session.Value.Entry);
            Answer[] answers = node.Participant.IsCaller ? [.. _answers.Values] : [];
            node.Reading = new Reading(clock, Roster, answers, sessions) { IsVoter = node.IsVoter };
        }

        var view = new NodeView(FindContacts(node), node.SessionAt(Now), node.Timing.Work);
        var plan = node.Participant.Step(clock, view, reading);
        foreach (var probed in plan.Probe.Select(name => FindProcess(node, name)).OfType<SimulatedNode>())
        {
            node.Participant.OnProbeReply(clock, new ProbeReply(probed.Name, IsMember: probed.Origin is not null));
        }

        var contact = plan.Join is null || node.Origin is not null ? null : FindProcess(node, plan.Join);
        if (contact is not null && (contact == node || contact.Origin is not null))
        {
            Join(node, contact);
        }

        Assert.True(
            plan.IsCutOff || _excluded.IsSupersetOf(plan.Down),
            $"{node} downs a node that no decision has excluded."
        );
        node.Downed.UnionWith(node.Known.Where(member => plan.Down.Contains(member.Name)));
        if (node.IsDown)
        {
            node.DownedAt.TryAdd(node, Now);
        }

        if (node.IsDown && hasStore)
        {
            _sessions.Remove(node.Name);
        }

        if (plan.Roster is not null || plan.Answer is not null || plan.Admission is not null)
        {
            // Some writes are slow, and land after the node has read again.
            var isLate = Random.Next(200) == 0;
            _writes.Add((isLate ? Now + Seconds(1, 3) : Now, node, reading!.Roster, plan));
        }
    }

    // Returns whichever process answers at the address in a name.
    private SimulatedNode? FindProcess(SimulatedNode from, string name) =>
        _nodes.Find(node =>
            NodeNames.AddressOf(node.Name) == NodeNames.AddressOf(name)
            && node.IsAlive
            && node.PausedUntil <= Now
            && IsLinked(from, node)
        );

    // As in Akka, a node checks those that follow it in a ring, and more of them in place of the unreachable ones.
    private Dictionary<string, Contact> FindContacts(SimulatedNode node)
    {
        var contacts = node.Members.ToDictionary(member => member.Name, _ => Contact.Reachable);
        var informants = node.Members.Where(member => member.Complaints.Count > 0 && IsReachable(node, member));
        foreach (var member in informants.SelectMany(informant => informant.Complaints).Intersect(node.Members))
        {
            contacts[member.Name] = member == node ? Contact.Reachable : Contact.Reported;
        }

        node.Complaints = [];
        var heard = 0;
        var ring = node.Members.Where(member => member != node).OrderBy(member => (uint)(member.Host - node.Host));
        foreach (var member in ring)
        {
            var isReachable = IsReachable(node, member);
            if (heard < node.Timing.Monitors)
            {
                contacts[member.Name] = isReachable ? Contact.Reachable : Contact.Unreachable;
                heard += isReachable ? 1 : 0;
                node.Complaints.UnionWith(isReachable ? [] : [member]);
            }
        }

        return contacts;
    }

    private bool IsReachable(SimulatedNode node, SimulatedNode member)
    {
        node.HeardAt.TryAdd(member, Now);
        return member == node || Now - node.HeardAt[member] < node.Patience;
    }

    private void ApplyWrites()
    {
        foreach (var (_, node, expected, plan) in _writes.Where(write => write.At <= Now))
        {
            if (ReferenceEquals(expected, Roster) && !IsStoreDown && !IsStoreFull)
            {
                Assert.False(_excludedSinceRestore.Contains(node.Name), $"{node} takes part after its exclusion.");
                Apply(plan);
            }
        }

        _writes.RemoveAll(write => write.At <= Now);
    }

    private void Apply(Plan plan)
    {
        if (plan.Admission is var (name, entry, sponsor))
        {
            var admitted = _sessions.Keys.Where(node => _sessions[node].Entry.IsAdmitted).ToArray();
            var isSponsored = sponsor is null ? admitted.Length == 0 : admitted.Contains(sponsor);
            if (isSponsored && _sessions.TryGetValue(name, out var session) && session.Entry.Id == entry.Id)
            {
                _sessions[name] = (entry, session.Left);
            }

            return;
        }

        if (plan.Roster is not { } next)
        {
            _answers[plan.Answer!.Node] = plan.Answer;
            return;
        }

        string[] excluded = [.. next.Downed, .. Roster.Survivors.Except(next.Survivors)];
        _excluded.UnionWith(excluded);
        _excludedSinceRestore.UnionWith(excluded);
        Assert.False(_excludedSinceRestore.Overlaps(next.Survivors), "An excluded node survives again.");
        RollCalls += next.Caller is null ? 0 : 1;
        Roster = next;
        _answers.Clear();
    }
}
