using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// Chooses the member from which a learner fetches, and decides when that member has been silent for too long.
/// </summary>
/// <remarks>
/// A short silence does not show that a reply is lost. If the learner gave up after an election timeout:
/// <list type="number">
/// <item>Its thin link stalls for a second, while a megabyte is on its way.</item>
/// <item>It asks the next peer, so the link must carry that megabyte twice.</item>
/// <item>The fuller link stalls for longer, and the learner never catches up.</item>
/// </list>
/// So it waits for <see cref="PaxosOptions.SilenceLimit"/>. Two rules keep dead members from costing that much time.
/// The learner turns only to a peer that answers its pings. And an election timeout suffices for a suspected peer: one
/// whose process seems to have ended, or a leader that the other voters have replaced.
/// </remarks>
/// <param name="self">This member.</param>
/// <param name="options">The timeouts.</param>
internal sealed class FetchSources(MemberId self, PaxosOptions options)
{
    private const int MaxPatience = 4;

    private readonly Dictionary<MemberId, Peer> _peers = [];
    private MemberId _source;
    private bool _hasSource;
    private (Ballot Ballot, TimeSpan HeardAt)? _leader;

    // The factor of the silence limit. It doubles with each silent source, so that very slow disks can serve too.
    private int _patience = 1;

    /// <summary>Fetches from a member that has just shown that it has the values.</summary>
    public void Use(MemberId member)
    {
        _source = member;
        _hasSource = member != self;
    }

    /// <summary>Makes <see cref="Find"/> move on to the next peer.</summary>
    public void Leave(TimeSpan now)
    {
        if (_hasSource && IsSilent(_source, now) && !Get(_source).IsSuspected)
        {
            _patience = Math.Min(2 * _patience, MaxPatience);
        }

        _hasSource = false;
    }

    /// <summary>Returns the member to ask, or null while no peer answers. Only a sole voter asks itself.</summary>
    public MemberId? Find(ImmutableArray<MemberId> peers, TimeSpan now)
    {
        if (_hasSource && !IsSilent(_source, now))
        {
            return _source;
        }

        _hasSource = false;
        var former = peers.IndexOf(_source);
        for (var step = 1; step <= peers.Length; step++)
        {
            // A peer that failed just after the former source is not silent yet, and would cost a second, longer wait.
            // So only a recent answer counts. A live peer answers each tick's ping, however slow its link is.
            var peer = peers[(former + step) % peers.Length];
            if (now - Get(peer).AnsweredAt < options.ElectionTimeout && !IsSilent(peer, now))
            {
                Use(peer);
                return peer;
            }
        }

        return peers.IsEmpty ? self : null;
    }

    /// <summary>Asks the peers and the source whether they are alive. These pings overtake data.</summary>
    public void Ping(ImmutableArray<MemberId> peers, TimeSpan now, Effects effects)
    {
        foreach (var peer in _hasSource && !peers.Contains(_source) ? peers.Add(_source) : peers)
        {
            _peers[peer] = Get(peer) with { WaitsSince = Get(peer).WaitsSince ?? now };
            effects.Send(peer, Role.Acceptor, new Ping(now, Role.Learner, IsOrdered: false));
        }
    }

    /// <summary>Records a reply. Other messages do not show that this member's requests reach the peer.</summary>
    public void OnAnswer(MemberId peer, TimeSpan now) => _peers[peer] = new Peer { AnsweredAt = now };

    /// <summary>Distrusts a peer until its next reply.</summary>
    public void Suspect(MemberId peer) => _peers[peer] = new Peer(Get(peer).WaitsSince, IsSuspected: true);

    /// <summary>Records a watermark of a leader.</summary>
    public void OnLeader(Ballot ballot, TimeSpan now)
    {
        if (ballot < _leader?.Ballot)
        {
            return;
        }

        if (_leader?.Ballot is { } former && former != ballot)
        {
            Suspect(former.Member);
            _peers[ballot.Member] = Get(ballot.Member) with { IsSuspected = false };
        }

        _leader = (ballot, now);
    }

    public void OnCaughtUp() => _patience = 1;

    /// <summary>Returns whether a peer has left the pings unanswered for too long.</summary>
    public bool IsSilent(MemberId peer, TimeSpan now) => now - Get(peer).WaitsSince >= GetLimit(peer, _patience);

    /// <summary>Returns whether values may still be on their way from the leader.</summary>
    public bool HasLeader(TimeSpan now) =>
        _leader is var (ballot, heardAt) && now - heardAt < GetLimit(ballot.Member, patience: 1);

    private TimeSpan GetLimit(MemberId peer, int patience) =>
        Get(peer).IsSuspected || options.SilenceLimit < options.ElectionTimeout
            ? options.ElectionTimeout
            : options.SilenceLimit * patience;

    private Peer Get(MemberId peer) => _peers.GetValueOrDefault(peer);

    /// <param name="WaitsSince">The time of the first ping since the last reply, or null.</param>
    /// <param name="IsSuspected">Whether there is another sign than silence that the peer has failed.</param>
    /// <param name="AnsweredAt">The time of the last reply, or null.</param>
    private readonly record struct Peer(TimeSpan? WaitsSince, bool IsSuspected, TimeSpan? AnsweredAt = null);
}
