namespace PaxosStore.Consensus.Tests;

/// <summary>Tests when a replica may write, send messages and lead.</summary>
public class RolesTests
{
    private static readonly MemberId Self = new(1);
    private static readonly MemberId Leader = new(2);
    private static readonly Ballot Ballot = new(5, Leader);
    private static readonly LogBase Beginning = LogBase.Initial(new Configuration([Self, Leader, new MemberId(3)]));

    private readonly MemberRoles _roles = Start();

    [Fact]
    public void A_vote_is_sent_after_its_write_and_concurrent_votes_share_the_next_write()
    {
        var first = Accept(1);
        Assert.Single(first.RecordsToWrite.OfType<AcceptRecord>());
        Assert.DoesNotContain(first.MessagesToSend, o => o.Message is Accepted);
        for (var slot = 2; slot <= 4; slot++)
        {
            Assert.Empty(Accept(slot).RecordsToWrite);
        }

        var done = _roles.AcceptorDriver.OnWritten();
        Assert.Equal([1L], Votes(done));
        Assert.Equal(3, done.RecordsToWrite.OfType<AcceptRecord>().Count());
        Assert.Equal([2L, 3L, 4L], Votes(_roles.AcceptorDriver.OnWritten()));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Positions_start_no_write_of_their_own_behind_another_or_in_an_election(bool isWriting)
    {
        var now = new Instant(TimeSpan.Zero, 0);
        if (isWriting)
        {
            Accept(1);
        }
        else
        {
            _roles.Step(Role.Acceptor, Leader, new Confirm(Ballot, 0, Slot.Zero), now);
        }

        _roles.Step(Role.Acceptor, Leader, new JournalReport(Run: 1, Start: 0, Current: 7), now);
        for (var i = 0; i < 3; i++)
        {
            Assert.Empty(_roles.Tick(Role.Acceptor, now).RecordsToWrite);
        }

        if (isWriting)
        {
            Assert.Empty(_roles.AcceptorDriver.OnWritten().RecordsToWrite);
        }

        var promise = _roles.Step(Role.Acceptor, Leader, new Prepare(new Ballot(6, Leader), Slot.Zero), now);
        Assert.Contains(new PeerPositionRecord(Leader, 1, 7), promise.RecordsToWrite);
    }

    /// <summary>A leader that needs this member's votes can keep a slow disk behind forever.</summary>
    [Fact]
    public void A_backlog_of_votes_blocks_new_votes_but_not_catch_up()
    {
        var large = new byte[1 << 20];
        for (var slot = 3; !_roles.AcceptorDriver.IsDiskBehind; slot++)
        {
            Accept(slot, large);
        }

        Assert.Empty(Accept(1_000).MessagesToSend);
        Step(Role.Learner, new ChosenUpTo(Ballot, new Slot(2)));
        Assert.Contains(_roles.Tick(Role.Learner, At(1)).MessagesToSend, o => o.Message is Fetch && o.To == Leader);
        Assert.Single(Step(Role.Learner, Fetched(1, large)).ValuesToApply);

        // Heartbeats still get an answer.
        Assert.Contains(Step(Role.Acceptor, new Confirm(Ballot, 1, Slot.Zero)).MessagesToSend, o =>
            o.Message is Confirmed
        );
    }

    [Fact]
    public void A_backlog_of_fetched_values_blocks_catch_up_until_it_is_written()
    {
        var large = new byte[1 << 20];
        var next = 1;
        for (; next <= new PaxosOptions().BacklogBytes / large.Length; next++)
        {
            var learned = Step(Role.Learner, Fetched(next, large)).MessagesToSend.Single(o => o.Message is Learned);
            _roles.Step(Role.Acceptor, Self, learned.Message, At(0));
        }

        Assert.Empty(Step(Role.Learner, Fetched(next, large)).ValuesToApply);
        while (_roles.AcceptorDriver.IsDiskBehind)
        {
            _roles.AcceptorDriver.OnWritten();
        }

        Assert.Single(Step(Role.Learner, Fetched(next, large)).ValuesToApply);
    }

    /// <summary>
    /// A message that waits for the disk counts towards the backlog even without a new record, such as a repeated vote.
    /// </summary>
    [Fact]
    [Trait("Suite", "Long")]
    public void Repeated_messages_do_not_pile_up_behind_a_write()
    {
        Accept(1);
        var max = new PaxosOptions().BacklogBytes / new PromiseRecord(Ballot).Size;
        for (var i = 0; i < max + 1_000; i++)
        {
            Accept(1);
        }

        Assert.True(_roles.AcceptorDriver.IsDiskBehind);
        Assert.InRange(_roles.AcceptorDriver.OnWritten().MessagesToSend.Count, 1, max);
    }

    [Fact]
    public void A_process_votes_for_an_unlisted_sender_only_after_that_one_has_confirmed_its_position()
    {
        var stranger = new MemberId(9);
        var accept = new Accept(new Ballot(6, stranger), new Slot(1), [Value([1])], Slot.Zero);

        var ignored = _roles.Step(Role.Acceptor, stranger, accept, At(0));
        Assert.Empty(ignored.RecordsToWrite);
        Assert.Equal(
            new Outgoing(stranger, Role.Acceptor, new JournalReport(Run: 0, Start: 1, Current: 1)),
            Assert.Single(ignored.MessagesToSend)
        );

        _roles.Step(Role.Acceptor, stranger, new JournalReceipt(Self, Run: 0, Position: 1), At(0));
        Assert.Single(_roles.Step(Role.Acceptor, stranger, accept, At(0)).RecordsToWrite.OfType<AcceptRecord>());
    }

    /// <summary>A leader whose disk has stopped needs the votes of a member that has just restarted.</summary>
    [Fact]
    public void A_member_whose_disk_is_behind_still_confirms_positions()
    {
        var large = new byte[1 << 20];
        for (var slot = 1; slot <= new PaxosOptions().BacklogBytes / large.Length; slot++)
        {
            Accept(slot, large);
        }

        Assert.True(_roles.AcceptorDriver.IsDiskBehind);
        Assert.Contains(Step(Role.Acceptor, new JournalReport(7, 3, 3)).MessagesToSend, o =>
            o.Message == new JournalReceipt(Leader, 7, 3)
        );
    }

    [Fact]
    public void A_replica_refuses_to_start_without_the_state_before_its_log()
    {
        var later = Beginning with { Through = new Slot(9) };

        Assert.Throws<InvariantViolationException>(() => Start(new BaseRecord(later, Ballot, new Slot(9))));
    }

    [Fact]
    public void A_member_stops_when_it_detects_journal_loss()
    {
        var fresh = new MemberRoles(new RolesStart(Self, Beginning), new PaxosOptions());
        fresh.AcceptorDriver.Begin();
        Assert.Equal(
            StopReason.Outdated,
            fresh.Step(Role.Acceptor, Leader, new JournalReceipt(Self, Run: 11, Position: 3), At(1)).Stop
        );
        Assert.Empty(fresh.AcceptorDriver.OnWritten().MessagesToSend);
        Assert.Empty(
            fresh.Step(Role.Learner, Leader, new Entries(new Slot(1), [Value([1])], new Slot(1)), At(1)).ValuesToApply
        );
    }

    /// <summary>
    /// The member's snapshot dates from a single-member cluster. With that configuration, it would immediately elect
    /// itself and depose the real leader.
    /// </summary>
    [Fact]
    public void A_restarted_initial_member_contacts_the_members_that_joined_later()
    {
        var alone = LogBase.Initial(new Configuration([Self]));
        var later = new MemberId(7);
        var grown = new Value(
            new Ballot(1, default),
            TimeSpan.Zero,
            0,
            [],
            alone
                .Configurations[0]
                .Configuration.With(
                    [new Member(Self, MemberKind.Voter), new Member(later, MemberKind.Voter)],
                    change: 1
                )
        );
        var noOps = Enumerable
            .Range(2, Configuration.DefaultAlpha)
            .Select(s => new AcceptRecord(
                new Slot(s),
                Ballot,
                new Value(new Ballot(1, default), TimeSpan.Zero, 0, [])
            ));
        var journal = new JournalWrite(
            1,
            [
                new AcceptRecord(new Slot(1), Ballot, grown),
                .. noOps,
                new ChosenRecord(new Slot(Configuration.DefaultAlpha + 1)),
            ]
        );
        var initialMember = new MemberRoles(
            new RolesStart(Self, alone) { Journal = JournalSummary.From([journal]) },
            new PaxosOptions()
        );

        Assert.Empty(initialMember.Tick(Role.Proposer, At(1)).MessagesToSend);
        Assert.Equal(
            [Self, later],
            initialMember.Tick(Role.Proposer, At(9)).MessagesToSend.Where(o => o.Message is Probe).Select(o => o.To)
        );
    }

    /// <summary>A peer that lags sent a snapshot from before the member joined.</summary>
    [Fact]
    public void A_member_does_not_consider_itself_removed_after_a_restart()
    {
        var four = new MemberId(4);
        var before = Beginning.Configurations[0].Configuration.With(new MemberId(3), MemberKind.NonVoting);
        var joined = before.With([.. before.Members, new Member(four, MemberKind.NonVoting)], change: 1);
        var start = new RolesStart(
            four,
            new LogBase(Slot.Zero, default, [new EffectiveConfiguration(new Slot(1), joined)])
        )
        {
            JoinedAt = joined.Version,
        };
        var first = new MemberRoles(start, new PaxosOptions());
        var journal = new List<JournalWrite> { new(1, first.AcceptorDriver.Begin().RecordsToWrite) };
        var snapshot = new LogBase(new Slot(9), default, [new EffectiveConfiguration(new Slot(1), before)]);
        first.AcceptorDriver.OnWritten();
        journal.Add(
            new JournalWrite(2, first.Step(Role.Acceptor, four, new Installed(snapshot), At(0)).RecordsToWrite)
        );

        var second = new MemberRoles(
            start with
            {
                Journal = JournalSummary.From(journal),
                Snapshot = snapshot,
            },
            new PaxosOptions()
        );
        foreach (var voter in before.Voters)
        {
            second.Step(Role.Acceptor, voter, new JournalReceipt(four, Run: 0, Position: 2), At(1));
            Assert.Equal(StopReason.None, second.Step(Role.Learner, voter, new NotMember(before.Version), At(1)).Stop);
        }
    }

    private static MemberRoles Start(params JournalRecord[] records)
    {
        var journal = new JournalWrite(1, [.. records]);
        var roles = new MemberRoles(
            new RolesStart(Self, Beginning) { Journal = JournalSummary.From([journal]) },
            new PaxosOptions()
        );
        roles.Step(Role.Acceptor, Leader, new JournalReceipt(Self, Run: 0, Position: 1), At(0));
        return roles;
    }

    private RoleOutput Accept(int slot, byte[]? command = null) =>
        Step(Role.Acceptor, new Accept(Ballot, new Slot(slot), [Value(command ?? [1])], Slot.Zero));

    private RoleOutput Step(Role role, Message message) => _roles.Step(role, Leader, message, At(0));

    private static Entries Fetched(int slot, byte[] command) => new(new Slot(slot), [Value(command)], new Slot(slot));

    private static Value Value(byte[] command) => new(new Ballot(1, default), TimeSpan.Zero, 0, [command]);

    private static Instant At(int second) => new(TimeSpan.FromSeconds(second), 0);

    private static long[] Votes(RoleOutput ready) =>
        [.. ready.MessagesToSend.Select(o => o.Message).OfType<Accepted>().Select(a => a.First.Number)];
}
