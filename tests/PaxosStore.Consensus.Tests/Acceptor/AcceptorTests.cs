namespace PaxosStore.Consensus.Tests;

/// <summary>
/// The answers, records and limits of one acceptor. <see cref="AcceptorSpaceTests"/> covers the order of messages.
/// </summary>
public class AcceptorTests
{
    private static readonly MemberId Self = new(1);
    private static readonly MemberId N2 = new(2);
    private static readonly MemberId N3 = new(3);
    private static readonly Configuration Three = new(
        0,
        2,
        [new(Self, MemberKind.Voter), new(N2, MemberKind.Voter), new(N3, MemberKind.Voter)]
    );
    private static readonly Ballot Leader = new(3, N2);
    private static readonly TimeSpan Now = TimeSpan.FromSeconds(1);

    private static Value V(int number, Configuration? next = null) =>
        new(Leader, TimeSpan.Zero, 0, [new byte[] { (byte)number }], next);

    private static Value Sized(int bytes) => new(Leader, TimeSpan.Zero, 0, [new byte[bytes]]);

    private static LogBase At(long slot, Configuration? configuration = null) =>
        new(new Slot(slot), default, [new EffectiveConfiguration(new Slot(slot + 1), configuration ?? Three)]);

    private static Acceptor Recovered(params JournalRecord[] records) => With(new PaxosOptions(), records);

    private static Acceptor With(PaxosOptions options, params JournalRecord[] records)
    {
        var acceptor = new Acceptor(Self, LogBase.Initial(Three), options);
        acceptor.Recover(records);
        return acceptor;
    }

    private static AcceptRecord Vote(int slot) => new(new Slot(slot), Leader, V(slot));

    private static Message[] MessagesTo(Effects effects, MemberId to) =>
        [.. effects.ImmediateMessages.Concat(effects.AfterDurable).Where(o => o.To == to).Select(o => o.Message)];

    private static Promise[] Promises(Acceptor acceptor, long round = 9, long held = 0) =>
        [.. MessagesTo(acceptor.Step(N3, new Prepare(new Ballot(round, N3), new Slot(held)), Now), N3).Cast<Promise>()];

    [Fact]
    public void Recovery_restores_promises_votes_and_chosen_slots()
    {
        var acceptor = Recovered(
            Vote(1),
            Vote(2),
            new BaseRecord(At(2), new Ballot(5, N3), new Slot(3)),
            Vote(2),
            new LearnRecord(new Slot(2), V(2)),
            new LearnRecord(new Slot(3), V(3)),
            Vote(4),
            new ChosenRecord(new Slot(4)),
            Vote(5)
        );

        Assert.Equal(
            (new Ballot(5, N3), new Slot(4), new Slot(5), new Slot(2)),
            (acceptor.Promised, acceptor.Chosen, acceptor.Last, acceptor.Base)
        );
    }

    [Fact]
    public void A_base_at_the_end_of_the_journal_sets_the_chosen_watermark()
    {
        var acceptor = Recovered(Vote(1), Vote(2), Vote(3), new BaseRecord(At(1), Leader, new Slot(3)));
        Assert.Equal(new Slot(3), acceptor.Chosen);
    }

    [Fact]
    public void The_learner_receives_chosen_values_before_undecided_votes()
    {
        var acceptor = Recovered(Vote(1), Vote(2), Vote(3), new ChosenRecord(new Slot(2)));
        Assert.Equal(
            ["Entries #1", "LocallyAccepted #3"],
            acceptor
                .GetRecoveredLog(Slot.Zero)
                .Select(m =>
                    m switch
                    {
                        Entries e => $"Entries {e.First}",
                        LocallyAccepted a => $"LocallyAccepted {a.First}",
                        _ => m.ToString(),
                    }
                )
        );
        Assert.Equal(
            ["3"],
            acceptor.GetRecoveredLog(new Slot(2)).OfType<LocallyAccepted>().Select(a => $"{a.First.Number}")
        );

        var cut = Recovered(Vote(1), Vote(2), Vote(3), new BaseRecord(At(1), Leader, new Slot(2)));
        Assert.Equal(2, cut.GetRecoveredLog(new Slot(1)).Count());
    }

    [Fact]
    public void A_journal_that_is_missing_a_chosen_value_stops_the_member()
    {
        var acceptor = Recovered(Vote(2), new ChosenRecord(new Slot(2)));
        Assert.Throws<InvariantViolationException>(() => acceptor.GetRecoveredLog(Slot.Zero).ToArray());
    }

    [Fact]
    public void A_promise_reports_votes_beyond_the_proposers_log_and_marks_decided_ones()
    {
        var promise = Assert.Single(
            Promises(Recovered(Vote(1), Vote(2), Vote(4), new ChosenRecord(new Slot(2))), held: 1)
        );
        Assert.Equal((new Slot(2), Slot.End, new Slot(2)), (promise.First, promise.Last, promise.Chosen));
        Assert.Equal(
            ["2 decided", "4 3.2"],
            promise.Entries.Select(e =>
                $"{e.Slot.Number} "
                + $"{(e.Ballot.Round == long.MaxValue ? "decided" : $"{e.Ballot.Round}.{e.Ballot.Member.Value}")}"
            )
        );
    }

    [Theory]
    [InlineData(3 * 73, "1-2 3-3 4-End", "1,2 3 4")]
    [InlineData(4 * 73, "1-3 4-End", "1,2,3 4")]
    [InlineData(10, "1-1 2-2 3-3 4-End", "1 2 3 4")]
    public void Each_part_of_a_promise_states_its_slot_range(int bytes, string covers, string entries)
    {
        var acceptor = With(
            new PaxosOptions { MessageBytes = bytes },
            new AcceptRecord(new Slot(1), Leader, Sized(74)),
            Vote(2),
            Vote(3),
            new AcceptRecord(new Slot(4), Leader, Sized(75))
        );
        var parts = Promises(acceptor);
        Assert.Equal(
            covers,
            string.Join(' ', parts.Select(p => $"{p.First.Number}-{(p.Last == Slot.End ? "End" : $"{p.Last.Number}")}"))
        );
        Assert.Equal(
            entries,
            string.Join(' ', parts.Select(p => string.Join(',', p.Entries.Select(e => e.Slot.Number))))
        );
    }

    [Fact]
    public void The_same_ballot_is_promised_again_without_another_record()
    {
        var acceptor = Recovered();
        Assert.Single(acceptor.Step(N3, new Prepare(new Ballot(9, N3), Slot.Zero), Now).Records);
        var again = acceptor.Step(N3, new Prepare(new Ballot(9, N3), Slot.Zero), Now);
        Assert.Empty(again.Records);
        Assert.IsType<Promise>(Assert.Single(again.AfterDurable).Message);
        Assert.IsType<ElectionSeen>(Assert.Single(again.ImmediateMessages).Message);
    }

    [Fact]
    public void A_promise_larger_than_the_window_continues_with_the_next_request()
    {
        var options = new PaxosOptions { MessageBytes = 100, PipelineBytes = 200 };
        var acceptor = With(
            options,
            [.. Enumerable.Range(1, 3).Select(i => new AcceptRecord(new Slot(i), Leader, Sized(100)))]
        );

        Assert.Equal([(1, 1), (2, 2)], Promises(acceptor).Select(p => (p.First.Number, p.Last.Number)));
        Assert.Equal([(3, Slot.End.Number)], Promises(acceptor, held: 2).Select(p => (p.First.Number, p.Last.Number)));
    }

    [Fact]
    public void The_local_proposer_gets_a_promise_larger_than_the_window_at_once()
    {
        var value = Sized(new PaxosOptions().MaxBatchBytes);
        var acceptor = Recovered([
            .. Enumerable.Range(1, 64).Select(i => new AcceptRecord(new Slot(i), Leader, value)),
        ]);

        var effects = acceptor.Step(Self, new Prepare(new Ballot(9, Self), Slot.End), Now);

        var parts = MessagesTo(effects, Self).OfType<Promise>().ToArray();
        Assert.Equal(64, parts.Sum(part => part.Entries.Length));
        Assert.Equal(Slot.End, parts[^1].Last);
    }

    [Fact]
    public void A_heartbeat_of_phase_1_is_answered_only_behind_the_promise()
    {
        var acceptor = Recovered();
        var heartbeat = new Confirm(new Ballot(9, N3), 0, Slot.Zero);
        Assert.Empty(MessagesTo(acceptor.Step(N3, heartbeat, Now), N3));

        Promises(acceptor);
        var effects = acceptor.Step(N3, heartbeat, Now);

        Assert.IsType<Confirmed>(Assert.Single(effects.AfterDurable).Message);
        Assert.IsType<ElectionSeen>(Assert.Single(effects.ImmediateMessages).Message);
    }

    [Fact]
    public void An_accept_that_conflicts_with_a_chosen_value_gets_no_reply()
    {
        var acceptor = Recovered(Vote(1), Vote(2), new ChosenRecord(new Slot(2)));
        var effects = acceptor.Step(N3, new Accept(new Ballot(9, N3), new Slot(1), [V(1), V(7)], Slot.Zero), Now);
        Assert.Empty(MessagesTo(effects, N3));
        Assert.Empty(effects.Records);
        Assert.Equal(Leader, acceptor.Promised);
    }

    [Fact]
    public void Votes_for_chosen_or_truncated_slots_record_only_the_promise()
    {
        var acceptor = Recovered(Vote(1), Vote(2), Vote(3), new BaseRecord(At(1), Leader, new Slot(2)));
        var newer = new Ballot(9, N3);
        var effects = acceptor.Step(N3, new Accept(newer, new Slot(1), [V(99), V(2)], Slot.Zero), Now);
        Assert.Equal([new PromiseRecord(newer)], effects.Records);
        Assert.Equal([new Accepted(newer, new Slot(1), 2)], effects.AfterDurable.Select(o => o.Message));

        effects = acceptor.Step(N3, new Accept(newer, new Slot(1), [V(99), V(2)], Slot.Zero), Now);
        Assert.Empty(effects.Records);
        effects = acceptor.Step(N3, new Accept(newer, new Slot(3), [V(8)], Slot.Zero), Now);
        Assert.Equal([new AcceptRecord(new Slot(3), newer, V(8))], effects.Records);
    }

    [Fact]
    public void Two_values_under_one_ballot_stop_the_member() =>
        Assert.Throws<InvariantViolationException>(() =>
            Recovered(Vote(1)).Step(N2, new Accept(Leader, new Slot(1), [V(2)], Slot.Zero), Now)
        );

    [Fact]
    public void A_confirmation_notifies_the_local_learner_and_proposer()
    {
        var acceptor = Recovered(Vote(1), new ChosenRecord(new Slot(1)));
        var effects = acceptor.Step(N2, new Confirm(Leader, 5, new Slot(2)), Now);
        Assert.Equal([new Confirmed(Leader, 5, new Slot(1))], MessagesTo(effects, N2));
        Assert.Equal([new ChosenUpTo(Leader, new Slot(2)), new LeaderSeen(Leader)], MessagesTo(effects, Self));
        Assert.Empty(MessagesTo(acceptor.Step(N2, new Confirm(Leader, 6, new Slot(1)), Now), Self));
        Assert.Equal(
            [new ConfirmRejected(new Ballot(2, N3), Leader)],
            MessagesTo(acceptor.Step(N3, new Confirm(new Ballot(2, N3), 1, Slot.Zero), Now), N3)
        );
    }

    [Fact]
    public void The_leader_is_reported_at_most_twice_per_heartbeat()
    {
        var acceptor = Recovered();
        bool Tells(int ms, Ballot ballot) =>
            MessagesTo(acceptor.Step(N2, new Confirm(ballot, 1, Slot.Zero), TimeSpan.FromMilliseconds(ms)), Self)
                .OfType<LeaderSeen>()
                .Any();
        Assert.True(Tells(0, Leader));
        Assert.False(Tells(49, Leader));
        Assert.True(Tells(50, Leader));
        Assert.True(Tells(51, new Ballot(4, N2)));
    }

    [Fact]
    public void A_vote_billions_of_slots_ahead_is_promised_and_recovered_like_any_other()
    {
        var far = new Slot(3_000_000_000);
        var journal = new JournalWrite(1, [Vote(1), new AcceptRecord(far, Leader, V(2))]);
        var roles = new MemberRoles(
            new RolesStart(Self, LogBase.Initial(Three)) { Journal = JournalSummary.From([journal]) },
            new PaxosOptions()
        );

        var promise = Assert.Single(Promises(roles.Acceptor));

        Assert.Equal([new Slot(1), far], promise.Entries.Select(vote => vote.Slot));
    }

    [Fact]
    public void An_acceptor_that_lacks_the_slots_of_a_removed_member_does_not_release_it()
    {
        var without = Three.With([.. Three.Members.Where(m => m.Id != N3)], change: 0);
        var entered = new LogBase(Slot.Zero, default, [new EffectiveConfiguration(new Slot(9), without)]);
        var poll = new Fetch(new Slot(9), Count: 0);

        var empty = new Acceptor(Self, entered, new PaxosOptions()).Step(N3, poll, Now);
        var caughtUp = new Acceptor(Self, At(8, without), new PaxosOptions()).Step(N3, poll, Now);

        Assert.IsType<Entries>(Assert.Single(MessagesTo(empty, N3)));
        Assert.Equal([new PeerAhead(N3, new Slot(8))], MessagesTo(empty, Self));
        Assert.IsType<NotMember>(Assert.Single(MessagesTo(caughtUp, N3)));
    }

    [Fact]
    public void A_lagging_member_receives_chosen_values_or_a_truncation_notice()
    {
        var acceptor = With(
            new PaxosOptions { MessageBytes = 3 * 73 },
            Vote(1),
            Vote(2),
            Vote(3),
            Vote(4),
            Vote(5),
            Vote(6),
            new BaseRecord(At(1), Leader, new Slot(5))
        );
        Entries Answer(long from) =>
            Assert.IsType<Entries>(Assert.Single(MessagesTo(acceptor.Step(N2, new Fetch(new Slot(from)), Now), N2)));

        Assert.Equal(
            [new Truncated(new Slot(1), new Slot(5))],
            MessagesTo(acceptor.Step(N2, new Fetch(new Slot(1)), Now), N2)
        );
        Assert.Equal((new Slot(2), 3, new Slot(5)), (Answer(2).First, Answer(2).Values.Length, Answer(2).Chosen));
        Assert.Single(Answer(5).Values);
        Assert.Empty(Answer(6).Values);
    }

    [Fact]
    public void A_value_above_the_message_limit_is_sent_alone()
    {
        var acceptor = With(new PaxosOptions { MessageBytes = 10 }, Vote(1), Vote(2), new ChosenRecord(new Slot(2)));
        Assert.Single(
            Assert.IsType<Entries>(Assert.Single(MessagesTo(acceptor.Step(N2, new Fetch(new Slot(1)), Now), N2))).Values
        );
    }

    [Fact]
    public void Votes_of_one_ballot_are_resent_to_the_local_learner_within_message_and_window_limits()
    {
        LocallyAccepted? Repeats(PaxosOptions options, long from = 1) =>
            With(options, Vote(1), Vote(2), Vote(3), new AcceptRecord(new Slot(4), new Ballot(4, N3), V(4)))
                .Step(Self, new Fetch(new Slot(from)), Now)
                .ImmediateMessages.Select(o => o.Message)
                .Cast<LocallyAccepted>()
                .SingleOrDefault();

        Assert.Equal(
            (Leader, new Slot(1), 3),
            (Repeats(new())!.Ballot, Repeats(new())!.First, Repeats(new())!.Values.Length)
        );
        Assert.Single(Repeats(new(), from: 4)!.Values);
        Assert.Null(Repeats(new(), from: 5));
        Assert.Equal(2, Repeats(new() { LearnerWindow = 2 })!.Values.Length);
        Assert.Equal(2, Repeats(new() { MessageBytes = 2 * 73 })!.Values.Length);
        Assert.Single(Repeats(new() { MessageBytes = (2 * 73) - 1 })!.Values);
        Assert.Single(Repeats(new() { MessageBytes = 10 })!.Values);
    }

    [Fact]
    public void Only_chosen_slots_are_truncated()
    {
        var acceptor = Recovered(Vote(1), Vote(2), Vote(3), new ChosenRecord(new Slot(2)));
        Assert.Empty(acceptor.Step(Self, new Truncate(At(3)), Now).Records);
        Assert.Equal(Slot.Zero, acceptor.Base);
        Assert.Single(acceptor.Step(Self, new Truncate(At(2)), Now).Records.OfType<BaseRecord>());
        Assert.Equal((new Slot(2), new Slot(2), new Slot(3)), (acceptor.Base, acceptor.Chosen, acceptor.Last));
        Assert.Empty(acceptor.Step(Self, new Truncate(At(2)), Now).Records);
        Assert.Empty(acceptor.Step(Self, new Truncate(At(1)), Now).Records);
        Assert.Equal(new Slot(2), acceptor.Base);
    }

    [Fact]
    public void A_snapshot_replaces_only_log_entries_that_are_missing_locally()
    {
        var acceptor = Recovered(Vote(1), Vote(2), new ChosenRecord(new Slot(2)));
        Assert.Empty(acceptor.Step(Self, new Installed(At(2)), Now).Records);
        Assert.Equal(Slot.Zero, acceptor.Base);
        var next = Three.With(N3, MemberKind.NonVoting);
        Assert.Equal(
            new BaseRecord(At(8, configuration: next), Leader, new Slot(8)),
            Assert.Single(
                acceptor.Step(Self, new Installed(At(8, configuration: next)), Now).Records.OfType<BaseRecord>()
            )
        );
        Assert.Equal(
            (new Slot(8), new Slot(8), next),
            (acceptor.Base, acceptor.Chosen, acceptor.Configurations[^1].Configuration)
        );
    }

    [Fact]
    public void A_learned_value_is_recorded_once_and_may_change_the_configuration()
    {
        var next = Three.With(N3, MemberKind.NonVoting);
        var acceptor = Recovered(Vote(1), new ChosenRecord(new Slot(1)));
        var effects = acceptor.Step(
            Self,
            new Learned(
                new Slot(1),
                new Slot(3),
                [(new Slot(1), V(1)), (new Slot(2), V(2, next: next)), (new Slot(3), V(3))]
            ),
            Now
        );
        Assert.Equal(
            [
                new LearnRecord(new Slot(2), V(2, next: next)),
                new LearnRecord(new Slot(3), V(3)),
                new ChosenRecord(new Slot(3)),
            ],
            effects.Records
        );
        Assert.Equal(new EffectiveConfiguration(new Slot(4), next), Assert.Single(acceptor.Configurations));
        Assert.Throws<InvariantViolationException>(() =>
            acceptor.Step(Self, new Learned(new Slot(1), new Slot(5), [(new Slot(4), V(4))]), Now)
        );
    }

    /// <summary>The vote in slot 1 lost to another value, which the missed message carried.</summary>
    [Fact]
    public void A_missed_message_of_the_learner_stops_the_member_before_a_stale_vote_counts_as_chosen()
    {
        var acceptor = Recovered(Vote(1));
        var second = new Learned(new Slot(2), new Slot(2), [(new Slot(2), V(2))]);

        Assert.Throws<InvariantViolationException>(() => acceptor.Step(Self, second, Now));
        Assert.Equal(Slot.Zero, acceptor.Chosen);
    }

    [Fact]
    public void Messages_that_need_the_disk_are_dropped_while_it_is_backlogged()
    {
        var without = Three.With([.. Three.Members.Where(m => m.Id != N3)], change: 0);
        var acceptor = new Acceptor(Self, At(2, configuration: without), new PaxosOptions());
        foreach (
            var message in (Message[])
                [
                    new Prepare(Leader, Slot.Zero),
                    new Accept(Leader, new Slot(3), [V(1)], Slot.Zero),
                    new Fetch(new Slot(3), Count: 0),
                ]
        )
        {
            Assert.True(acceptor.ShouldDropWhileDiskIsBehind(N3, message), $"{message}");
        }

        foreach (
            var message in (Message[])
                [new Confirm(Leader, 1, Slot.Zero), new Fetch(new Slot(2)), new Learned(new Slot(1), Slot.Zero, [])]
        )
        {
            Assert.False(acceptor.ShouldDropWhileDiskIsBehind(N3, message), $"{message}");
        }

        Assert.False(acceptor.ShouldDropWhileDiskIsBehind(N2, new Fetch(new Slot(3), Count: 0)));
        Assert.False(acceptor.ShouldDropWhileDiskIsBehind(Self, new Fetch(new Slot(3), Count: 0)));
    }
}
