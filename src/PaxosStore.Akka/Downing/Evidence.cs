namespace PaxosStore.AkkaNet.Downing;

/// <summary>
/// What one node can conclude from the store about who has stopped. Two rules keep a loser and its successor apart,
/// where leases don't:
/// <list type="number">
/// <item>A node that has lost a peer and the store downs itself, because the others may have excluded it.</item>
/// <item>The others down an excluded node only when it has read that, or the first rule has applied to it.</item>
/// </list>
/// A node that reads its exclusion deletes its session's key. So a missing key is the sign for both cases.
/// </summary>
internal sealed class Evidence(string self, DowningSettings settings)
{
    // A node with a session may go this long without a read, because the others wait as long for that session to end.
    // It is no setting, since all nodes must agree on it.
    private static readonly TimeSpan MaxSilence = TimeSpan.FromSeconds(10);

    private readonly Dictionary<string, TimeSpan> _expiredAt = [];
    private readonly Dictionary<string, string> _labels = [];
    private readonly Dictionary<string, TimeSpan> _excludedAt = [];
    private readonly Dictionary<string, TimeSpan> _stoppingSince = [];
    private Reading? _last;

    /// <summary>When the last read ended.</summary>
    public TimeSpan ReadAt { get; private set; }

    /// <summary>When this node got the store back after its last outage, or null if it has seen none.</summary>
    public TimeSpan? StoreReturnedAt { get; private set; }

    /// <summary>This node's session in the last read.</summary>
    public SessionEntry? Own => _last?.Sessions.TryGetValue(self, out var own) == true ? own : null;

    private long? OwnSession => Own?.Id;

    /// <summary>Takes a read of the store, and forgets all about the nodes that are not among those given.</summary>
    public void Observe(TimeSpan now, Reading reading, IReadOnlySet<string> nodes)
    {
        var previous = _last;
        var previousSession = OwnSession;
        _last = reading;

        // Whatever has ended this node's session, such as a new store, may have ended the others too.
        var hasLostSession = previousSession is not null && OwnSession != previousSession;
        if (hasLostSession || (previous is not null && now - ReadAt > DowningSettings.MaxElection))
        {
            StoreReturnedAt = now;
            _expiredAt.Clear();
        }

        ReadAt = now;

        // After an outage, the sessions of living nodes expire while TCP still backs off. The first node that is back
        // would exclude all others.
        if (OwnSession is not null && !(now - StoreReturnedAt < DowningSettings.Recovery))
        {
            foreach (var node in previous?.Sessions.Keys ?? [])
            {
                _expiredAt.TryAdd(node, now);
            }
        }

        foreach (var (node, session) in reading.Sessions)
        {
            _expiredAt.Remove(node);
            _labels[node] = session.Label;
        }

        var excluded = reading.Roster.Downed.Where(nodes.Contains).ToHashSet();
        foreach (var node in excluded)
        {
            _excludedAt.TryAdd(node, now);
        }

        KeepOnly(_expiredAt, nodes);
        KeepOnly(_labels, nodes);
        KeepOnly(_excludedAt, excluded);
        KeepOnly(_stoppingSince, excluded);
    }

    public bool HasSession(string node) => _last?.Sessions.ContainsKey(node) == true;

    /// <summary>Whether the store has let a node's session expire while that node was silent here too.</summary>
    /// <remarks>
    /// A node whose heartbeats went on after the expiry has only lost the store, or can't get a session from a full
    /// one. Its next short silence must not cost it its life.
    /// </remarks>
    public bool HasExpired(string node, TimeSpan? unreachableSince) =>
        _expiredAt.TryGetValue(node, out var expiredAt) && unreachableSince <= expiredAt + settings.Detection;

    /// <summary>Whether this node may have missed a decision on which the others act already.</summary>
    /// <param name="now">The node's clock.</param>
    /// <param name="session">The session that the node holds, if any.</param>
    public bool LacksStore(TimeSpan now, long? session)
    {
        // The others do not wait for a node without a session, so that node must stop within their margin. It can't
        // simply stop at once: a full store gives nobody a session, and one crash would then end all nodes.
        var isWaitedFor = session is not null && session == OwnSession;
        return _last is null || now - _last.SentAt >= (isWaitedFor ? MaxSilence : DowningSettings.Notice);
    }

    /// <summary>Whether an excluded node has stopped, or will have before Akka starts its actors elsewhere.</summary>
    /// <param name="now">This node's clock.</param>
    /// <param name="node">The excluded node.</param>
    /// <param name="unreachableSince">Null if this node still reaches it.</param>
    /// <param name="own">The work of this node.</param>
    public bool MayDown(TimeSpan now, string node, TimeSpan? unreachableSince, Work own)
    {
        if (!_excludedAt.TryGetValue(node, out var excludedAt) || (HasSession(node) && now - excludedAt < MaxSilence))
        {
            return false;
        }

        _stoppingSince.TryAdd(node, now);
        var label = _labels.GetValueOrDefault(node);
        if (label == Work.Leased)
        {
            return true;
        }

        // The margin applies only where the successor lacks a lease too. During a deploy that adds one, or changes the
        // times, the successor may start at once, so the survivors do all the waiting before they down the node.
        var isUniform = label == own.Label && _labels.Values.All(other => other == label);
        var margin = isUniform ? own.Margin : TimeSpan.Zero;
        var cutOffAfter = isUniform ? settings.CutOffAfter : settings.PatientStableAfter;
        return now - unreachableSince >= DowningSettings.DownAfter(cutOffAfter, margin)
            && now - _stoppingSince[node] >= DowningSettings.DownAfter(cutOffAfter: TimeSpan.Zero, margin);
    }

    private static void KeepOnly<T>(Dictionary<string, T> table, IReadOnlySet<string> nodes)
    {
        foreach (var node in table.Keys.Where(node => !nodes.Contains(node)))
        {
            table.Remove(node);
        }
    }
}
