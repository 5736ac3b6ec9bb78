using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// Read barriers of one leadership. Waiting reads share a confirmation round. A round is done once a quorum of
/// acceptors has answered confirmations of this ballot with the round's number or a higher one. Numbers are never
/// re-used, so a late answer can't vouch for a younger round.
/// </summary>
internal sealed class ReadRounds(PaxosOptions options, SafetyRules rules, Ballot ballot)
{
    // Highest confirmation number that each node has answered.
    private readonly Dictionary<NodeId, long> _confirmed = [];
    private readonly Queue<Round> _rounds = new();
    private List<(NodeId From, long Number)> _waiting = [];
    private int _count;
    private long _number;

    public Ballot Ballot => ballot;

    public long NextNumber() => ++_number;

    /// <summary>Takes a read; returns false when too many wait already.</summary>
    public bool TryAdd(NodeId from, long number)
    {
        if (_count >= options.QueueReads)
        {
            return false;
        }

        _waiting.Add((from, number));
        _count++;
        return true;
    }

    /// <summary>Starts a round for the waiting reads, unless enough rounds are under way.</summary>
    public bool TryBegin(Slot barrier, out long number)
    {
        number = 0;
        if (_waiting.Count == 0 || _rounds.Count >= options.ReadRounds)
        {
            return false;
        }

        number = NextNumber();
        _rounds.Enqueue(new Round(number, barrier, _waiting));
        _waiting = [];
        return true;
    }

    /// <summary>Notes an answer; returns the highest number that a quorum has answered.</summary>
    public long Confirm(NodeId from, long number, ImmutableArray<Governing> governing, Effects effects)
    {
        _confirmed[from] = Math.Max(_confirmed.GetValueOrDefault(from), number);
        CompleteConfirmed(governing, effects);
        return QuorumNumber(governing);
    }

    public void CompleteConfirmed(ImmutableArray<Governing> governing, Effects effects)
    {
        var quorumNumber = QuorumNumber(governing);
        while (_rounds.TryPeek(out var round) && rules.RoundConfirmed(quorumNumber, round.Number))
        {
            _rounds.Dequeue();
            _count -= round.Reads.Count;
            foreach (var (from, number) in round.Reads)
            {
                effects.Send(from, Role.Client, new ReadBarrier(number, round.Barrier));
            }
        }
    }

    public void RejectAll(Effects effects)
    {
        foreach (var (from, number) in _rounds.SelectMany(r => r.Reads).Concat(_waiting))
        {
            effects.Send(from, Role.Client, new ReadBarrierRejected(number, Rejection.NotLeader));
        }
    }

    /// <summary>
    /// A rival must have won a quorum of the configuration that governs the first slot not yet chosen. So a quorum of
    /// every configuration known to govern shares a voter with it.
    /// </summary>
    private long QuorumNumber(ImmutableArray<Governing> governing)
    {
        var least = long.MaxValue;
        Span<long> numbers = stackalloc long[64];
        foreach (var (_, configuration) in governing)
        {
            var sorted = numbers[..configuration.Voters.Length];
            for (var i = 0; i < sorted.Length; i++)
            {
                sorted[i] = _confirmed.GetValueOrDefault(configuration.Voters[i]);
            }

            sorted.Sort();
            least = Math.Min(least, sorted[^configuration.QuorumSize]);
        }

        return least;
    }

    private readonly record struct Round(long Number, Slot Barrier, List<(NodeId From, long Number)> Reads);
}
