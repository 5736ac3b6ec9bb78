using System.Collections.Immutable;
using PaxosStore.Consensus;

namespace PaxosStore.Node.Joining;

/// <summary>What a node with an empty directory does next.</summary>
internal abstract record JoinStep
{
    /// <summary>The node sends the request to the peers and keeps waiting.</summary>
    public sealed record Ask(JoinRequest Request, ImmutableArray<string> Peers) : JoinStep;

    /// <summary>No peer knows the node, so it starts as a founder.</summary>
    public sealed record Found : JoinStep;

    /// <summary>The node starts as a new member of a running cluster.</summary>
    public sealed record Enter(ClusterOutline Cluster, NodeId Member) : JoinStep;

    /// <summary>The node stops, and its directory stays empty.</summary>
    public sealed record GiveUp(string Reason) : JoinStep;
}

/// <summary>
/// Finds out from the peers what a node with an empty directory is: a founder, a new member, or the replacement of a
/// lost one. It is deterministic and does no I/O. The node writes nothing before the result, so an interrupted attempt
/// simply starts again.
/// <para>
/// The node founds a cluster only if no peer knows it, and as many founders vouch for it as admission will need. It
/// asks for a membership change only after a majority of the voters has agreed. Their answers also prove that the peer
/// URL leads to this process.
/// </para>
/// </summary>
internal sealed class JoinAttempt
{
    private const int AnswerAgeInElections = 2;

    // A member that lags may not know this node yet, so only a lasting refusal counts.
    private const int RefusalTimeInElections = 5;

    private readonly JoinRequest _request;
    private readonly PaxosOptions _options;
    private readonly ImmutableHashSet<string> _configured;

    // The latest answer of each peer, or null before its first.
    private readonly SortedDictionary<string, JoinAnswer?> _answers = new(StringComparer.Ordinal);

    // The clusters that have a place for this node or a member among the configured peers.
    private readonly HashSet<ulong> _clusters = [];
    private TimeSpan? _startedAt;
    private TimeSpan _lastPeerAddedAt;
    private TimeSpan? _refusedSince;

    // The change may remove the founder at any later time, so the node can no longer start as that founder.
    private bool _hasAskedForChange;

    /// <param name="request">Describes the node.</param>
    /// <param name="peers">The configured peer URLs. For a founder, they are those of all other founders.</param>
    /// <param name="options">The timeouts.</param>
    public JoinAttempt(JoinRequest request, IEnumerable<string> peers, PaxosOptions options)
    {
        _request = request;
        _options = options;
        _configured = [.. peers.Where(peer => peer != request.PeerUrl)];
        foreach (var peer in _configured)
        {
            _answers[peer] = null;
        }
    }

    /// <summary>The latest answers, without those of unrelated clusters.</summary>
    private IEnumerable<JoinAnswer> Answers =>
        _answers.Values.OfType<JoinAnswer>().Where(a => a.Cluster is null || _clusters.Contains(a.Cluster.Id));

    /// <summary>
    /// Adds a peer to ask. A node that calls this one may belong to its former cluster, which is how a sole founder
    /// finds the members that were added later.
    /// </summary>
    public void AddPeer(string peerUrl, TimeSpan now)
    {
        if (peerUrl != _request.PeerUrl && _answers.TryAdd(peerUrl, null))
        {
            _lastPeerAddedAt = now;
        }
    }

    /// <summary>Answers another node with an empty directory.</summary>
    public JoinAnswer Answer(JoinRequest other)
    {
        var vouches = other.Founds is not null && other.Founds == _request.Founds;
        var reason =
            other.Founds is null || vouches
                ? $"'{_request.Name}' has an empty directory too"
                : $"'{_request.Name}' has an empty directory too, but does not found the same cluster (founders need "
                    + "the same --initial-cluster and --initial-cluster-token)";
        return new JoinAnswer(other.Run, other.SentAt, _request.PeerUrl, JoinVerdict.Empty, reason)
        {
            Vouches = vouches,
        };
    }

    public void OnAnswer(JoinAnswer answer, TimeSpan now)
    {
        if (answer.Run != _request.Run || !_answers.TryGetValue(answer.PeerUrl, out var previous))
        {
            return;
        }

        if (answer.SentAt < previous?.SentAt)
        {
            return;
        }

        _answers[answer.PeerUrl] = answer;
        if (answer.Cluster is not { } cluster)
        {
            return;
        }

        if (answer.Verdict != JoinVerdict.NotMember || _configured.Contains(answer.PeerUrl))
        {
            _clusters.Add(cluster.Id);
            foreach (var member in cluster.Newest.Members)
            {
                AddPeer(member.Address, now);
            }
        }
    }

    /// <summary>Decides the next step. Call it once in each heartbeat interval.</summary>
    public JoinStep Tick(TimeSpan now)
    {
        _startedAt ??= now;
        if (IsUnknownToEnoughFounders())
        {
            return now - _startedAt >= _options.BootstrapListenTime ? new JoinStep.Found() : Ask(now);
        }

        var answers = GetCurrentAnswers(now);
        if (answers.Find(a => a is { Verdict: JoinVerdict.NotMember or JoinVerdict.Refused, Vouches: false }) is { } no)
        {
            _refusedSince ??= now;
            var isFinal = now - _refusedSince >= RefusalTimeInElections * _options.ElectionTimeout;
            return isFinal ? new JoinStep.GiveUp(no.Reason) : Ask(now);
        }

        _refusedSince = null;
        if (!HasConsent(answers))
        {
            return Ask(now);
        }

        var cluster = answers[0].Cluster!;
        if (!answers.Exists(a => a.Verdict == JoinVerdict.Agreed))
        {
            return new JoinStep.Enter(cluster, cluster.Newest.Members.First(m => m.Address == _request.PeerUrl).Id);
        }

        // A peer that has just become known gets time to object: it may be the member that this node would replace.
        if (now - _lastPeerAddedAt < _options.ElectionTimeout)
        {
            return Ask(now);
        }

        _hasAskedForChange = true;
        return Ask(now, cluster.Newest.Version);
    }

    /// <summary>Tells the operator what the node waits for.</summary>
    public string Describe(TimeSpan now)
    {
        var reasons = Answers.Where(a => IsRecent(a, now) && !(a.Vouches && a.Cluster is not null));
        var silent = _answers.Where(peer => peer.Value is null || !IsRecent(peer.Value, now)).Select(peer => peer.Key);
        string[] missing = silent.Any() ? [$"no answer yet from {string.Join(", ", silent)}"] : [];
        return string.Join("; ", missing.Concat(reasons.Select(a => a.Reason).Distinct()));
    }

    /// <summary>
    /// Answers of any age count here, so a peer that has shown a cluster prevents a new one even after it fails.
    /// </summary>
    private bool IsUnknownToEnoughFounders()
    {
        var vouching = Answers.Count(a => a.Vouches && _configured.Contains(a.PeerUrl));
        return _request.Founds is not null
            && !_hasAskedForChange
            && Configuration.AreEnoughFounders(vouching, _configured.Count)
            && Answers.All(a => a.Vouches || a.Cluster is null)
            && _answers.All(peer => peer.Value is not null || _configured.Contains(peer.Key));
    }

    /// <summary>Returns the recent answers of the members that know the newest configuration.</summary>
    private List<JoinAnswer> GetCurrentAnswers(TimeSpan now) =>
        Answers
            .Where(a => a.Cluster is not null && IsRecent(a, now))
            .GroupBy(a => (a.Cluster!.Newest.Version, a.Cluster.Id))
            .MaxBy(group => group.Key)
            ?.ToList()
        ?? [];

    private bool IsRecent(JoinAnswer answer, TimeSpan now) =>
        now - answer.SentAt <= AnswerAgeInElections * _options.ElectionTimeout;

    /// <summary>Returns whether a majority of the voters has a place for this node, and no member objects.</summary>
    private static bool HasConsent(List<JoinAnswer> answers)
    {
        if (answers is not [{ Cluster.Newest: var members }, ..])
        {
            return false;
        }

        var consenting = answers.Count(a =>
            a.Verdict is JoinVerdict.Agreed or JoinVerdict.Vacant && members.IsVoter(a.Cluster!.Sender)
        );
        return consenting >= members.QuorumSize && !answers.Exists(a => a.Verdict == JoinVerdict.Occupied);
    }

    private JoinStep.Ask Ask(TimeSpan now, long? agreedVersion = null) =>
        new(_request with { SentAt = now, AgreedVersion = agreedVersion }, [.. _answers.Keys]);
}
