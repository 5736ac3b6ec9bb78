namespace PaxosStore.AkkaNet.Downing;

/// <summary>Which nodes one node can't reach, by its own observation, and since when.</summary>
internal sealed class Contacts(string self, DowningSettings settings)
{
    private readonly Dictionary<string, TimeSpan> _unreachableSince = [];
    private readonly Dictionary<string, TimeSpan> _repliedAt = [];
    private readonly HashSet<string> _departed = [];
    private HashSet<string> _members = [];
    private TimeSpan _now;
    private TimeSpan? _probedAt;
    private TimeSpan? _healedAt;

    public IReadOnlyCollection<string> Unreachable => _unreachableSince.Keys;

    /// <summary>The survivors of the roster that Akka has downed or removed from this node's cluster.</summary>
    public IReadOnlySet<string> Departed => _departed;

    public bool IsMember(string node) => _members.Contains(node);

    /// <summary>Takes the state of the Akka cluster, and returns the members to probe.</summary>
    /// <remarks>
    /// Akka's nodes check the heartbeats of nine others, and know about the rest only from gossip. If one node of
    /// twelve loses two links, gossip calls both of their other ends unreachable. Nodes that repeated this would report
    /// many broken links, and the roll call would down healthy nodes. So a node probes such a member itself.
    /// </remarks>
    public string[] Update(TimeSpan now, IReadOnlyDictionary<string, Contact> members, IReadOnlyList<string> survivors)
    {
        // A node that was paused has missed all heartbeats, so it gives its peers their whole time again.
        if (now - _now > DowningSettings.MaxGap)
        {
            _unreachableSince.Clear();
        }

        _now = now;
        _departed.UnionWith(_members);
        _members = [.. members.Keys];
        _departed.ExceptWith(_members);
        _departed.IntersectWith(survivors);

        // A survivor that is no member counts as unreachable. It has either left, or belongs to a second cluster: a
        // split brain that a roll call must resolve.
        var others = IsMember(self) ? members.Keys.Union(survivors).Where(node => node != self) : [];
        var unreachable = others.Where(node => !IsReached(node)).ToHashSet();
        foreach (var node in _unreachableSince.Keys.Except(unreachable).ToArray())
        {
            _unreachableSince.Remove(node);
            _healedAt = IsMember(node) ? now : _healedAt;
        }

        foreach (var node in unreachable)
        {
            _unreachableSince.TryAdd(node, now);
        }

        string[] reported = [.. members.Keys.Where(node => members[node] == Contact.Reported)];
        Array.ForEach([.. _repliedAt.Keys.Except(reported)], node => _repliedAt.Remove(node));
        if (reported.Length == 0 || now - _probedAt < DowningSettings.CalmInterval)
        {
            return [];
        }

        _probedAt = now;
        return reported;

        bool IsReached(string node) =>
            members.GetValueOrDefault(node, Contact.Unreachable) switch
            {
                Contact.Reachable => true,
                Contact.Reported => _repliedAt.TryGetValue(node, out var at) && now - at < settings.Detection,
                _ => false,
            };
    }

    public void OnProbeReply(TimeSpan now, string node) => _repliedAt[node] = now;

    /// <summary>Returns since when a node is unreachable, or null if it is not.</summary>
    public TimeSpan? UnreachableSince(string node) => _unreachableSince.TryGetValue(node, out var since) ? since : null;

    public bool IsUnreachableFor(TimeSpan time, string node) => _now - UnreachableSince(node) >= time;

    /// <summary>Whether a node has had all the time that Akka's resolver would give it.</summary>
    /// <param name="node">The node.</param>
    /// <param name="storeReturnedAt">The end of the last outage, after which connections need time to recover.</param>
    public bool IsLost(string node, TimeSpan? storeReturnedAt)
    {
        // The roster may list a new node before gossip brings it here, which can take longer than a short stable-after.
        var patience = IsMember(node) ? settings.StableAfter : settings.PatientStableAfter;

        // After a loss of packets, each connection returns at its own time. So the return of one restarts the wait for
        // the others, but only up to a limit, or one flapping node would prevent all decisions.
        var isHealing = _now - _healedAt < patience;
        var time = isHealing ? patience + settings.AnswerTimeout : patience;
        return IsUnreachableFor(time, node) && !(_now - storeReturnedAt < patience);
    }
}
