using System.Collections.Immutable;

namespace PaxosStore.Consensus.Tests;

public class ReadRoundsTests
{
    private static readonly MemberId N1 = new(1);
    private static readonly MemberId N2 = new(2);
    private static readonly MemberId N3 = new(3);
    private static readonly MemberId Reader = new(9);
    private static readonly ImmutableArray<EffectiveConfiguration> Three =
    [
        new(new Slot(1), new Configuration([N1, N2, N3])),
    ];

    private static ReadRounds New(PaxosOptions? options = null) =>
        new(options ?? new PaxosOptions(), SafetyRules.Paxos, new Ballot(1, N1));

    private static IEnumerable<(long Number, Slot Slot)> Served(Effects effects) =>
        effects
            .ImmediateMessages.Where(o => o.To == Reader && o.Role == Role.Facade)
            .Select(o => o.Message)
            .OfType<ReadBarrier>()
            .Select(b => (b.Number, b.Slot));

    [Fact]
    public void A_read_needs_a_quorum_for_its_round_and_uses_the_slot_chosen_at_the_start_of_that_round()
    {
        var reads = New();
        var effects = new Effects();
        Assert.True(reads.TryAdd(Reader, 7));
        Assert.True(reads.TryBegin(new Slot(5), out var round));

        reads.Confirm(N1, round, Three, effects);
        Assert.Empty(Served(effects));

        // Neither an answer to an earlier confirmation nor a repeated answer counts.
        reads.Confirm(N2, round - 1, Three, effects);
        reads.Confirm(N1, round, Three, effects);
        Assert.Empty(Served(effects));

        Assert.Equal(round, reads.Confirm(N3, round, Three, effects));
        Assert.Equal([(7L, new Slot(5))], Served(effects));
    }

    [Fact]
    public void A_late_answer_does_not_override_a_newer_answer()
    {
        var reads = New();
        var effects = new Effects();
        var first = reads.NextNumber();
        var second = reads.NextNumber();
        reads.Confirm(N2, second, Three, effects);
        reads.Confirm(N2, first, Three, effects);

        Assert.Equal(second, reads.Confirm(N1, second, Three, effects));
    }

    [Fact]
    public void A_quorum_of_every_active_configuration_must_answer()
    {
        ImmutableArray<EffectiveConfiguration> both =
        [
            .. Three,
            new(
                new Slot(9),
                new Configuration(1, 64, [new(N3, MemberKind.Voter), new(new MemberId(4), MemberKind.Voter)])
            ),
        ];
        var reads = New();
        var effects = new Effects();
        reads.TryAdd(Reader, 1);
        reads.TryBegin(new Slot(2), out var round);

        reads.Confirm(N1, round, both, effects);
        reads.Confirm(N3, round, both, effects);
        Assert.Empty(Served(effects));

        reads.Confirm(new MemberId(4), round, both, effects);
        Assert.Single(Served(effects));
    }

    [Fact]
    public void Reads_during_a_round_share_a_later_round_and_concurrent_rounds_are_limited()
    {
        var reads = New(new PaxosOptions { ReadRounds = 2 });
        var effects = new Effects();
        Assert.False(reads.TryBegin(new Slot(1), out _));
        reads.TryAdd(Reader, 1);
        Assert.True(reads.TryBegin(new Slot(1), out var first));
        reads.TryAdd(Reader, 2);
        Assert.True(reads.TryBegin(new Slot(2), out var second));
        reads.TryAdd(Reader, 3);
        reads.TryAdd(Reader, 4);
        Assert.False(reads.TryBegin(new Slot(3), out _));

        reads.Confirm(N1, first, Three, effects);
        reads.Confirm(N2, first, Three, effects);
        Assert.Equal([(1L, new Slot(1))], Served(effects));

        Assert.True(reads.TryBegin(new Slot(4), out var third));
        Assert.True(first < second && second < third);
        reads.Confirm(N1, third, Three, effects);
        reads.Confirm(N3, third, Three, effects);
        Assert.Equal([(1L, new Slot(1)), (2L, new Slot(2)), (3L, new Slot(4)), (4L, new Slot(4))], Served(effects));
    }

    [Fact]
    public void The_number_of_pending_reads_is_limited()
    {
        var reads = New(new PaxosOptions { QueueReads = 2 });
        var effects = new Effects();
        Assert.True(reads.TryAdd(Reader, 1) && reads.TryAdd(Reader, 2));
        Assert.False(reads.TryAdd(Reader, 3));
        reads.TryBegin(new Slot(1), out var round);
        Assert.False(reads.TryAdd(Reader, 4));

        reads.Confirm(N1, round, Three, effects);
        reads.Confirm(N2, round, Three, effects);
        Assert.True(reads.TryAdd(Reader, 5) && reads.TryAdd(Reader, 6));
        Assert.False(reads.TryAdd(Reader, 7));
    }

    [Fact]
    public void Stepping_down_rejects_all_pending_reads()
    {
        var reads = New();
        var effects = new Effects();
        reads.TryAdd(Reader, 1);
        reads.TryBegin(new Slot(1), out _);
        reads.TryAdd(Reader, 2);

        reads.RejectAll(effects);

        Assert.Equal<Message>(
            [new ReadBarrierRejected(1, Rejection.NotLeader), new ReadBarrierRejected(2, Rejection.NotLeader)],
            effects.ImmediateMessages.Select(o => o.Message)
        );
    }
}
