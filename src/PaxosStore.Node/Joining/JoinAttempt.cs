using System.Collections.Immutable;
using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Runtime;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Joining;

/// <summary>What a joiner, a process that has no place in a cluster yet, does next.</summary>
internal abstract record JoinStep : INoSerializationVerificationNeeded
{
    /// <summary>The joiner sends the request to the peers and keeps waiting.</summary>
    public sealed record Ask(JoinRequest Request, ImmutableArray<string> Peers) : JoinStep;

    /// <summary>The joiner founds a cluster of these directories, which are listed by peer URL.</summary>
    public sealed record Found(ImmutableDictionary<string, ulong> Directories) : JoinStep;

    /// <summary>The joiner starts as the member that names its directory.</summary>
    public sealed record Enter(ClusterOutline Cluster, MemberId Member) : JoinStep;

    /// <summary>The joiner stops, and its data stays as it is.</summary>
    public sealed record GiveUp(string Reason) : JoinStep;
}

/// <summary>
/// Gets a directory its place in a cluster. A joiner enters only when a chosen configuration names its directory, so it
/// can never vote in place of a lost one (tests/Models/directory.pml). The attempt is deterministic and does no I/O.
/// <para>
/// The first founder creates that configuration once all founders have answered as empty. Any other joiner asks for a
/// membership change, after a majority of the voters has agreed. Their answers also prove that the peer URL leads to
/// this process.
/// </para>
/// </summary>
internal sealed class JoinAttempt
{
    private const int AnswerAgeInElections = 2;

    // A member that lags may not know this joiner yet, so only a lasting refusal counts.
    private const int RefusalTimeInElections = 5;

    private readonly JoinRequest _request;
    private readonly PaxosOptions _options;
    private readonly ImmutableHashSet<string> _configured;

    // The latest answer of each peer, or null before its first.
    private readonly SortedDictionary<string, JoinAnswer?> _answers = new(StringComparer.Ordinal);

    // The round trip of each peer's latest answer, and the shorter of its last two, which one late answer can't raise.
    private readonly Dictionary<string, (TimeSpan Latest, TimeSpan Usual)> _roundTrips = [];

    // The clusters that this joiner may belong to; see IsRelated.
    private readonly HashSet<ulong> _clusters = [];
    private TimeSpan? _startedAt;
    private TimeSpan _lastPeerAddedAt;
    private TimeSpan _askedAllAt;
    private TimeSpan? _refusedSince;

    // The first founder's list of the other founders' directories, and when it began to have the list confirmed.
    private ImmutableDictionary<string, ulong>? _founders;
    private int _round;
    private TimeSpan _roundStartedAt;

    // The last round that this joiner has confirmed. Answers to earlier requests could lead it into another cluster.
    private (ulong Run, int Round) _confirmedRound;
    private TimeSpan _confirmedAt = TimeSpan.MinValue;

    /// <param name="request">Describes the joiner.</param>
    /// <param name="peers">The configured peer URLs. For a founder, they are those of all founders.</param>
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

    /// <summary>
    /// Gets how long a founder listens for members that were added to its former cluster. The time must exceed their
    /// reconnect interval plus the time between two of their calls.
    /// </summary>
    public TimeSpan ListenTime { get; init; } = MemberSettings.DefaultListenTime;

    /// <summary>Gets whether the directory holds a backup. The joiner then only founds, and ignores callers.</summary>
    public bool Restores { get; init; }

    /// <summary>The latest answers, without those of unrelated clusters.</summary>
    private IEnumerable<JoinAnswer> Answers =>
        _answers.Values.OfType<JoinAnswer>().Where(a => a.Cluster is null || _clusters.Contains(a.Cluster.Id));

    /// <summary>
    /// Answers of any age count here, so a peer that has shown a cluster prevents a new one even after it fails.
    /// </summary>
    private bool MayFound => _request.Founding is not null && Answers.All(a => a.Cluster is null);

    private bool IsSoleFounder => _request.Founding is not null && _configured.IsEmpty;

    private bool IsFirstFounder => _configured.All(peer => string.CompareOrdinal(_request.PeerUrl, peer) < 0);

    /// <summary>
    /// Adds a peer to ask. A caller may belong to its former cluster, which is how a sole founder
    /// finds the members that were added later.
    /// </summary>
    public void AddPeer(string peerUrl, TimeSpan now)
    {
        if (!Restores && peerUrl != _request.PeerUrl && _answers.TryAdd(peerUrl, null))
        {
            _lastPeerAddedAt = now;
        }
    }

    /// <summary>Answers another joiner.</summary>
    public JoinAnswer Answer(JoinRequest other, TimeSpan now)
    {
        var foundsToo = MayFound && other.Founding == _request.Founding;
        if (foundsToo && other.FoundingRound > 0 && _confirmedRound != (other.Run, other.FoundingRound))
        {
            _confirmedRound = (other.Run, other.FoundingRound);
            _confirmedAt = now;
        }

        return new JoinAnswer(other.Run, other.SentAt, _request.PeerUrl, JoinVerdict.Empty, Explain(other))
        {
            FounderDirectory = foundsToo ? _request.Directory : null,
        };
    }

    public void OnAnswer(JoinAnswer answer, TimeSpan now)
    {
        if (answer.Run != _request.Run || !_answers.TryGetValue(answer.PeerUrl, out var previous))
        {
            return;
        }

        if (answer.SentAt < previous?.SentAt || (answer.Cluster is not null && answer.SentAt <= _confirmedAt))
        {
            return;
        }

        _answers[answer.PeerUrl] = answer;
        if (answer.SentAt != previous?.SentAt)
        {
            var (before, latest) = (_roundTrips.GetValueOrDefault(answer.PeerUrl).Latest, now - answer.SentAt);
            _roundTrips[answer.PeerUrl] = (latest, latest < before ? latest : before);
        }

        if (answer.Cluster is not { } cluster)
        {
            return;
        }

        if (IsRelated(answer, cluster.Newest))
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
        if (Answers.FirstOrDefault(a => a.Verdict == JoinVerdict.Named)?.Cluster is { } cluster)
        {
            return new JoinStep.Enter(cluster, JoinPolicy.FindNamed(cluster.Newest, _request)!.Id);
        }

        if (MayFound && IsFirstFounder)
        {
            return Found(now);
        }

        return Restores ? Ask(now) : RequestPlace(now);
    }

    /// <summary>Tells the operator what the joiner waits for.</summary>
    public string Describe(TimeSpan now)
    {
        var reasons = Answers
            .Where(a => IsRecent(a, now))
            .Select(a =>
                Restores && a.Cluster is not null
                    ? $"{a.PeerUrl} is a member of the running cluster {a.Cluster.Id:x}, and a restore needs all "
                        + "members. If that cluster works, it needs no backup: empty this member's directory, and the "
                        + "member replaces itself"
                    : a.Reason
            );
        var silent = _answers.Where(peer => peer.Value is null || !IsRecent(peer.Value, now)).Select(peer => peer.Key);
        string[] missing = silent.Any() ? [$"no answer yet from {string.Join(", ", silent)}"] : [];
        return string.Join("; ", missing.Concat(reasons.Distinct()));
    }

    /// <summary>
    /// Returns whether this joiner may belong to the cluster of an answer. A caller's place that no directory has
    /// claimed may be a typing error, so it counts only if a configured peer belongs to that cluster, or for a sole
    /// founder: that one may have been added again, and would otherwise found a second cluster.
    /// </summary>
    private bool IsRelated(JoinAnswer answer, Configuration members) =>
        _configured.Contains(answer.PeerUrl)
        || (
            answer.Verdict != JoinVerdict.NotMember
            && members.Members.Any(member =>
                _configured.Contains(member.Address)
                || (member.Address == _request.PeerUrl && (member.Directory is not null || IsSoleFounder))
            )
        );

    private string Explain(JoinRequest other)
    {
        if (!MayFound)
        {
            return $"'{_request.Name}' waits for a place in a running cluster, and founds none";
        }

        return other.Founding is null || other.Founding == _request.Founding
            ? $"'{_request.Name}' has an empty directory too"
            : $"'{_request.Name}' has an empty directory too, but does not found the same cluster (founders need the "
                + "same --initial-cluster, --initial-cluster-token and backup)";
    }

    /// <summary>
    /// Collects the founders' directories, and then has all of them confirm the complete list. After only one round, an
    /// early founder could have entered the cluster of a lost predecessor before a late one answered.
    /// </summary>
    private JoinStep Found(TimeSpan now)
    {
        var answers = _configured.Select(peer => _answers[peer]).OfType<JoinAnswer>().ToList();
        if (answers.Count(a => a.FounderDirectory is not null) < _configured.Count)
        {
            _founders = null;
            return Ask(now);
        }

        if (_founders is null || answers.Exists(a => a.FounderDirectory != _founders[a.PeerUrl]))
        {
            _founders = answers.ToImmutableDictionary(a => a.PeerUrl, a => a.FounderDirectory!.Value);
            _round++;
            _roundStartedAt = now;
        }

        var isConfirmed = answers.TrueForAll(a => a.SentAt >= _roundStartedAt && IsRecent(a, now));
        var hasListened = Restores || (now - _startedAt >= ListenTime && !_answers.ContainsValue(null));
        return isConfirmed && hasListened
            ? new JoinStep.Found(_founders.Add(_request.PeerUrl, _request.Directory))
            : Ask(now);
    }

    private JoinStep RequestPlace(TimeSpan now)
    {
        var answers = GetCurrentAnswers(now);
        if (answers.Find(a => a.Verdict is JoinVerdict.NotMember or JoinVerdict.Refused) is { } refusal)
        {
            _refusedSince ??= now;
            var isFinal = now - _refusedSince >= RefusalTimeInElections * _options.ElectionTimeout;
            return isFinal ? new JoinStep.GiveUp(refusal.Reason) : Ask(now);
        }

        _refusedSince = null;

        // A request for a change goes only to peers that have answered, and the leader may not be among them.
        if (now - _askedAllAt >= _options.ElectionTimeout)
        {
            return Ask(now);
        }

        // A peer that has just become known gets time to object: it may hear the member that this joiner would replace.
        var roundTrip = _roundTrips.Values.Select(trip => trip.Usual).DefaultIfEmpty().Max();
        return HasConsent(answers) && now - _lastPeerAddedAt >= _options.ElectionTimeout + roundTrip
            ? RequestChange(answers[0].Cluster!, now)
            : Ask(now);
    }

    /// <summary>The version identifies a configuration only within its cluster, so no other cluster gets it.</summary>
    private JoinStep.Ask RequestChange(ClusterOutline cluster, TimeSpan now) =>
        new(
            _request with
            {
                SentAt = now,
                AgreedVersion = cluster.Newest.Version,
            },
            [.. _answers.Where(peer => peer.Value?.Cluster?.Id == cluster.Id).Select(peer => peer.Key)]
        );

    /// <summary>
    /// Returns the recent answers of the voters that know the newest configuration. Survivors of a former cluster may
    /// answer too, and another cluster may run at a stale address. A cluster of the configured peers comes first, then
    /// one that lists this joiner, and then one that has a leader.
    /// </summary>
    private List<JoinAnswer> GetCurrentAnswers(TimeSpan now) =>
        Answers
            .Where(a => a.Cluster is { } cluster && cluster.Newest.IsVoter(cluster.Sender) && IsRecent(a, now))
            .GroupBy(a => a.Cluster!.Id)
            .MaxBy(cluster =>
                (
                    cluster.Any(a => _configured.Contains(a.PeerUrl)),
                    cluster.Any(a => FindPlace(a)?.Directory is not null),
                    cluster.Any(a => FindPlace(a) is not null),
                    cluster.Any(a => a.Verdict != JoinVerdict.Undecided),
                    cluster.Key
                )
            )
            ?.GroupBy(a => a.Cluster!.Newest.Version)
            .MaxBy(version => version.Key)
            ?.ToList()
        ?? [];

    private Member? FindPlace(JoinAnswer answer) =>
        answer.Cluster!.Newest.Members.FirstOrDefault(member => member.Address == _request.PeerUrl);

    private bool IsRecent(JoinAnswer answer, TimeSpan now) =>
        now - answer.SentAt <= (AnswerAgeInElections * _options.ElectionTimeout) + _roundTrips[answer.PeerUrl].Usual;

    /// <summary>Returns whether a majority of the voters has a place for this joiner, and no voter objects.</summary>
    private static bool HasConsent(List<JoinAnswer> answers)
    {
        if (answers is not [{ Cluster.Newest: var members }, ..])
        {
            return false;
        }

        var consenting = answers.Count(a => a.Verdict == JoinVerdict.Agreed);
        return consenting >= members.QuorumSize && !answers.Exists(a => a.Verdict == JoinVerdict.Occupied);
    }

    private JoinStep.Ask Ask(TimeSpan now)
    {
        _askedAllAt = now;
        return new JoinStep.Ask(_request with { SentAt = now, FoundingRound = _round }, [.. _answers.Keys]);
    }
}
