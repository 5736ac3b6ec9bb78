using PaxosStore.AkkaNet.Downing;

namespace PaxosStore.AkkaNet.Tests.Downing;

/// <summary>
/// Runs participants in virtual time, with models of gossip, heartbeats and the store. Reads and writes take time, so
/// any fault can hit between them. The safety rules are checked at each step.
/// </summary>
internal sealed class Simulation(int seed)
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(250);
    private static readonly DowningSettings Settings = DowningSettings.From(PaxosStoreExtension.DefaultConfig);

    private readonly List<SimulatedNode> _nodes = [];
    private readonly HashSet<(int From, int To)> _cuts = [];
    private readonly List<(TimeSpan At, SimulatedNode Node, Roster Expected, Plan Plan)> _writes = [];
    private readonly HashSet<string> _excluded = [];
    private readonly HashSet<string> _excludedSinceRestore = [];
    private Dictionary<string, Answer> _answers = [];
    private int _lastUid;

    public Random Random { get; } = new(seed);

    public TimeSpan Now { get; private set; }

    public Roster Roster { get; private set; } = Roster.Empty;

    public int AnswerCount => _answers.Count;

    public SimulatedNode[] Alive => [.. _nodes.Where(node => node.IsAlive)];

    /// <summary>Starts a node that joins a contact's cluster, or bootstraps its own.</summary>
    public SimulatedNode Start(SimulatedNode? contact, int? host = null)
    {
        var node = new SimulatedNode(host ?? _lastUid + 1, ++_lastUid, Settings)
        {
            Patience = Seconds(3.5, 5.5),
            ClockOffset = Seconds(0, 1000),
            NextStep = Now + Seconds(0, 1),
        };
        _nodes.Add(node);
        node.Known.Add(node);
        if (contact is not null)
        {
            // Akka downs a member when another process joins from its address.
            contact.Downed.UnionWith(contact.Known.Where(member => member.Host == node.Host));
            contact.Known.Add(node);
            Gossip(contact, node);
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

    /// <summary>Takes a backup of the store, and returns the action that restores it.</summary>
    public Action Backup()
    {
        var roster = Roster;
        var answers = _answers.ToDictionary();
        return () =>
        {
            Roster = roster;
            _answers = answers.ToDictionary();
            _excludedSinceRestore.Clear();
        };
    }

    public void Run(double seconds) => Run(TimeSpan.FromSeconds(seconds));

    public void Run(TimeSpan duration)
    {
        for (var end = Now + duration; Now < end; Now += Tick)
        {
            _nodes.RemoveAll(node => !node.IsAlive);
            SimulatedNode[] running = Shuffle([.. _nodes.Where(node => node.PausedUntil <= Now)]);
            ExchangeMessages(running);
            ApplyWrites();
            Array.ForEach(running, Step);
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

    // A heartbeat needs both directions.
    private bool IsLinked(SimulatedNode a, SimulatedNode b) =>
        !_cuts.Contains((a.Host, b.Host)) && !_cuts.Contains((b.Host, a.Host));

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

    private void Step(SimulatedNode node)
    {
        if (node.Reading is not var (roster, answers))
        {
            if (node.HasStore && Now >= node.NextStep)
            {
                node.Reading = (Roster, node.Participant.IsCaller ? [.. _answers.Values] : []);
            }

            return;
        }

        var members = node.Members.ToDictionary(member => member.Name, member => IsReachable(node, member));
        var plan = node.Participant.Step(Now + node.ClockOffset, members, roster, answers);
        node.Reading = null;
        node.NextStep = Now + DowningSettings.Interval;
        Assert.True(_excluded.IsSupersetOf(plan.Down), $"{node} downs a node that no decision has excluded.");
        node.Downed.UnionWith(node.Known.Where(member => plan.Down.Contains(member.Name)));
        if (plan.Roster is not null || plan.Answer is not null)
        {
            // Some writes are slow, and land after the node has read again.
            var isLate = Random.Next(200) == 0;
            _writes.Add((isLate ? Now + Seconds(1, 3) : Now, node, roster, plan));
        }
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
            if (ReferenceEquals(expected, Roster))
            {
                Assert.False(_excludedSinceRestore.Contains(node.Name), $"{node} takes part after its exclusion.");
                Apply(plan);
            }
        }

        _writes.RemoveAll(write => write.At <= Now);
    }

    private void Apply(Plan plan)
    {
        if (plan.Roster is not { } next)
        {
            _answers[plan.Answer!.Node] = plan.Answer;
            return;
        }

        string[] excluded = [.. next.Downed, .. Roster.Survivors.Except(next.Survivors)];
        _excluded.UnionWith(excluded);
        _excludedSinceRestore.UnionWith(excluded);
        Assert.False(_excludedSinceRestore.Overlaps(next.Survivors), "An excluded node survives again.");
        Roster = next;
        _answers.Clear();
    }
}
