using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// Manages the read barriers of one ballot. Pending reads share a confirmation round, which completes when a quorum has
/// acknowledged its number or a higher one. Numbers are never reused, so a delayed reply cannot confirm a later round.
/// </summary>
internal sealed class ReadRounds(PaxosOptions options, SafetyRules rules, Ballot ballot)
{
    // Highest confirmation number that each member has answered.
    private readonly Dictionary<MemberId, long> _confirmed = [];
    private readonly Queue<Round> _rounds = new();
    private List<(MemberId From, long Number)> _waiting = [];
    private int _count;
    private long _number;

    public Ballot Ballot => ballot;

    public long NextNumber() => ++_number;

    /// <summary>Queues a read. Returns false if the queue is full.</summary>
    public bool TryAdd(MemberId from, long number)
    {
        if (_count >= options.QueueReads)
        {
            return false;
        }

        _waiting.Add((from, number));
        _count++;
        return true;
    }

    /// <summary>Starts a round for the pending reads, unless the maximum number of rounds is in flight.</summary>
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

    /// <summary>Records a reply and returns the highest number that a quorum has acknowledged.</summary>
    public long Confirm(
        MemberId from,
        long number,
        ImmutableArray<EffectiveConfiguration> configurations,
        Effects effects
    )
    {
        _confirmed[from] = Math.Max(_confirmed.GetValueOrDefault(from), number);
        CompleteConfirmed(configurations, effects);
        return GetQuorumNumber(configurations);
    }

    public void CompleteConfirmed(ImmutableArray<EffectiveConfiguration> configurations, Effects effects)
    {
        var quorumNumber = GetQuorumNumber(configurations);
        while (_rounds.TryPeek(out var round) && rules.RoundConfirmed(quorumNumber, round.Number))
        {
            _rounds.Dequeue();
            _count -= round.Reads.Count;
            foreach (var (from, number) in round.Reads)
            {
                effects.Send(from, Role.Facade, new ReadBarrier(number, round.Barrier));
            }
        }
    }

    public void RejectAll(Effects effects)
    {
        foreach (var (from, number) in _rounds.SelectMany(r => r.Reads).Concat(_waiting))
        {
            effects.Send(from, Role.Facade, new ReadBarrierRejected(number, Rejection.NotLeader));
        }
    }

    /// <summary>
    /// Returns the highest number acknowledged by a quorum of every active configuration. Any newer leader needs a
    /// quorum of the configuration of the first unchosen slot, and one of these quorums overlaps it.
    /// </summary>
    private long GetQuorumNumber(ImmutableArray<EffectiveConfiguration> configurations)
    {
        var min = long.MaxValue;
        foreach (var (_, configuration) in configurations)
        {
            min = Math.Min(min, GetQuorumNumber(configuration));
        }

        return min;
    }

    private long GetQuorumNumber(Configuration configuration)
    {
        Span<long> numbers = stackalloc long[configuration.Voters.Length];
        for (var i = 0; i < numbers.Length; i++)
        {
            numbers[i] = _confirmed.GetValueOrDefault(configuration.Voters[i]);
        }

        numbers.Sort();
        return numbers[^configuration.QuorumSize];
    }

    private readonly record struct Round(long Number, Slot Barrier, List<(MemberId From, long Number)> Reads);
}
