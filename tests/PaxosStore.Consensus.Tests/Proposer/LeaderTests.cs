using System.Collections.Immutable;

namespace PaxosStore.Consensus.Tests;

/// <summary>A proposer that leads three voters. The test answers for the voters.</summary>
public class LeaderTests
{
    private static readonly MemberId N1 = new(1);
    private static readonly MemberId N2 = new(2);
    private static readonly MemberId N3 = new(3);
    private static readonly MemberId Newcomer = new(4);
    private static readonly ImmutableArray<EffectiveConfiguration> Three =
    [
        new(new Slot(1), new Configuration([N1, N2, N3])),
    ];

    private readonly Dictionary<MemberId, List<Accept>> _sent = new()
    {
        [N1] = [],
        [N2] = [],
        [N3] = [],
        [Newcomer] = [],
    };
    private readonly List<Message> _toClients = [];
    private readonly List<MemberId> _notifiedMembers = [];
    private readonly List<Outgoing> _all = [];
    private long _confirmed;
    private Proposer _leader = null!;
    private long _ms;

    // Makes the proposer lead. Its opening no-op is in flight in slot 1.
    private void Lead(PaxosOptions options, ImmutableArray<EffectiveConfiguration>? governing = null)
    {
        foreach (var sent in _sent.Values)
        {
            sent.Clear();
        }

        _leader = new Proposer(N1, governing ?? Three, options, Ballot.None, seed: 1);
        Step(N2, new TakeOver(Ballot.None));
        foreach (var voter in new[] { N1, N2 })
        {
            Step(voter, new Promise(_leader.Ballot, Slot.Zero, new Slot(1), Slot.End, [], governing ?? Three));
        }

        Assert.Equal(ProposerPhase.Leading, _leader.Phase);
        Assert.True(Assert.Single(Assert.Single(Sent(N2)).Values).IsNoOp);
        Sent(N1);
        Sent(N3);
        Step(N1, new Confirmed(_leader.Ballot, 1, Slot.Zero));
        Step(N2, new Confirmed(_leader.Ballot, 1, Slot.Zero));
    }

    private Instant Now => new(TimeSpan.FromMilliseconds(_ms), 0);

    private void Step(MemberId from, Message message) => Take(_leader.Step(from, message, Now));

    private void TickAt(long ms)
    {
        _ms = ms;
        Take(_leader.Tick(Now));
    }

    private void Take(Effects effects)
    {
        _all.AddRange(effects.ImmediateMessages);
        foreach (var (to, role, message) in effects.ImmediateMessages)
        {
            if (message is Accept accept)
            {
                _sent[to].Add(accept);
            }
            else if (role == Role.Facade)
            {
                _toClients.Add(message);
            }
            else if (message is ChosenUpTo)
            {
                _notifiedMembers.Add(to);
            }
            else if (message is Confirm confirm)
            {
                _confirmed = confirm.Number;
            }
        }
    }

    private Accept[] Sent(MemberId to)
    {
        Accept[] sent = [.. _sent[to]];
        _sent[to].Clear();
        return sent;
    }

    private void Propose(params int[] sizes) =>
        Step(N1, new Propose(7, [.. sizes.Select(s => (ReadOnlyMemory<byte>)new byte[s])]));

    private void ProposeFrom(MemberId member) => Step(member, new Propose(7, [new byte[1]]));

    private void Choose(long slot)
    {
        foreach (var voter in new[] { N1, N2 })
        {
            Step(voter, new Accepted(_leader.Ballot, new Slot(slot), 1));
        }
    }

    /// <summary>Checks the proposals since the last check: slots, and the sizes of the commands.</summary>
    private void AssertProposed(params string[] batches) =>
        Assert.Equal(
            batches,
            Sent(N2)
                .Select(a =>
                    $"{a.First.Number}: {string.Join(' ', Assert.Single(a.Values).Commands.Select(c => c.Length))}"
                )
        );

    [Fact]
    public void The_stopwatch_starts_when_the_first_own_slot_is_chosen()
    {
        Lead(new PaxosOptions { MaxBatchDelay = TimeSpan.Zero, EagerSlots = 2 });
        _ms = 40;
        Assert.Equal(0, ProposeAndReadStopwatch());

        _ms = 50;
        Choose(1);
        _ms = 70;
        Assert.Equal(20, ProposeAndReadStopwatch());
    }

    [Fact]
    public void A_suspension_of_the_leader_counts_as_one_election_timeout()
    {
        var options = new PaxosOptions { MaxBatchDelay = TimeSpan.Zero };
        Lead(options);
        Choose(1);
        TickAt(30);
        _ms = 3_600_000;
        Assert.Equal(30 + options.ElectionTimeout.TotalMilliseconds, ProposeAndReadStopwatch());
    }

    [Theory]
    [InlineData(0)]
    [InlineData(4)]
    public void A_leader_waits_for_a_silent_quorum_for_an_election_timeout_and_a_round_trip(int roundTrip)
    {
        Lead(new PaxosOptions());
        for (var i = 0; i <= roundTrip; i++)
        {
            TickAt(_ms + 100);
        }

        Step(N1, new Confirmed(_leader.Ballot, 2, Slot.Zero));
        Step(N2, new Confirmed(_leader.Ballot, 2, Slot.Zero));
        var heardAt = _ms;
        while (_leader.Phase == ProposerPhase.Leading)
        {
            TickAt(_ms + 100);
        }

        Assert.Equal(800 + (100 * roundTrip), _ms - heardAt);
        var heartbeat = _all.Select(sent => sent.Message).OfType<Confirm>().Last();
        Assert.Equal(100 * roundTrip, heartbeat.RoundTrip.TotalMilliseconds);
    }

    /// <summary>
    /// Each letter is a voter, the leader first: it is Busy, Lags but moves on, Keeps up, or is Down.
    /// </summary>
    [Theory]
    [InlineData("BBB", true)]
    [InlineData("BKK", true)]
    [InlineData("KBB", true)]
    [InlineData("KKB", false)]
    [InlineData("KBD", false)]
    [InlineData("LLL", false)]
    public void The_time_of_one_long_command_does_not_count(string voters, bool isPaused)
    {
        Lead(new PaxosOptions { MaxBatchDelay = TimeSpan.Zero });
        Choose(1);
        var (chosen, reading) = (1L, 0.0);
        for (var heartbeat = 2; heartbeat <= 121; heartbeat++)
        {
            TickAt(_ms + 100);
            foreach (var (voter, kind) in new[] { N1, N2, N3 }.Zip(voters).Where(pair => pair.Second != 'D'))
            {
                // The command takes ten of the twelve seconds.
                var applied = (heartbeat > 101 ? 'K' : kind) switch
                {
                    'B' => 1,
                    'L' => chosen / 2,
                    _ => chosen,
                };
                Step(voter, new Confirmed(_leader.Ballot, heartbeat, new Slot(applied)));
            }

            Propose(1);
            reading = Assert.Single(Assert.Single(Sent(N1)).Values).Stopwatch.TotalMilliseconds;
            Choose(++chosen);
        }

        Assert.InRange(reading, isPaused ? 1_500 : 12_000, isPaused ? 2_200 : 12_000);
    }

    private double ProposeAndReadStopwatch()
    {
        Propose(1);
        return Assert.Single(Assert.Single(Sent(N2)).Values).Stopwatch.TotalMilliseconds;
    }

    /// <summary>
    /// A follower that counts votes itself may answer its client before the leader does. A slow disk must delay neither
    /// reads nor the other followers.
    /// </summary>
    [Fact]
    public void Learners_are_notified_of_votes_while_all_disks_keep_up()
    {
        Lead(new PaxosOptions { EagerSlots = 1 });
        foreach (var voter in new[] { N1, N2, N3 })
        {
            Step(voter, new Accepted(_leader.Ballot, new Slot(1), 1));
        }

        ProposeFrom(N2);
        Assert.True(Assert.Single(Sent(N2)).NotifyLearners);
        Assert.Equal(new Slot(1), Read());
        Step(N1, new Accepted(_leader.Ballot, new Slot(2), 1));
        Assert.Equal(new Slot(2), Read());

        _notifiedMembers.Clear();
        Step(N2, new Accepted(_leader.Ballot, new Slot(2), 1));
        Assert.Equal([N1], _notifiedMembers);
        for (var slot = 3; slot <= 6; slot++)
        {
            ProposeFrom(N2);
            Choose(slot);
        }

        Assert.Equal([true, true, true, false], Sent(N2).Select(a => a.NotifyLearners));
    }

    [Fact]
    public void A_busy_leader_delays_the_watermark_for_members_that_do_not_wait()
    {
        Lead(new PaxosOptions { NotifyLearnersBelow = 0 });
        Choose(1);
        ProposeFrom(N3);
        _notifiedMembers.Clear();
        Choose(2);
        Assert.Equal([N1, N3], _notifiedMembers);

        // The next slot carries the watermark.
        Propose(1);
        Assert.Equal(new Slot(2), Sent(N2)[^1].Chosen);
        Assert.Null(_leader.GetTickDeadline(Now));
        _notifiedMembers.Clear();
        Choose(3);
        Assert.Equal([N1], _notifiedMembers);

        Assert.Equal(TimeSpan.FromMilliseconds(2), _leader.GetTickDeadline(Now));
        TickAt(2);
        Assert.Equal([N1, N2, N3], _notifiedMembers.Distinct());
        Assert.Null(_leader.GetTickDeadline(Now));
    }

    [Fact]
    public void A_lone_write_at_the_leader_is_announced_at_once_and_sends_no_votes_to_learners()
    {
        Lead(new PaxosOptions());
        Choose(1);
        _ms = 50;
        Propose(1);
        Assert.False(Assert.Single(Sent(N2)).NotifyLearners);

        _notifiedMembers.Clear();
        Choose(2);
        Assert.Equal([N1, N2, N3], _notifiedMembers);
        Assert.Null(_leader.GetTickDeadline(Now));
    }

    private Slot Read()
    {
        _toClients.Clear();
        Step(N1, new ReadRequested(N1, 1, _leader.Ballot));
        foreach (var voter in new[] { N1, N2 })
        {
            Step(voter, new Confirmed(_leader.Ballot, _confirmed, Slot.Zero));
        }

        return Assert.IsType<ReadBarrier>(Assert.Single(_toClients)).Slot;
    }

    [Fact]
    public void Commands_are_batched_while_slots_are_in_flight()
    {
        Lead(new PaxosOptions { EagerSlots = 2 });
        Propose(1);
        AssertProposed("2: 1");
        Propose(2);
        Propose(3);
        AssertProposed();

        Choose(1);
        AssertProposed("3: 2 3");
    }

    /// <summary>
    /// A client that received a response is likely to send its next request immediately. By waiting for that request,
    /// the leader uses one slot instead of two.
    /// </summary>
    [Fact]
    public void A_client_that_was_just_answered_may_join_the_next_batch()
    {
        Lead(new PaxosOptions { EagerSlots = 1 });
        Propose(1, 2);
        Choose(1);
        AssertProposed("2: 1 2");
        Propose(3);

        _ms += 8;
        Choose(2);
        Propose(4);
        AssertProposed();
        Assert.Equal(TimeSpan.FromMilliseconds(_ms + 4), _leader.GetTickDeadline(Now));

        Propose(5);
        AssertProposed("3: 3 4 5");
        Assert.Null(_leader.GetTickDeadline(Now));
    }

    [Theory]
    [InlineData(8, 4)]
    [InlineData(100, 5)]
    public void The_batching_delay_is_at_most_half_the_latency_of_the_last_slot(long took, long max)
    {
        Lead(new PaxosOptions { EagerSlots = 1 });
        Propose(1, 2);
        Choose(1);
        Propose(3);
        AssertProposed("2: 1 2");

        _ms += took;
        Choose(2);
        TickAt(_ms + max - 1);
        AssertProposed();
        TickAt(_ms + 1);
        AssertProposed("3: 3");
    }

    [Fact]
    public void A_single_client_has_no_batching_delay()
    {
        Lead(new PaxosOptions { EagerSlots = 1 });
        Choose(1);
        for (var slot = 2; slot < 5; slot++)
        {
            Propose(1);
            AssertProposed($"{slot}: 1");
            _ms += 8;
            Choose(slot);
        }
    }

    [Fact]
    public void A_full_batch_does_not_wait()
    {
        Lead(new PaxosOptions { EagerSlots = 1, BatchBytes = 100 });
        Propose(40);
        AssertProposed();

        Propose(60);
        AssertProposed("2: 40 60");
    }

    [Fact]
    public void Batch_size_is_limited_and_an_oversized_command_is_sent_alone()
    {
        Lead(new PaxosOptions { EagerSlots = 2, MaxBatchBytes = 100 });
        Propose(60, 40, 1);
        AssertProposed("2: 60 40");
        Choose(1);
        AssertProposed("3: 1");
        Choose(2);
        AssertProposed();

        Propose(500, 1);
        AssertProposed("4: 500");
        Choose(3);
        AssertProposed("5: 1");
    }

    [Fact]
    public void No_more_slots_and_bytes_are_in_flight_than_allowed()
    {
        Lead(new PaxosOptions { EagerSlots = 10, PipelineWindow = 2 });
        Propose(1);
        Propose(2);
        AssertProposed("2: 1");
        Choose(1);
        AssertProposed("3: 2");

        Lead(new PaxosOptions { EagerSlots = 10, PipelineBytes = 4_000 });
        Propose(4_000);
        Propose(2);
        AssertProposed("2: 4000");
        Choose(1);
        AssertProposed();
        Choose(2);
        AssertProposed("3: 2");
    }

    [Fact]
    public void A_message_that_does_not_fit_the_queue_is_rejected_entirely()
    {
        Lead(new PaxosOptions { EagerSlots = 1, QueueCommands = 3 });
        Propose(1, 2);
        Propose(3, 4);
        Assert.Equal<Message>([new ProposeRejected(7, Rejection.Overloaded)], _toClients);

        Propose(5);
        Choose(1);
        AssertProposed("2: 1 2 5");
    }

    [Fact]
    public void Queue_size_is_limited_but_an_empty_queue_accepts_an_oversized_command()
    {
        Lead(new PaxosOptions { EagerSlots = 1, QueueBytes = 10 });
        Propose(20);
        Assert.Empty(_toClients);
        Propose(1);
        Assert.Single(_toClients);

        Choose(1);
        AssertProposed("2: 20");
        Propose(4, 6);
        Assert.Single(_toClients);
        Propose(1);
        Assert.Equal(2, _toClients.Count);
    }

    [Fact]
    public void An_accept_is_resent_only_when_a_later_ping_returns_without_its_vote()
    {
        Lead(new PaxosOptions());
        Run(heartbeats: 30, answer: _ => Slot.Zero);
        Assert.Empty(Sent(N2));

        Step(N2, new Pong(TimeSpan.Zero, Role.Proposer));
        Assert.Empty(Sent(N2));
        var pings = _all.Where(o => o.To == N2).Select(o => o.Message).OfType<Ping>().ToArray();
        Assert.Equal(30, pings.Length);
        foreach (var ping in pings)
        {
            Step(N2, new Pong(ping.SentAt, ping.ReplyTo));
        }

        Assert.Equal(new Slot(1), Assert.Single(Sent(N2)).First);
    }

    [Fact]
    public void A_vote_for_a_later_slot_reveals_a_lost_accept()
    {
        Lead(new PaxosOptions { EagerSlots = 10 });
        Propose(1);
        Propose(2);
        AssertProposed("2: 1", "3: 2");

        Step(N2, new Accepted(_leader.Ballot, new Slot(1), 1));
        Step(N2, new Accepted(_leader.Ballot, new Slot(3), 1));

        AssertProposed("2: 1");
    }

    [Fact]
    public void A_slow_follower_gets_half_a_window_and_skips_what_is_chosen_meanwhile()
    {
        Lead(new PaxosOptions { PipelineBytes = 30_000 });
        Choose(1);
        for (var slot = 2; slot <= 50; slot++)
        {
            Propose(10_000);
            Choose(slot);
        }

        Propose(10_000);
        Assert.Equal(50, Sent(N2).Length);
        Assert.Equal([2, 3], Sent(N3).Select(a => a.First.Number));

        Step(N3, new Accepted(_leader.Ballot, new Slot(2), 1));
        Assert.Equal([51], Sent(N3).Select(a => a.First.Number));
    }

    [Fact]
    public void A_follower_that_lags_gets_no_values_until_the_quorum_needs_it()
    {
        Lead(new PaxosOptions());
        Choose(1);
        Run(heartbeats: 8, answer: member => member == N3 ? Slot.Zero : new Slot(1));
        Propose(1);
        Assert.Empty(Sent(N3));

        Run(heartbeats: 8, answer: member => member == N2 ? null
            : member == N3 ? Slot.Zero
            : new Slot(1));
        Assert.Equal([2], Sent(N3).Select(a => a.First.Number));
    }

    [Theory]
    [InlineData(false, true, 3, true)]
    [InlineData(true, false, 3, true)]
    [InlineData(true, true, 3, false)]
    [InlineData(true, false, 2, false)]
    public void A_leader_that_lags_hands_over_if_a_quorum_keeps_up(
        bool stores,
        bool applies,
        int members,
        bool handsOver
    )
    {
        Lead(new PaxosOptions());
        foreach (var voter in stores ? new[] { N1, N2, N3 } : [N2, N3])
        {
            Step(voter, new Accepted(_leader.Ballot, new Slot(1), 1));
        }

        Run(heartbeats: 15, answer: member =>
            (int)member.Value > members ? null : new Slot(member == N1 && !applies ? 0 : 1)
        );

        Assert.Equal(handsOver, _all.Any(o => o.Message is TakeOver));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_requested_successor_takes_over_only_if_it_votes_in_a_new_slot(bool votes)
    {
        Lead(new PaxosOptions());
        Choose(1);
        Step(N3, new Accepted(_leader.Ballot, new Slot(1), 1));
        Run(heartbeats: 8, answer: _ => new Slot(1));

        Step(N1, new HandOver(N3));
        Choose(2);
        if (votes)
        {
            Step(N3, new Accepted(_leader.Ballot, new Slot(2), 1));
        }

        Run(heartbeats: 7, answer: _ => new Slot(2));
        Assert.Equal(votes, _all.Any(o => o.Message is TakeOver));
        Assert.Equal(!votes, _toClients.Contains(new HandOverRejected(N3)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_requested_successor_that_is_down_or_lags_is_rejected_at_once(bool isDown)
    {
        const int Slots = 100;
        Lead(new PaxosOptions { MaxBatchDelay = TimeSpan.Zero });
        for (var slot = 1; slot <= Slots; slot++)
        {
            Choose(slot);
            Propose(1);
        }

        Slot? successor = isDown ? null : Slot.Zero;
        Run(heartbeats: 8, answer: member => member == N3 ? successor : new Slot(Slots));

        Step(N1, new HandOver(N3));

        Assert.Equal<Message>([new HandOverRejected(N3)], _toClients);
        Assert.DoesNotContain(_all, o => o.Message is TakeOver);
    }

    [Fact]
    public void A_batch_is_known_only_to_the_leadership_that_took_it()
    {
        Lead(new PaxosOptions());
        Step(N1, new ProposeQuery(7));
        Propose(1);
        Step(N1, new ProposeQuery(7));
        Step(N2, new ProposeQuery(7));
        Lead(new PaxosOptions());
        Step(N1, new ProposeQuery(7));

        Assert.Equal([false, true, false, false], _toClients.Cast<ProposeStatus>().Select(s => s.IsReceived));
    }

    /// <summary>Lets heartbeats pass. Each member answers with its chosen watermark, or not at all.</summary>
    private void Run(int heartbeats, Func<MemberId, Slot?> answer)
    {
        for (var i = 0; i < heartbeats; i++)
        {
            TickAt(_ms + 100);
            foreach (var member in new[] { N1, N2, N3 })
            {
                if (answer(member) is { } chosen)
                {
                    Step(member, new Confirmed(_leader.Ballot, _confirmed, chosen));
                }
            }
        }
    }

    [Fact]
    public void A_leader_without_a_quorum_steps_down_and_rejects_pending_reads()
    {
        Lead(new PaxosOptions());
        Step(N1, new ReadRequested(N1, 5, _leader.Ballot));
        for (var ms = 100; ms <= 600; ms += 100)
        {
            TickAt(ms);
        }

        Assert.Equal(ProposerPhase.Leading, _leader.Phase);
        Assert.Empty(_toClients);

        TickAt(700);
        TickAt(800);
        Assert.NotEqual(ProposerPhase.Leading, _leader.Phase);
        Assert.Equal<Message>([new ReadBarrierRejected(5, Rejection.NotLeader)], _toClients);
    }

    [Fact]
    public void A_leader_stays_with_a_quorum_and_steps_down_with_a_minority()
    {
        foreach (var answers in new[] { 1, 2 })
        {
            _ms = 0;
            var number = 0L;
            Lead(new PaxosOptions());
            for (var ms = 100; ms <= 3_000; ms += 100)
            {
                TickAt(ms);
                number++;
                foreach (var voter in new[] { N1, N2 }.Take(answers))
                {
                    Step(voter, new Confirmed(_leader.Ballot, number, Slot.Zero));
                }
            }

            Assert.Equal(answers == 2, _leader.Phase == ProposerPhase.Leading);
        }
    }

    /// <summary>Members 1 to 3 vote and 4 does not. In a change, V is a voter, N a non-voting member, - none.</summary>
    [Theory]
    [InlineData("VVVV", 0, true)]
    [InlineData("VV-N", 0, true)]
    [InlineData("VVV-", 0, true)]
    [InlineData("VV-V", 0, false)]
    [InlineData("V--N", 0, false)]
    [InlineData("VVNN", 0, false)]
    [InlineData("VVVN", 1, false)]
    public void A_change_adds_or_removes_at_most_one_voter(string kinds, int alphaChange, bool isProposed)
    {
        Lead(
            new PaxosOptions(),
            [new EffectiveConfiguration(new Slot(1), new Configuration([N1, N2, N3], [Newcomer]))]
        );
        Step(N2, new Confirmed(_leader.Ballot, 1, Slot.Zero));
        Step(N3, new Confirmed(_leader.Ballot, 1, Slot.Zero));
        Step(Newcomer, new Confirmed(_leader.Ballot, 1, Slot.Zero));
        Choose(1);
        var members = kinds
            .Index()
            .Where(m => m.Item != '-')
            .Select(m => new Member(
                new MemberId((ulong)m.Index + 1),
                m.Item == 'V' ? MemberKind.Voter : MemberKind.NonVoting
            ));

        Step(N1, new Reconfigure(5, new Configuration(1, Configuration.DefaultAlpha + alphaChange, members)));

        Assert.Equal(isProposed, Sent(N2).SelectMany(a => a.Values).Any(v => v.Next is not null));
        Assert.Equal(isProposed ? [] : [new ReconfigureRejected(5, Rejection.UnsafeChange)], _toClients);
    }

    /// <summary>
    /// Between two heartbeats, a busy leader decides more slots than the maximum lag for a promotion. It must therefore
    /// measure lag against its log at the time of the heartbeat.
    /// </summary>
    [Theory]
    [InlineData(0, true)]
    [InlineData(Configuration.DefaultAlpha, true)]
    [InlineData(Configuration.DefaultAlpha + 1, false)]
    public void A_new_member_that_keeps_up_is_promoted_however_fast_the_log_grows(int lacks, bool hasCaughtUp)
    {
        var members = Three[0]
            .Configuration.With(
                [.. Three[0].Configuration.Members, new Member(Newcomer, MemberKind.Candidate)],
                change: 1
            );
        Lead(new PaxosOptions(), [new EffectiveConfiguration(new Slot(1), members)]);
        Choose(1);
        var chosen = new Slot(1);

        // The first heartbeat was sent when the proposer became the leader.
        for (var heartbeat = 2; heartbeat <= 6; heartbeat++)
        {
            TickAt(100 * heartbeat);
            foreach (var member in new[] { N1, N2 })
            {
                Step(member, new Confirmed(_leader.Ballot, heartbeat, chosen));
            }

            Step(Newcomer, new Confirmed(_leader.Ballot, heartbeat, chosen - lacks));
            for (var i = 0; i < 2 * Configuration.DefaultAlpha; i++)
            {
                Propose(1);
                Choose((chosen = chosen.Next).Number);
            }
        }

        Assert.Equal(
            hasCaughtUp,
            Sent(N2).SelectMany(a => a.Values).Any(v => v.Next is { } next && next.IsVoter(Newcomer))
        );
    }
}
