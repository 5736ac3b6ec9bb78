using System.Collections.Immutable;
using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Lifecycle.Joining;

/// <summary>The next action of a joiner: a process whose data directory belongs to no cluster yet.</summary>
internal abstract record JoinStep : INoSerializationVerificationNeeded
{
    /// <summary>The joiner sends the request to the peers and keeps waiting.</summary>
    public sealed record Ask(JoinRequest Request, ImmutableArray<string> Peers) : JoinStep;

    /// <summary>The joiner bootstraps a cluster of these directories, which are listed by peer URL.</summary>
    public sealed record Bootstrap(ImmutableDictionary<string, ulong> Directories) : JoinStep;

    /// <summary>The joiner starts as the member that names its directory.</summary>
    public sealed record Enter(ClusterOutline Cluster, MemberId Member) : JoinStep;

    /// <summary>The joiner stops, and its data stays as it is.</summary>
    public sealed record GiveUp(string Reason) : JoinStep;
}

/// <summary>
/// Makes a data directory a member of a cluster. The process, called a joiner, enters only when a chosen configuration
/// names the random ID of its directory. If the address were enough, a member with a wiped disk would return under its
/// old ID without its promises and votes (see directory.pml). The attempt is deterministic and does no I/O.
/// <para>
/// In a bootstrap, the initial member with the lowest peer URL creates that configuration, once all initial members
/// have answered that they are empty. Any other joiner asks for a membership change, after a majority of the voters has
/// agreed. Their answers also prove that the peer URL leads to this process.
/// </para>
/// </summary>
internal sealed class JoinAttempt
{
    private const int AnswerAgeInElections = 2;

    // The joiner gives up only after this many election timeouts of refusals. A single refusal may come from a member
    // that lags, and has not yet applied the "member add" for this joiner.
    private const int RefusalTimeInElections = 5;

    private readonly JoinRequest _request;
    private readonly PaxosOptions _options;
    private readonly ImmutableHashSet<string> _configured;

    // The latest answer of each peer, or null before its first.
    private readonly SortedDictionary<string, JoinAnswer?> _answers = new(StringComparer.Ordinal);

    // The round trip of each peer's latest answer, and the shorter of its last two. The timeouts add the shorter one,
    // so that they grow on a slow link, but not because of one late answer.
    private readonly Dictionary<string, (TimeSpan Latest, TimeSpan Usual)> _roundTrips = [];

    // The clusters that this joiner may belong to; see IsRelated.
    private readonly HashSet<ulong> _clusters = [];
    private TimeSpan? _startedAt;
    private TimeSpan _lastPeerAddedAt;
    private TimeSpan _askedAllAt;
    private TimeSpan? _refusedSince;

    // Only for the member that leads a bootstrap: the directory IDs of the other initial members, and the round in
    // which it asks them to confirm that list. Any change of the list begins a new round.
    private ImmutableDictionary<string, ulong>? _initialMembers;
    private int _round;
    private TimeSpan _roundStartedAt;

    // The last bootstrap round in which this joiner has confirmed that it is empty. OnAnswer ignores clusters in the
    // answers to older requests. Otherwise a delayed answer could take this joiner into an earlier cluster while a new
    // one is bootstrapped with it (WEAK_KEEPS_ANSWERS in directory.pml).
    private (ulong Run, int Round) _confirmedRound;
    private TimeSpan _confirmedAt = TimeSpan.MinValue;

    /// <param name="request">Describes the joiner.</param>
    /// <param name="peers">The configured peer URLs. In a bootstrap, they are those of all initial members.</param>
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
    /// Gets how long the joiner listens for calls before it bootstraps. It may have lost its disk after its cluster
    /// grew, and only a call from an added member then prevents a second cluster. The time must exceed their reconnect
    /// interval plus the time between two of their calls.
    /// </summary>
    public TimeSpan ListenTime { get; init; } = MemberSettings.DefaultListenTime;

    /// <summary>
    /// Gets whether the directory holds a backup. The joiner then only bootstraps, and ignores callers.
    /// </summary>
    public bool Restores { get; init; }

    /// <summary>The latest answers, without those of unrelated clusters.</summary>
    private IEnumerable<JoinAnswer> Answers =>
        _answers.Values.OfType<JoinAnswer>().Where(a => a.Cluster is null || _clusters.Contains(a.Cluster.Id));

    /// <summary>
    /// Gets whether the joiner may bootstrap a cluster. Answers of any age count, so a peer that has reported a cluster
    /// prevents a second one even after that peer has failed.
    /// </summary>
    private bool MayBootstrap => _request.BootstrapDigest is not null && Answers.All(a => a.Cluster is null);

    private bool IsSoleInitialMember => _request.BootstrapDigest is not null && _configured.IsEmpty;

    private bool IsFirstInitialMember => _configured.All(peer => string.CompareOrdinal(_request.PeerUrl, peer) < 0);

    /// <summary>
    /// Adds a peer to ask, such as one that has called. A member that bootstrapped alone and then lost its disk has no
    /// other way to find the members that were added later.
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
        var bootstrapsToo = MayBootstrap && other.BootstrapDigest == _request.BootstrapDigest;
        if (bootstrapsToo && other.BootstrapRound > 0 && _confirmedRound != (other.Run, other.BootstrapRound))
        {
            _confirmedRound = (other.Run, other.BootstrapRound);
            _confirmedAt = now;
        }

        return new JoinAnswer(other.Run, other.SentAt, _request.PeerUrl, JoinVerdict.Empty, Explain(other))
        {
            InitialMemberDirectory = bootstrapsToo ? _request.Directory : null,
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

        if (MayBootstrap && IsFirstInitialMember)
        {
            return Bootstrap(now);
        }

        return Restores ? Ask(now) : RequestMembership(now);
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
        string[] advice =
            _request.BootstrapDigest is null && missing.Length > 0 && !Answers.Any()
                ? ["the cluster must run and listen there, and a new member needs 'paxosctl member add' first"]
                : [];
        return string.Join("; ", missing.Concat(advice).Concat(reasons.Distinct()));
    }

    /// <summary>Returns whether this joiner may belong to the cluster of an answer.</summary>
    /// <remarks>
    /// A mistyped "member add" makes an unrelated cluster list this address and call it. So an entry that no directory
    /// has claimed yet counts only if a configured peer is in that cluster too. A joiner that would bootstrap alone is
    /// the exception: it may have been removed and added again, and would otherwise create a second cluster.
    /// </remarks>
    private bool IsRelated(JoinAnswer answer, Configuration members) =>
        _configured.Contains(answer.PeerUrl)
        || (
            answer.Verdict != JoinVerdict.NotMember
            && members.Members.Any(member =>
                _configured.Contains(member.Address)
                || (member.Address == _request.PeerUrl && (member.Directory is not null || IsSoleInitialMember))
            )
        );

    private string Explain(JoinRequest other)
    {
        if (!MayBootstrap)
        {
            return $"'{_request.Name}' waits to join a running cluster, and bootstraps none";
        }

        return other.BootstrapDigest is null || other.BootstrapDigest == _request.BootstrapDigest
            ? $"'{_request.Name}' has an empty directory too"
            : $"'{_request.Name}' has an empty directory too, but does not bootstrap the same cluster "
                + "(initial members need the same list of members, initial-cluster-token and backup)";
    }

    /// <summary>
    /// Collects the directory IDs of all initial members, and then has all of them confirm the complete list.
    /// </summary>
    /// <remarks>
    /// One round is not enough (WEAK_ONE_ROUND in directory.pml). Suppose that this member has bootstrapped before, and
    /// then lost its disk. A peer answers that it is empty, and then enters that earlier cluster while this member
    /// still waits for the others. Bootstrapping from the outdated answer would create a second cluster.
    /// </remarks>
    private JoinStep Bootstrap(TimeSpan now)
    {
        var answers = _configured.Select(peer => _answers[peer]).OfType<JoinAnswer>().ToList();
        if (answers.Count(a => a.InitialMemberDirectory is not null) < _configured.Count)
        {
            _initialMembers = null;
            return Ask(now);
        }

        if (_initialMembers is null || answers.Exists(a => a.InitialMemberDirectory != _initialMembers[a.PeerUrl]))
        {
            _initialMembers = answers.ToImmutableDictionary(a => a.PeerUrl, a => a.InitialMemberDirectory!.Value);
            _round++;
            _roundStartedAt = now;
        }

        var isConfirmed = answers.TrueForAll(a => a.SentAt >= _roundStartedAt && IsRecent(a, now));
        var hasListened = Restores || (now - _startedAt >= ListenTime && !_answers.ContainsValue(null));
        return isConfirmed && hasListened
            ? new JoinStep.Bootstrap(_initialMembers.Add(_request.PeerUrl, _request.Directory))
            : Ask(now);
    }

    private JoinStep RequestMembership(TimeSpan now)
    {
        var answers = GetCurrentAnswers(now);
        if (answers.Find(a => a.Verdict is JoinVerdict.NotMember or JoinVerdict.Refused) is { } refusal)
        {
            _refusedSince ??= now;
            var isFinal = now - _refusedSince >= RefusalTimeInElections * _options.ElectionTimeout;
            return isFinal ? new JoinStep.GiveUp(refusal.Reason) : Ask(now);
        }

        _refusedSince = null;

        // Ask all peers again once per election timeout. RequestChange goes only to the peers that have answered, so if
        // the leader's answer was lost, the only member that can make the change would never get the request.
        if (now - _askedAllAt >= _options.ElectionTimeout)
        {
            return Ask(now);
        }

        // Give a newly discovered peer time to answer before requesting the change. It may be the only voter that still
        // hears the member that this joiner would replace, and must be able to object.
        var roundTrip = _roundTrips.Values.Select(trip => trip.Usual).DefaultIfEmpty().Max();
        return HasConsent(answers) && now - _lastPeerAddedAt >= _options.ElectionTimeout + roundTrip
            ? RequestChange(answers[0].Cluster!, now)
            : Ask(now);
    }

    /// <summary>
    /// Requests the membership change, but only from members of the cluster that has agreed. Another cluster could have
    /// the same configuration version, and take the request for the consent of its own voters.
    /// </summary>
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
                    cluster.Any(a => FindMemberEntry(a)?.Directory is not null),
                    cluster.Any(a => FindMemberEntry(a) is not null),
                    cluster.Any(a => a.Verdict != JoinVerdict.Undecided),
                    cluster.Key
                )
            )
            ?.GroupBy(a => a.Cluster!.Newest.Version)
            .MaxBy(version => version.Key)
            ?.ToList()
        ?? [];

    private Member? FindMemberEntry(JoinAnswer answer) =>
        answer.Cluster!.Newest.Members.FirstOrDefault(member => member.Address == _request.PeerUrl);

    private bool IsRecent(JoinAnswer answer, TimeSpan now) =>
        now - answer.SentAt <= (AnswerAgeInElections * _options.ElectionTimeout) + _roundTrips[answer.PeerUrl].Usual;

    /// <summary>Returns whether a majority of the voters agrees to admit this joiner, and no voter objects.</summary>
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
        return new JoinStep.Ask(_request with { SentAt = now, BootstrapRound = _round }, [.. _answers.Keys]);
    }
}
