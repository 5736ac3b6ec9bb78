using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// Decides when a node may start to vote, so that it never votes under an identity whose journal was lost. The node
/// sends a <c>Hello</c> with its incarnation, a random number generated when its journal was created. Each peer records
/// the first incarnation that it receives for a node ID and always replies with that one.
/// <para>
/// A founder (a voter of the first configuration) needs replies from enough other founders that any two such groups
/// share a node with an intact journal. That node would report any earlier incarnation that has voted. Each reply
/// carries the incarnation of its sender too, because a founder that is already admitted sends no <c>Hello</c>.
/// </para>
/// <para>
/// A node added later needs a majority of the voters of its newest known configuration to vouch that it has never been
/// a voter. A voter vouches only if it has neither learned nor accepted a newer configuration. If an earlier
/// incarnation had been promoted, a quorum of those voters would have accepted a newer configuration, and every
/// majority overlaps that quorum.
/// </para>
/// <para>
/// A node that kept its identity but may have lost journal records (<see cref="JournalLoss"/>) needs replies from all
/// other voters. The replies state what it must learn and promise before it is admitted again. Nodes under repair reply
/// too, or two of them would wait for each other. The replies suffice while every quorum contains a node that has lost
/// nothing: that node knows every value chosen with a lost vote, including the next configuration, and every ballot
/// that led with a lost promise. A proposer that still collects promises reports its ballot itself. The node therefore
/// waits while a whole quorum is known to be damaged.
/// </para>
/// <para>
/// Such a node asks in two rounds, because a leader may still count a lost vote. The leader's acceptor received the
/// proposal before that vote was cast, and therefore before the first round. If that acceptor accepted the value, or
/// dropped the value because its disk was behind, its reply covers the slot. If that acceptor rejected the value, the
/// leader sees the rejection before any vote cast after the first round, and the second round reports all earlier
/// votes. If the leader has lost records too, it stopped counting before its first reply, with the same result.
/// </para>
/// <para>
/// If the node was the leader, learners may still count one of its lost votes. In the second round the peers therefore
/// promise to reject all of its earlier ballots.
/// </para>
/// <para>
/// The node is admitted once the slots that its peers reported are chosen. A power failure can leave all nodes in
/// doubt, so they must be able to choose those slots themselves. After the second round a node therefore votes, but
/// marks its replies with its loss, and they count only if all voters reply and no quorum of them is damaged
/// (<see cref="SafetyRules.IsDecisive"/>). The proposer checks this for each configuration, because the node may replay
/// history that it does not know yet, such as a time when it was the only voter.
/// </para>
/// </summary>
internal sealed class Admission(
    NodeId self,
    ulong incarnation,
    bool hasLostRecords,
    bool joined,
    ImmutableArray<NodeId> founders,
    ulong nonce,
    TimeSpan listenTime,
    SafetyRules rules
)
{
    // The number of election timeouts that a founder waits to be recognized after it missed a membership change. The
    // peer that can recognize this founder may be temporarily unreachable.
    private const int TimeoutInElections = 10;

    // Invariant: an entry never changes.
    private readonly SortedDictionary<NodeId, PeerIncarnationRecord> _peers = [];

    // The peers that replied in the current round, and the configuration version that each vouched for.
    private readonly Dictionary<NodeId, long> _welcomes = [];

    // The peers that replied in the first round.
    private readonly HashSet<NodeId> _answered = [];

    // The peers whose latest reply says that they have certainly lost records.
    private readonly HashSet<NodeId> _damaged = [];

    // Whether the journal has ever lost records for certain. Its records of peers may then be incomplete.
    private bool _hasLostRecords = hasLostRecords;

    // Whether another founder recognizes this node from the first configuration and has an intact journal, which it
    // shows by having promised a ballot.
    private bool _isRecognized;

    // When this founder started to listen for an existing cluster, whether that period has ended, and when it first
    // saw a later configuration or a member that is not a founder.
    private TimeSpan? _listenedSince;
    private bool _hasListened = listenTime <= TimeSpan.Zero;
    private TimeSpan? _missedSince;
    private bool _hasYielded;
    private ulong _round;
    private Ballot _fencingBallot;
    private long _highestGeneration;
    private long _nextGeneration;
    private TimeSpan _helloAt = TimeSpan.MinValue;

    public bool IsAdmitted { get; private set; }

    /// <summary>Whether the admission record is in the journal or queued for it.</summary>
    public bool IsRecorded { get; private set; }

    /// <summary>Gets what the journal may have lost since the node was last admitted.</summary>
    public JournalLoss Loss { get; private set; } = hasLostRecords ? JournalLoss.Certain : JournalLoss.None;

    /// <summary>Whether the node is not admitted yet, but promises and votes with replies that say so.</summary>
    public bool VotesInDoubt { get; private set; }

    /// <summary>Gets the loss that the node's promises, votes and confirmations report.</summary>
    public JournalLoss Doubt => VotesInDoubt ? Loss : JournalLoss.None;

    /// <summary>Gets the highest slot reported by any peer.</summary>
    public Slot Last { get; private set; }

    /// <summary>Gets the positions of this journal and of the peers' journals.</summary>
    public JournalPositions Positions { get; } = new(self, nonce);

    /// <summary>Gets the highest promise reported by any peer.</summary>
    public Ballot Promised { get; private set; }

    public ImmutableArray<PeerIncarnationRecord> Peers => [.. _peers.Values];

    /// <summary>Whether the lack of a record proves that this node has never met a founder.</summary>
    public bool VouchesForFounders => !_hasLostRecords && !MayHaveLostJournal;

    /// <summary>Replays a record about admission or about a peer.</summary>
    public void Recover(JournalRecord record)
    {
        switch (record)
        {
            case PeerIncarnationRecord r:
                _peers.TryAdd(r.Node, r);
                break;
            case PeerPositionRecord r:
                Positions.Recover(r);
                break;
            case AdmittedRecord r:
                Positions.Enter(r.Generation);
                _hasLostRecords |= r.HasLostRecords;
                Admit();
                break;
            case LossRecord r:
                Positions.Enter(r.Generation);
                _hasLostRecords |= r.HasLostRecords;
                BeginRepair(r.Loss);
                break;
            default:
                throw new ArgumentException($"Unknown journal record type {record.GetType().Name}.", nameof(record));
        }
    }

    /// <summary>Queues the record that restores the state of admission. A new node needs none.</summary>
    public void RecordState(Effects effects)
    {
        if (IsRecorded)
        {
            effects.Records.Add(new AdmittedRecord(Positions.Generation, _hasLostRecords));
        }
        else if (IsUnderRepair)
        {
            effects.Records.Add(new LossRecord(Loss, Positions.Generation, _hasLostRecords));
        }
    }

    public void Admit()
    {
        IsAdmitted = IsRecorded = true;
        VotesInDoubt = false;
        Loss = JournalLoss.None;
    }

    /// <summary>Withdraws the admission, and forgets all replies from before the loss.</summary>
    public void Revoke(JournalLoss loss, Effects effects)
    {
        BeginRepair(loss);
        RecordState(effects);
    }

    private void BeginRepair(JournalLoss loss)
    {
        IsAdmitted = IsRecorded = false;
        Loss = loss;
        _hasLostRecords |= loss == JournalLoss.Certain;
        _answered.Clear();
        _fencingBallot = Ballot.None;
        StartRound();
    }

    /// <summary>
    /// Queues the admission record. The node participates only after the record is durable. A leader relies on the
    /// nodes that reply to it, and if one restarted unadmitted, the others might lack the quorum to admit it again.
    /// </summary>
    public void Record(Effects effects)
    {
        IsRecorded = true;
        Positions.Enter(_nextGeneration);
        RecordState(effects);
        effects.AfterDurable.Add(new Outgoing(self, Role.Acceptor, new AdmissionDurable()));
    }

    /// <summary>Sends a <c>Hello</c> to the other voters periodically until the node is admitted.</summary>
    public void Tick(ImmutableArray<EffectiveConfiguration> governing, TimeSpan now, TimeSpan interval, Effects effects)
    {
        if (!IsRecorded && !IsUnderRepair && founders.Contains(self) && governing[^1].Configuration.Version > 0)
        {
            _missedSince ??= now;
        }

        _listenedSince ??= now;
        _hasListened |= now - _listenedSince >= listenTime;
        if (IsAdmitted || (_helloAt != TimeSpan.MinValue && now - _helloAt < interval))
        {
            return;
        }

        _helloAt = now;
        var hello = new Hello(incarnation, IsUnderRepair, Nonce, _fencingBallot, _nextGeneration);
        foreach (var voter in governing.Voters())
        {
            if (voter != self)
            {
                effects.Send(voter, Role.Acceptor, hello);
            }
        }
    }

    private bool IsUnderRepair => Loss != JournalLoss.None;

    /// <summary>Identifies the current round. Replies echo it.</summary>
    private ulong Nonce => unchecked(nonce + (_round << 32));

    /// <summary>Starts the second round for a node that lost records, once all other voters have replied.</summary>
    public void StartSecondRoundIfReady(ImmutableArray<EffectiveConfiguration> governing)
    {
        var voters = governing.Voters();
        if (!IsUnderRepair || IsRecorded)
        {
            return;
        }

        var isSecondRound = HasEnoughReplies(_answered, voters, isFounder: false);
        if (isSecondRound || !HasEnoughReplies(_welcomes.Keys, voters, isFounder: false))
        {
            return;
        }

        _answered.UnionWith(_welcomes.Keys);
        _nextGeneration = Math.Max(Positions.Generation, _highestGeneration) + 1;
        _fencingBallot = rules.FencingBallot(
            Promised.Node == self ? new Ballot(Promised.Round + 1, default) : Promised
        );
        StartRound();
    }

    private void StartRound()
    {
        _welcomes.Clear();
        _round++;
        _helloAt = TimeSpan.MinValue;
    }

    /// <summary>Starts to vote in doubt if both rounds are complete. Returns whether this call started it.</summary>
    public bool TryVoteInDoubt(ImmutableArray<EffectiveConfiguration> governing)
    {
        if (!IsUnderRepair || IsRecorded || VotesInDoubt)
        {
            return false;
        }

        VotesInDoubt = HasFinishedRounds(governing);
        return VotesInDoubt;
    }

    private bool HasFinishedRounds(ImmutableArray<EffectiveConfiguration> governing)
    {
        var voters = governing.Voters();
        return HasEnoughReplies(_answered, voters, isFounder: false)
            && HasEnoughReplies(_welcomes.Keys, voters, isFounder: false)
            && governing.All(g => g.Configuration.Voters.Count(IsDamaged) < g.Configuration.QuorumSize);

        bool IsDamaged(NodeId voter) => voter == self ? Loss == JournalLoss.Certain : _damaged.Contains(voter);
    }

    /// <summary>Returns whether the node meets the conditions for admission.</summary>
    public bool MayAdmit(ImmutableArray<EffectiveConfiguration> governing, Slot chosen)
    {
        if (IsRecorded || _hasYielded)
        {
            return false;
        }

        var newest = governing[^1].Configuration;
        if (IsUnderRepair)
        {
            return HasFinishedRounds(governing) && rules.LostVotesAreDecided(chosen, Last);
        }

        if (
            founders.Contains(self)
            && HasEnoughReplies(VouchedFor(vouchedVersion => vouchedVersion == 0), founders, isFounder: !joined)
        )
        {
            return _hasListened && !MayHaveLostJournal && !HasLostItsVotes(governing);
        }

        return !governing.IsVoter(self)
            && HasEnoughReplies(
                VouchedFor(vouchedVersion => rules.VouchIsValid(newest.Version, vouchedVersion)),
                newest.Voters,
                isFounder: false
            );
    }

    /// <summary>
    /// Returns whether a later configuration lists this node as a voter that is not a founder, or as the only voter.
    /// The node must then have been admitted before and lost the record.
    /// </summary>
    public bool HasLostItsVotes(ImmutableArray<EffectiveConfiguration> governing) =>
        !IsRecorded
        && !IsUnderRepair
        && governing[^1].Configuration is { Version: > 0 } newest
        && newest.IsVoter(self)
        && (!founders.Contains(self) || governing.Voters() is [_]);

    /// <summary>Gives up the founding of a cluster, unless this node is past it. Returns whether it gave up.</summary>
    public bool TryYield()
    {
        _hasYielded |= founders.Contains(self) && !joined && !IsRecorded && !IsUnderRepair;
        return _hasYielded;
    }

    /// <summary>Whether this node is a founder and <paramref name="other"/> is not.</summary>
    public bool WasFoundedWithout(NodeId other) => founders.Contains(self) && !founders.Contains(other);

    /// <summary>
    /// Returns whether this founder may have lost its journal, given that a non-founder is acting as a proposer
    /// although this node knows of no membership change. For a sole founder the loss is certain, because no node can be
    /// added without its vote. Any other founder may just have started late.
    /// </summary>
    /// <param name="changeAccepted">Whether the log contains a membership change not yet known to be chosen.</param>
    public bool HasMissedHistory(bool changeAccepted) =>
        !_hasLostRecords && !IsUnderRepair && (founders is [_] ? !changeAccepted : !IsRecorded && !_isRecognized);

    /// <summary>
    /// Records that this founder missed a membership change. Returns true if that proves the journal was lost.
    /// </summary>
    public bool NoteMissedHistory(TimeSpan now)
    {
        _missedSince ??= now;
        return founders is [_];
    }

    /// <summary>
    /// Whether this founder missed a membership change and no other founder has recognized it. Removed founders may
    /// have lost their journals too, since no quorum depends on them. Without this check, they and this node could
    /// vouch for each other and form a second cluster.
    /// </summary>
    private bool MayHaveLostJournal => _missedSince is not null && !IsUnderRepair && !_isRecognized;

    /// <summary>
    /// Returns whether this founder missed a membership change and was not admitted in time, so its journal counts as
    /// lost. After a change, only the founders that had met it before vouch for it, and they may be too few.
    /// </summary>
    public bool HasRecognitionTimedOut(TimeSpan now, TimeSpan electionTimeout) =>
        !IsRecorded && !IsUnderRepair && now - _missedSince >= TimeoutInElections * electionTimeout;

    private bool HasEnoughReplies(IEnumerable<NodeId> responders, ImmutableArray<NodeId> voters, bool isFounder) =>
        rules.HasEnoughWelcomes(
            responders.Count(h => voters.Contains(h)),
            voters.Count(v => v != self),
            IsUnderRepair,
            isFounder
        );

    private IEnumerable<NodeId> VouchedFor(Func<long, bool> counts) =>
        _welcomes.Where(w => counts(w.Value)).Select(w => w.Key);

    /// <summary>
    /// Handles a peer's admission request. The reply is sent after the peer's incarnation is durable.
    /// </summary>
    /// <param name="changeAccepted">Whether the log contains a membership change not yet known to be chosen.</param>
    public void OnHello(
        NodeId from,
        Hello m,
        ImmutableArray<EffectiveConfiguration> governing,
        bool changeAccepted,
        Ballot promised,
        Slot last,
        Effects effects
    )
    {
        if (!MayAnswer(m))
        {
            return;
        }

        var newest = governing[^1].Configuration.Version;
        var isMember = governing.Nodes().Contains(from);
        var isNewcomer =
            IsAdmitted && isMember && !governing.IsVoter(from) && !rules.MayHaveBeenPromoted(changeAccepted);

        // Only a voter reports its position. The founders that admitted it may have lost their records since.
        var isNewFounder = newest == 0 && governing.IsVoter(from) && !Positions.Peers.Contains(from);
        var vouches = rules.MayVouch(isNewcomer, isNewFounder, _hasLostRecords);
        if (!_peers.TryGetValue(from, out var knownIncarnation))
        {
            // A member that lost records needs a reply from every voter, even one that has no record of it.
            if (!vouches && !(isMember && m.HasLostRecords))
            {
                return;
            }

            _peers[from] = knownIncarnation = new PeerIncarnationRecord(
                from,
                m.Incarnation,
                vouches ? newest : Welcome.NotVouched
            );
            effects.Records.Add(knownIncarnation);
        }

        var generation = Positions.Reserve(from, m.Generation, effects);
        effects.AfterDurable.Add(
            new Outgoing(
                from,
                Role.Acceptor,
                new Welcome(
                    knownIncarnation.Incarnation,
                    promised,
                    last,
                    vouches ? newest : knownIncarnation.Configuration,
                    m.Nonce,
                    Loss == JournalLoss.Certain,
                    generation,
                    incarnation
                )
            )
        );
    }

    /// <summary>
    /// A node that was never admitted may have lost its whole journal. It may vouch only during cluster bootstrap, and
    /// only after it has listened for an existing cluster. A damaged node answers only other nodes under repair.
    /// </summary>
    private bool MayAnswer(Hello m) =>
        Loss switch
        {
            JournalLoss.None => IsAdmitted || (!m.HasLostRecords && _hasListened && !MayHaveLostJournal),
            JournalLoss.Possible => true,
            _ => m.HasLostRecords && rules.AnswersWhileDamaged,
        };

    public void OnWelcome(NodeId from, Welcome m, ImmutableArray<EffectiveConfiguration> governing, Effects effects)
    {
        if (IsAdmitted || !rules.IsAnswer(Nonce, m.Nonce))
        {
            return;
        }

        if (!rules.IsSameIncarnation(m.Incarnation, incarnation))
        {
            effects.Stop = StopReason.JournalLost;
            return;
        }

        // Without a record, this founder would later take the sender for new, even if the sender has voted by then.
        if (founders.Contains(self) && founders.Contains(from) && !_hasLostRecords && !_peers.ContainsKey(from))
        {
            var vouchedVersion = governing[^1].Configuration.Version == 0 ? 0 : Welcome.NotVouched;
            _peers[from] = new PeerIncarnationRecord(from, m.SenderIncarnation, vouchedVersion);
            effects.Records.Add(_peers[from]);
        }

        _welcomes[from] = m.Configuration;
        _isRecognized |= m.Configuration == 0 && m.Promised > Ballot.None;
        if (m.Promised > Promised)
        {
            Promised = m.Promised;
        }

        Last = Slot.Max(Last, m.Last);
        _highestGeneration = Math.Max(_highestGeneration, m.Generation);
        if (m.IsDamaged)
        {
            _damaged.Add(from);
        }
        else
        {
            _damaged.Remove(from);
        }
    }
}
