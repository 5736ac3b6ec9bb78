namespace PaxosStore.Consensus.Tests;

/// <summary>Tests how a learner fetches missing entries and detects its own removal.</summary>
public class LearnerCatchUpTests
{
    private const int Heartbeat = 100;
    private const int Timeout = 600;
    private const int SilenceLimit = 6_000;
    private static readonly MemberId N1 = new(1);
    private static readonly MemberId N2 = new(2);
    private static readonly MemberId N3 = new(3);
    private static readonly Ballot Leader = new(2, N2);
    private static readonly Configuration Three = new(
        0,
        1,
        [new(N1, MemberKind.Voter), new(N2, MemberKind.Voter), new(N3, MemberKind.Voter)]
    );

    private Learner _learner = new(N1, LogBase.Initial(Three), new PaxosOptions());

    private static Value V(int number, Configuration? next = null) =>
        new(new Ballot(number, N2), TimeSpan.Zero, 0, [], next);

    private Effects Step(MemberId from, Message message, int ms = 0) =>
        _learner.Step(from, message, TimeSpan.FromMilliseconds(ms));

    private Effects Tick(int ms) => _learner.Tick(TimeSpan.FromMilliseconds(ms));

    /// <summary>Ticks in each heartbeat interval, while only some peers answer. Returns the fetches.</summary>
    private List<(int Ms, MemberId To)> Run(int from, int through, params MemberId[] answering)
    {
        var fetches = new List<(int Ms, MemberId To)>();
        for (var ms = from; ms <= through; ms += Heartbeat)
        {
            var sent = Tick(ms).ImmediateMessages.ToList();
            foreach (var ping in sent.Where(o => o.Message is Ping { IsOrdered: false }).ToList())
            {
                var pong = new Pong(TimeSpan.FromMilliseconds(ms), Role.Learner, IsOrdered: false);
                sent.AddRange(answering.Contains(ping.To) ? Step(ping.To, pong, ms).ImmediateMessages : []);
            }

            fetches.AddRange(sent.Where(o => o.Message is Fetch { Count: > 0 } && o.To != N1).Select(o => (ms, o.To)));
        }

        return fetches;
    }

    private static (MemberId To, long From)[] Fetches(Effects effects) =>
        [
            .. effects
                .ImmediateMessages.Where(o => o.Message is Fetch)
                .Select(o => (o.To, ((Fetch)o.Message).From.Number)),
        ];

    private static long[] Delivered(Effects effects) => [.. effects.Deliver.Select(d => d.Slot.Number)];

    [Fact]
    public void Votes_are_delivered_once_their_leader_announces_them_as_chosen()
    {
        Assert.Empty(Delivered(Step(N1, new LocallyAccepted(Leader, new Slot(1), [V(1), V(2), V(3)], Slot.Zero))));
        var effects = Step(N2, new ChosenUpTo(Leader, new Slot(2)));
        Assert.Equal([1, 2], Delivered(effects));
        Assert.Contains(effects.ImmediateMessages, o =>
            o.To == N1 && o.Message is Learned { Through.Number: 2, Missing.IsEmpty: true }
        );
        Assert.Empty(Delivered(Step(N2, new ChosenUpTo(new Ballot(1, N3), new Slot(2)))));
        Assert.Equal(new Slot(2), _learner.LastDeliveredSlot);
    }

    [Fact]
    public void A_chosen_announcement_also_applies_to_votes_that_arrive_later()
    {
        Step(N2, new ChosenUpTo(Leader, new Slot(2)));
        Step(N3, new ChosenUpTo(new Ballot(1, N3), new Slot(3)));
        Assert.Equal(
            [1, 2],
            Delivered(Step(N1, new LocallyAccepted(Leader, new Slot(1), [V(1), V(2), V(3)], Slot.Zero)))
        );
        Assert.Equal(new Slot(3), _learner.HighestChosenSlot);
    }

    [Fact]
    public void A_vote_of_an_older_ballot_does_not_replace_a_newer_vote()
    {
        Step(N1, new LocallyAccepted(Leader, new Slot(1), [V(1)], Slot.Zero));
        Step(N1, new LocallyAccepted(new Ballot(1, N3), new Slot(1), [V(9)], Slot.Zero));
        Assert.Equal(V(1), Assert.Single(Step(N2, new ChosenUpTo(Leader, new Slot(1))).Deliver).Value);
    }

    [Fact]
    public void Votes_beyond_the_window_are_dropped_and_fetched_again()
    {
        _learner = new Learner(N1, LogBase.Initial(Three), new PaxosOptions { LearnerWindow = 2 });
        Step(N1, new LocallyAccepted(Leader, new Slot(1), [V(1), V(2), V(3), V(4)], Slot.Zero));
        Assert.Equal([1, 2], Delivered(Step(N2, new ChosenUpTo(Leader, new Slot(4)), 0)));

        // The learner first asks another member, then the acceptor of its own member, which holds the votes.
        Assert.NotEqual(N1, Assert.Single(Fetches(Tick(Heartbeat / 2))).To);
        Step(N2, new Pong(TimeSpan.FromMilliseconds(200), Role.Learner), 200);
        Assert.Contains((N1, 3L), Fetches(Tick(250)));
        var effects = Step(N1, new LocallyAccepted(Leader, new Slot(3), [V(3)], new Slot(4)), 300);
        Assert.Equal([3], Delivered(effects));
        Assert.Contains((N1, 4L), Fetches(effects));
        effects = Step(N1, new LocallyAccepted(Leader, new Slot(4), [V(4)], new Slot(4)), 310);
        Assert.Equal([4], Delivered(effects));
        Assert.Empty(Fetches(effects));
    }

    [Fact]
    public void A_learner_asks_the_next_peer_when_a_pong_shows_that_the_reply_is_lost()
    {
        Step(N2, new ChosenUpTo(Leader, new Slot(3)));
        Assert.Empty(Fetches(Tick((Heartbeat / 2) - 1)));
        Assert.Equal([(100, N2)], Run(100, 20_000, N2, N3));

        Step(N2, new Pong(TimeSpan.FromSeconds(20), Role.Learner), 20_000);

        Assert.Equal([(N1, 1L), (N3, 1L)], Fetches(Tick(20_100)));
    }

    [Fact]
    public void A_source_that_stalls_is_left_only_after_the_silence_limit()
    {
        Step(N2, new ChosenUpTo(Leader, new Slot(3)));
        Assert.Equal([(100, N2)], Run(100, 5_000, N3));
        Assert.Empty(Run(5_100, 5_100, N2, N3));

        Assert.Equal([(5_200 + SilenceLimit, N3)], Run(5_200, 30_000, N3));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_silent_source_that_is_down_or_deposed_is_left_after_an_election_timeout(bool isDown)
    {
        Step(N2, new ChosenUpTo(Leader, new Slot(3)));
        Assert.Equal([(100, N2)], Run(100, 100));

        Step(isDown ? N1 : N3, isDown ? new PeerDown(N2) : new ChosenUpTo(new Ballot(3, N3), new Slot(3)), 100);

        Assert.Equal([(200 + Timeout, N3)], Run(200, 30_000, N3));
    }

    [Fact]
    public void A_learner_turns_only_to_a_voter_that_answers()
    {
        var replica = new MemberId(4);
        var members = Three.With([.. Three.Members, new(replica, MemberKind.ReadReplica)], change: 0);
        _learner = new Learner(N1, LogBase.Initial(members), new PaxosOptions());
        Step(N2, new ChosenUpTo(Leader, new Slot(3)));

        Assert.Equal([(100, N2)], Run(100, 30_000, replica));
        Assert.Equal([(30_100, N2)], Run(30_100, 60_000, replica, N2));
    }

    [Fact]
    public void A_learner_does_not_turn_to_a_voter_that_fell_silent_just_after_its_source()
    {
        var n4 = new MemberId(4);
        var members = Three.With([.. Three.Members, new(n4, MemberKind.Voter)], change: 0);
        _learner = new Learner(N1, LogBase.Initial(members), new PaxosOptions());
        Step(N2, new ChosenUpTo(Leader, new Slot(3)));

        Assert.Equal([(100, N2)], Run(100, 500, N3, n4));

        Assert.Equal([(200 + SilenceLimit, n4)], Run(600, 30_000, n4));
    }

    [Fact]
    public void A_poll_starts_no_fetch_while_the_values_may_be_on_their_way_from_the_leader()
    {
        Step(N1, new ChosenUpTo(Leader, new Slot(9)));
        Step(N1, new PeerAhead(N3, new Slot(9)), 100);
        Step(N3, new Entries(new Slot(1), [], new Slot(9)), 100);
        Assert.Empty(Run(200, SilenceLimit, N2, N3));

        Step(N1, new PeerAhead(N3, new Slot(9)), SilenceLimit);

        Assert.Equal([(SilenceLimit + 100, N3)], Run(SilenceLimit + 100, SilenceLimit + 100));
    }

    [Fact]
    public void A_learner_fetches_no_value_that_may_be_on_its_way()
    {
        Step(N1, new ChosenUpTo(Leader, new Slot(9)));
        Assert.Empty(Fetches(Tick(1000)));

        Step(N1, new LocallyAccepted(Leader, new Slot(3), [V(3)], new Slot(2)), 1000);
        Step(N2, new ChosenUpTo(Leader, new Slot(3)), 1000);
        Assert.Equal(new Fetch(new Slot(1), Count: 2), Assert.Single(Tick(1100).ImmediateMessages).Message);

        var effects = Step(N2, new Entries(new Slot(1), [V(1), V(2)], new Slot(9)), 1100);
        Assert.Equal([1, 2, 3], Delivered(effects));
        Assert.Empty(Fetches(effects));
        Assert.Empty(Fetches(Tick(2000)));
    }

    [Fact]
    public void A_learner_fetches_the_remaining_entries_from_the_peer_that_responded()
    {
        Step(N2, new ChosenUpTo(Leader, new Slot(9)), 0);
        Tick(Heartbeat);
        foreach (var helper in (MemberId[])[N3, N2])
        {
            var next = _learner.LastDeliveredSlot.Next;
            var effects = Step(helper, new Entries(next, [V((int)next.Number)], new Slot(9)), 120);
            Assert.Equal([(helper, next.Number + 1)], Fetches(effects));
            Assert.Equal(
                (next, V((int)next.Number)),
                Assert.Single(Assert.Single(effects.ImmediateMessages.Select(o => o.Message).OfType<Learned>()).Missing)
            );
        }

        Assert.Empty(Fetches(Step(N3, new Entries(new Slot(3), [], new Slot(9)), 130)));
        Assert.Empty(Delivered(Step(N3, new Entries(new Slot(5), [V(5)], new Slot(9)), 140)));
        Assert.Equal([3, 4], Delivered(Step(N3, new Entries(new Slot(2), [V(2), V(3), V(4)], new Slot(4)), 150)));
        Assert.Equal(new Slot(9), _learner.HighestChosenSlot);
    }

    [Fact]
    public void A_learner_polls_the_voters_after_four_election_timeouts_without_progress()
    {
        Step(N1, new LocallyAccepted(Leader, new Slot(1), [V(1)], new Slot(1)), 1000);
        Assert.Empty(Fetches(Tick(1000 + (4 * Timeout) - 1)));
        Assert.Equal([(N2, 2), (N3, 2)], Fetches(Tick(1000 + (4 * Timeout))));
        Assert.Empty(Fetches(Tick(1000 + (8 * Timeout) - 1)));
        Assert.Equal([(N2, 2), (N3, 2)], Fetches(Tick(1000 + (8 * Timeout))));
    }

    [Fact]
    public void A_learner_fetches_a_snapshot_if_the_log_was_truncated()
    {
        Assert.Empty(Step(N2, new Truncated(Slot.Zero, Slot.Zero)).ImmediateMessages);
        var effects = Step(N2, new Truncated(new Slot(5), new Slot(7)));
        Assert.Equal(
            (N2, new Slot(0)),
            (
                Assert.Single(effects.ImmediateMessages).To,
                Assert.IsType<SnapshotRequest>(effects.ImmediateMessages[0].Message).Above
            )
        );
        Assert.Equal(new Slot(7), _learner.HighestChosenSlot);
        Assert.Empty(Fetches(Tick(Heartbeat)));
        var piece = new SnapshotPiece(
            new LogBase(
                new Slot(6),
                new LogClock(TimeSpan.FromSeconds(4)),
                [new EffectiveConfiguration(new Slot(1), Three)]
            ),
            1,
            0,
            new byte[] { 1 },
            new byte[] { 2 }
        );
        Assert.Null(Step(N3, piece).PieceToStore);
        Assert.Same(piece, Step(N2, piece).PieceToStore);
    }

    [Fact]
    public void A_learner_with_the_whole_log_fetches_no_snapshot()
    {
        Step(N1, new LocallyAccepted(Leader, new Slot(1), [V(1), V(2)], new Slot(2)));
        Assert.Empty(Step(N2, new Truncated(new Slot(2), new Slot(3))).ImmediateMessages);
        Assert.Equal(new Slot(3), _learner.HighestChosenSlot);
        Assert.Empty(Step(N2, new Truncated(new Slot(2), new Slot(2))).ImmediateMessages);
    }

    [Fact]
    public void Delivery_continues_after_the_slot_of_an_installed_snapshot()
    {
        Step(N1, new LocallyAccepted(Leader, new Slot(2), [V(2), V(3), V(4)], Slot.Zero));
        Step(N2, new ChosenUpTo(Leader, new Slot(4)));
        var next = Three.With(N3, MemberKind.NonVoting);
        var snapshot = new LogBase(
            new Slot(3),
            new LogClock(TimeSpan.FromSeconds(5)),
            [new EffectiveConfiguration(new Slot(1), next)]
        );
        var effects = _learner.Install(snapshot, TimeSpan.Zero);
        Assert.Contains(effects.ImmediateMessages, o => o.To == N1 && o.Message.Equals(new Installed(snapshot)));
        Assert.Equal([4], Delivered(effects));
        Assert.Equal(
            (new Slot(4), TimeSpan.FromSeconds(5), next),
            (_learner.LastDeliveredSlot, _learner.Base.Clock.Time, _learner.ActiveConfigurations[^1].Configuration)
        );

        Assert.Empty(
            _learner
                .Install(
                    new LogBase(
                        new Slot(4),
                        new LogClock(TimeSpan.FromSeconds(9)),
                        [new EffectiveConfiguration(new Slot(1), Three)]
                    ),
                    TimeSpan.Zero
                )
                .ImmediateMessages
        );
        Assert.Equal(next, _learner.ActiveConfigurations[^1].Configuration);
    }

    [Fact]
    public void A_run_of_log_time_continues_across_a_restart_and_an_installed_snapshot()
    {
        Value At(int seconds) => new(Leader, TimeSpan.FromSeconds(seconds), 0, []);
        Step(N2, new Entries(new Slot(1), [At(0), At(5)], new Slot(2)));
        var restarted = new Learner(N1, _learner.Base, new PaxosOptions());
        var lagging = new Learner(N3, LogBase.Initial(Three), new PaxosOptions());
        lagging.Install(_learner.Base, TimeSpan.Zero);

        foreach (var learner in new[] { _learner, restarted, lagging })
        {
            var effects = learner.Step(N2, new Entries(new Slot(3), [At(7)], new Slot(3)), TimeSpan.Zero);
            Assert.Equal(TimeSpan.FromSeconds(7), Assert.Single(effects.Deliver).LogTime);
        }
    }

    [Fact]
    public void A_removed_member_stops_once_a_quorum_of_the_remaining_members_confirms()
    {
        var without = Three.With([.. Three.Members.Where(m => m.Id != N1)], change: 0);
        var effects = Step(N1, new LocallyAccepted(Leader, new Slot(1), [V(1, without), V(2)], new Slot(2)), 1000);
        Assert.Equal(StopReason.None, effects.Stop);
        Assert.Contains(effects.ImmediateMessages, o =>
            o.Message is Configured { ActiveConfigurations: [var only] } && only.Configuration.Equals(without)
        );

        Assert.Equal([(N2, 3L), (N3, 3L)], Fetches(Tick(1001)));
        Assert.Empty(Fetches(Tick(1000 + (2 * Heartbeat))));
        Assert.Equal([(N2, 3L), (N3, 3L)], Fetches(Tick(1001 + (2 * Heartbeat))));
        Assert.Equal(StopReason.None, Step(N2, new NotMember(1)).Stop);
        Assert.Equal(StopReason.None, Step(N3, new NotMember(0)).Stop);
        Assert.Equal(StopReason.None, Step(N2, new NotMember(1)).Stop);
        Assert.Equal(StopReason.Removed, Step(N3, new NotMember(1)).Stop);
    }

    [Fact]
    public void A_member_that_was_not_removed_does_not_stop()
    {
        Step(N2, new NotMember(5));
        Assert.Equal(StopReason.None, Step(N3, new NotMember(5)).Stop);

        // The member joined with a later configuration, so an earlier one does not remove it.
        _learner = new Learner(N1, LogBase.Initial(Three), new PaxosOptions(), memberSince: 2);
        Step(
            N1,
            new LocallyAccepted(
                Leader,
                new Slot(1),
                [V(1, Three.With([.. Three.Members.Where(m => m.Id != N1)], change: 0)), V(2)],
                new Slot(2)
            )
        );
        Step(N2, new NotMember(5));
        Assert.Equal(StopReason.None, Step(N3, new NotMember(5)).Stop);
    }
}
