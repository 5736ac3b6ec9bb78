using System.Collections.Immutable;

namespace PaxosStore.Consensus.Tests;

/// <summary>Tests how a proposer in a three-member cluster becomes the leader and steps down.</summary>
public class ProposerTests
{
    private const int Heartbeat = 100;
    private const int Timeout = 600;
    private static readonly MemberId N1 = new(1);
    private static readonly MemberId N2 = new(2);
    private static readonly MemberId N3 = new(3);
    private static readonly ImmutableArray<EffectiveConfiguration> Three =
    [
        new(new Slot(1), new Configuration([N1, N2, N3])),
    ];

    private readonly List<Outgoing> _sent = [];
    private Proposer _proposer = Fresh();
    private long _ms;

    private static Proposer Fresh(
        ulong seed = 1,
        long promised = 0,
        ImmutableArray<EffectiveConfiguration>? governing = null
    ) => new(N1, governing ?? Three, new PaxosOptions(), new Ballot(promised, N1), seed);

    private void Step(MemberId from, Message message) =>
        Take(_proposer.Step(from, message, new Instant(TimeSpan.FromMilliseconds(_ms), 0)));

    private void TickAt(long ms)
    {
        _ms = ms;
        Take(_proposer.Tick(new Instant(TimeSpan.FromMilliseconds(ms), 0)));
    }

    private void Take(Effects effects) => _sent.AddRange(effects.ImmediateMessages);

    private (MemberId To, T Message)[] Sent<T>()
        where T : Message
    {
        (MemberId, T)[] of = [.. _sent.Where(s => s.Message is T).Select(s => (s.To, (T)s.Message))];
        _sent.Clear();
        return of;
    }

    /// <summary>Advances time in steps of 10 ms until the proposer reaches another phase.</summary>
    private long UntilPhase(ProposerPhase phase, long limit)
    {
        for (var begin = _ms; _proposer.Phase != phase; TickAt(_ms + 10))
        {
            Assert.True(_ms - begin <= limit, $"still {_proposer.Phase} after {_ms - begin} ms");
        }

        return _ms;
    }

    private void Probes()
    {
        TickAt(_ms);
        UntilPhase(ProposerPhase.Probing, 2 * Timeout);
    }

    private void Prepares(long round = 0)
    {
        Probes();
        var number = Sent<Probe>()[0].Message.Number;
        Step(N1, new ProbeAnswer(number, true, round));
        Step(N2, new ProbeAnswer(number, true, 0));
        Assert.Equal(ProposerPhase.Preparing, _proposer.Phase);
    }

    private void Promises(MemberId from, long held = 0) =>
        Step(from, new Promise(_proposer.Ballot, new Slot(held), new Slot(held + 1), Slot.End, [], Three));

    private void Leads()
    {
        Prepares();
        Promises(N1);
        Promises(N2);
        Assert.Equal(ProposerPhase.Leading, _proposer.Phase);
        _sent.Clear();
    }

    [Fact]
    public void A_proposer_without_a_leader_probes_all_voters_after_one_to_two_election_timeouts()
    {
        var times = new List<long>();
        for (ulong seed = 0; seed < 20; seed++)
        {
            _proposer = Fresh(seed);
            _ms = 0;
            TickAt(0);
            times.Add(UntilPhase(ProposerPhase.Probing, 2 * Timeout));
            Assert.Equal([N1, N2, N3], Sent<Probe>().Select(p => p.To));
        }

        Assert.InRange(times.Min(), Timeout, Timeout + 200);
        Assert.InRange(times.Max(), (2 * Timeout) - 200, 2 * Timeout);
    }

    [Fact]
    public void A_single_voter_does_not_wait()
    {
        _proposer = Fresh(governing: [new(new Slot(1), new Configuration([N1]))]);
        TickAt(0);
        Assert.Equal(ProposerPhase.Probing, _proposer.Phase);
    }

    [Fact]
    public void A_non_voting_member_sends_no_probes()
    {
        _proposer = Fresh(governing: [new(new Slot(1), new Configuration([N2, N3], [N1]))]);
        for (var ms = 0; ms < 10 * Timeout; ms += 50)
        {
            TickAt(ms);
        }

        Step(N2, new TakeOver(Ballot.None));
        Assert.Empty(_sent);
    }

    [Fact]
    public void A_quorum_must_approve_the_current_probe()
    {
        Probes();
        var number = Sent<Probe>()[0].Message.Number;
        Step(N1, new ProbeAnswer(number, true, 0));
        Step(N2, new ProbeAnswer(number, false, 0));
        Step(N3, new ProbeAnswer(number - 1, true, 0));
        Assert.Equal(ProposerPhase.Probing, _proposer.Phase);
        Step(N3, new ProbeAnswer(number, true, 0));
        Assert.Equal(ProposerPhase.Preparing, _proposer.Phase);
    }

    [Fact]
    public void A_failed_probe_is_discarded_with_its_answers()
    {
        Probes();
        Step(N2, new ProbeAnswer(Sent<Probe>()[0].Message.Number, true, 0));
        var first = _ms;
        while (_sent.Count == 0)
        {
            TickAt(_ms + 10);
        }

        Assert.InRange(_ms - first, Timeout / 2, (Timeout / 2) + (2 * Heartbeat));
        Step(N1, new ProbeAnswer(Sent<Probe>()[0].Message.Number, true, 0));
        Assert.Equal(ProposerPhase.Probing, _proposer.Phase);
    }

    [Fact]
    public void Every_active_configuration_must_approve_the_probe()
    {
        _proposer = Fresh(
            governing: [Three[0], new(new Slot(9), new Configuration([N1, new MemberId(4), new MemberId(5)]))]
        );
        Probes();
        var number = Sent<Probe>()[0].Message.Number;
        Step(N1, new ProbeAnswer(number, true, 0));
        Step(N2, new ProbeAnswer(number, true, 0));
        Assert.Equal(ProposerPhase.Probing, _proposer.Phase);
        Step(new MemberId(4), new ProbeAnswer(number, true, 0));
        Assert.Equal(ProposerPhase.Preparing, _proposer.Phase);
    }

    [Theory]
    [InlineData(0, 0, 1)]
    [InlineData(7, 0, 8)]
    [InlineData(7, 9, 10)]
    public void A_new_ballot_exceeds_all_seen_and_promised_ballots(long seenRound, long promised, long round)
    {
        _proposer = Fresh(promised: promised);
        Prepares(seenRound);
        Assert.Equal(new Ballot(round, N1), _proposer.Ballot);
    }

    [Fact]
    public void A_new_round_exceeds_the_rounds_seen_in_any_message()
    {
        Step(N2, new LeaderSeen(new Ballot(3, N2)));
        Assert.Equal(3, Answer(N2).Round);
        Step(N2, new TakeOver(new Ballot(2, N2)));
        Assert.Equal(3, Answer(N2).Round);
        Step(N1, new PrepareRejected(new Ballot(1, N1), new Ballot(8, N3)));
        Assert.Equal(8, Answer(N2).Round);
        Step(N2, new Promise(new Ballot(9, N1), Slot.Zero, new Slot(1), Slot.End, [], Three));
        Assert.Equal(9, Answer(N2).Round);
    }

    [Fact]
    public void The_local_acceptor_promises_first_and_determines_which_slots_the_others_report()
    {
        Prepares();
        Assert.Equal([(N1, new Prepare(_proposer.Ballot, Slot.End))], Sent<Prepare>());
        Promises(N1, held: 5);
        Assert.Equal(
            [(N2, new Prepare(_proposer.Ballot, new Slot(5))), (N3, new Prepare(_proposer.Ballot, new Slot(5)))],
            Sent<Prepare>()
        );
    }

    [Fact]
    public void Prepare_is_resent_only_when_a_later_ping_returns_without_the_promise()
    {
        Prepares();
        Promises(N1);
        Step(N2, new Promise(_proposer.Ballot, Slot.Zero, new Slot(1), new Slot(4), [], Three));
        _sent.Clear();
        TickAt(_ms + Heartbeat);
        Assert.DoesNotContain(_sent, o => o.Message is Prepare);
        var (_, ping) = Sent<Ping>().Single(p => p.To == N2 && p.Message.IsOrdered);

        Step(N2, new Pong(ping.SentAt, ping.ReplyTo));
        Step(N2, new Pong(ping.SentAt, ping.ReplyTo));

        Assert.Equal([(N2, new Prepare(_proposer.Ballot, new Slot(4)))], Sent<Prepare>());
    }

    [Fact]
    public void A_proposer_keeps_its_ballot_while_a_quorum_answers()
    {
        Prepares();
        Promises(N1);
        var ballot = _proposer.Ballot;
        for (var i = 0; i < 100; i++)
        {
            TickAt(_ms + Heartbeat);
            foreach (var (to, _) in Sent<Confirm>().Where(c => c.To != N3))
            {
                Step(to, new Confirmed(ballot, 0, Slot.Zero));
            }
        }

        Assert.Equal((ProposerPhase.Preparing, ballot), (_proposer.Phase, _proposer.Ballot));
        Assert.False(Answer(N3).Granted);
        UntilPhase(ProposerPhase.Probing, 2 * Timeout);
    }

    [Fact]
    public void A_proposer_waits_for_its_own_disk_but_holds_the_voters_only_for_two_election_timeouts()
    {
        Prepares();
        var ballot = _proposer.Ballot;
        var heartbeats = 0;
        for (var i = 0; i < 100; i++)
        {
            TickAt(_ms + Heartbeat);
            heartbeats += Sent<Confirm>().Count(c => c.To == N2);
        }

        Assert.Equal((2 * Timeout / Heartbeat) - 1, heartbeats);
        Promises(N1);
        Promises(N2);
        Assert.Equal((ProposerPhase.Leading, ballot), (_proposer.Phase, _proposer.Ballot));
    }

    [Fact]
    public void The_wait_for_the_disks_of_a_live_quorum_doubles_until_there_is_a_leader()
    {
        Assert.Equal([16, 32, 64, 128], Enumerable.Range(0, 4).Select(_ => WaitForStalledDisks()).ToArray());

        Step(N1, new LeaderSeen(new Ballot(100, N2)));
        _sent.Clear();

        Assert.Equal(16, WaitForStalledDisks());
    }

    /// <summary>Returns for how many election timeouts a ballot lasts whose voters answer only pings.</summary>
    private long WaitForStalledDisks()
    {
        Prepares();
        Promises(N1);
        var begin = _ms;
        while (_proposer.Phase == ProposerPhase.Preparing)
        {
            foreach (var (to, ping) in Sent<Ping>().Where(p => !p.Message.IsOrdered))
            {
                Step(to, new Pong(ping.SentAt, ping.ReplyTo, IsOrdered: false));
            }

            TickAt(_ms + Heartbeat);
        }

        return (_ms - begin) / Timeout;
    }

    [Fact]
    public void A_follower_adds_the_round_trip_in_the_heartbeat_to_its_timeouts()
    {
        const int RoundTrip = 1500;
        var acceptor = new Acceptor(N1, LogBase.Initial(Three[0].Configuration), new PaxosOptions());
        var heartbeat = new Confirm(new Ballot(1, N2), 1, Slot.Zero, RoundTrip: TimeSpan.FromMilliseconds(RoundTrip));
        Step(N1, acceptor.Step(N2, heartbeat, TimeSpan.Zero).ImmediateMessages.Single(o => o.To == N1).Message);

        TickAt(RoundTrip + Timeout - 1);
        Assert.Equal((ProposerPhase.Idle, N2), (_proposer.Phase, _proposer.Leader));
        Assert.False(Answer(N3).Granted);
        UntilPhase(ProposerPhase.Probing, Timeout + Heartbeat);
    }

    [Fact]
    public void A_successor_allows_for_the_round_trip_of_the_leader_that_hands_over()
    {
        var ballot = new Ballot(1, N2);
        Step(N1, new LeaderSeen(ballot, TimeSpan.FromMilliseconds(1500)));
        Step(N2, new TakeOver(ballot));
        Promises(N1);

        TickAt(1500);
        Promises(N2);

        Assert.Equal(ProposerPhase.Leading, _proposer.Phase);
    }

    [Fact]
    public void A_proposer_that_is_too_far_behind_gives_up_its_ballot()
    {
        Prepares();
        Step(N2, new PrepareRejected(_proposer.Ballot, Ballot.None));
        Assert.Equal(ProposerPhase.Idle, _proposer.Phase);
    }

    [Fact]
    public void A_voter_waits_for_a_running_election_but_names_no_leader()
    {
        for (var i = 0; i < 100; i++)
        {
            Step(N1, new ElectionSeen(new Ballot(3, N2)));
            TickAt(_ms + Heartbeat);
        }

        Assert.Empty(_sent);
        Assert.Null(_proposer.Leader);
        Assert.False(Answer(N3).Granted);
    }

    [Theory]
    [InlineData(2, 1, 10)]
    [InlineData(2, 3, 110)]
    [InlineData(3, 1, 110)]
    public void The_end_of_the_leaders_process_starts_probes_in_the_order_of_the_ids(
        ulong self,
        ulong leader,
        int delay
    )
    {
        _proposer = new Proposer(new MemberId(self), Three, new PaxosOptions(), Ballot.None, seed: 1);
        Step(N1, new LeaderSeen(new Ballot(3, new MemberId(leader))));
        Step(N1, new PeerDown(new MemberId(6 - self - leader)));
        Assert.False(Answer(new MemberId(9)).Granted);

        Step(N1, new PeerDown(new MemberId(leader)));

        Assert.True(Answer(new MemberId(9)).Granted);
        Assert.Equal(delay, UntilPhase(ProposerPhase.Probing, Timeout));
    }

    [Fact]
    public void A_failed_election_times_out_with_increasing_backoff()
    {
        var longest = 0L;
        for (var attempt = 0; attempt < 8; attempt++)
        {
            Prepares();
            Promises(N1);
            var begin = _ms;
            UntilPhase(ProposerPhase.Probing, Timeout + (17 * Heartbeat));
            Assert.InRange(
                _ms - begin,
                Timeout + (Heartbeat / 2),
                Timeout + (Heartbeat * (1.5 + (1 << Math.Min(attempt, 4))))
            );
            longest = Math.Max(longest, _ms - begin);
        }

        Assert.True(longest > Timeout + (4 * Heartbeat), $"longest {longest} ms");
    }

    [Fact]
    public void A_rejected_proposer_soon_retries_with_a_higher_ballot()
    {
        Prepares();
        var ballot = _proposer.Ballot;

        Step(N2, new PrepareRejected(new Ballot(0, N1), new Ballot(4, N2)));
        Assert.Equal(ProposerPhase.Preparing, _proposer.Phase);

        Step(N2, new PrepareRejected(ballot, new Ballot(5, N2)));
        Assert.Equal(ProposerPhase.Idle, _proposer.Phase);
        var begin = _ms;
        UntilPhase(ProposerPhase.Probing, 3 * Heartbeat);
        Assert.InRange(_ms - begin, Heartbeat / 2, 3 * Heartbeat);
        Prepares();
        Assert.True(_proposer.Ballot.Round > 5, $"{_proposer.Ballot}");
    }

    [Theory]
    [InlineData("prepare")]
    [InlineData("accept")]
    [InlineData("confirm")]
    public void A_leader_that_is_refused_steps_down(string what)
    {
        Leads();
        Assert.Equal(N1, _proposer.Leader);
        var own = _proposer.Ballot;
        var newer = new Ballot(9, N3);
        Step(N2, new AcceptRejected(new Ballot(0, N1), newer));
        Step(N2, new AcceptRejected(own, own));
        Assert.Equal(ProposerPhase.Leading, _proposer.Phase);

        Step(
            N2,
            what switch
            {
                "prepare" => new PrepareRejected(own, newer),
                "accept" => new AcceptRejected(own, newer),
                _ => new ConfirmRejected(own, newer),
            }
        );
        Assert.Equal(ProposerPhase.Idle, _proposer.Phase);
        Assert.Null(_proposer.Leader);
        _sent.Clear();
        Step(N2, new Propose(4, [new byte[1]]));
        Assert.Equal([(N2, new ProposeRejected(4, Rejection.NotLeader))], Sent<ProposeRejected>());
        var begin = _ms;
        UntilPhase(ProposerPhase.Probing, 2 * Timeout);
        Assert.InRange(_ms - begin, Timeout, 2 * Timeout);
    }

    [Fact]
    public void A_follower_rejects_probes_for_an_election_timeout_after_leader_contact()
    {
        TickAt(1000);
        Step(N2, new LeaderSeen(new Ballot(3, N2)));
        Assert.Equal(N2, _proposer.Leader);
        Assert.Equal(ProposerPhase.Idle, _proposer.Phase);
        Assert.False(Answer(N3).Granted);
        Assert.True(Answer(N1).Granted);

        TickAt(1000 + Timeout - 1);
        Assert.Equal(N2, _proposer.Leader);
        Assert.False(Answer(N3).Granted);
        TickAt(1000 + Timeout);
        Assert.Null(_proposer.Leader);
        Assert.True(Answer(N3).Granted);
    }

    [Fact]
    public void A_non_voting_member_also_detects_a_silent_leader()
    {
        _proposer = Fresh(governing: [new(new Slot(1), new Configuration([N2, N3], [N1]))]);
        TickAt(1000);
        Step(N2, new LeaderSeen(new Ballot(3, N2)));
        TickAt(1000 + Timeout - 1);
        Assert.Equal(N2, _proposer.Leader);
        TickAt(1000 + Timeout);
        Assert.Null(_proposer.Leader);
        Assert.Empty(_sent);
    }

    [Fact]
    public void A_leader_rejects_probes()
    {
        Leads();
        Assert.False(Answer(N3).Granted);
        Assert.False(Answer(N1).Granted);
    }

    [Fact]
    public void An_older_leader_is_not_followed()
    {
        Step(N2, new LeaderSeen(new Ballot(3, N2)));
        Step(N3, new LeaderSeen(new Ballot(2, N3)));
        Assert.Equal(N2, _proposer.Leader);
        Step(N3, new LeaderSeen(new Ballot(4, N3)));
        Assert.Equal(N3, _proposer.Leader);
    }

    [Fact]
    public void A_preparing_proposer_yields_only_to_a_newer_ballot()
    {
        Prepares(round: 4);
        Step(N2, new LeaderSeen(new Ballot(5, new MemberId(0))));
        Assert.Equal(ProposerPhase.Preparing, _proposer.Phase);
        Step(N2, new LeaderSeen(new Ballot(6, N2)));
        Assert.Equal(ProposerPhase.Idle, _proposer.Phase);
        Assert.Equal(N2, _proposer.Leader);
        Promises(N1);
        Promises(N2);
        Assert.Equal(ProposerPhase.Idle, _proposer.Phase);
    }

    [Fact]
    public void A_proposer_demoted_while_preparing_follows_the_leader()
    {
        Prepares(round: 4);
        Step(N1, new Configured([new(new Slot(5), new Configuration([N2, N3], [N1]))]));
        TickAt(_ms + 10);
        Assert.Equal(ProposerPhase.Idle, _proposer.Phase);
        Step(N2, new LeaderSeen(new Ballot(3, N2)));
        Assert.Equal(N2, _proposer.Leader);
        Promises(N1);
        Promises(N2);
        Assert.Equal(ProposerPhase.Idle, _proposer.Phase);
    }

    [Fact]
    public void A_leader_yields_only_to_a_newer_ballot()
    {
        Leads();
        Step(N1, new LeaderSeen(_proposer.Ballot));
        Step(N2, new LeaderSeen(new Ballot(0, N2)));
        Assert.Equal(ProposerPhase.Leading, _proposer.Phase);
        Step(N2, new LeaderSeen(new Ballot(7, N2)));
        Assert.Equal(ProposerPhase.Idle, _proposer.Phase);
        Assert.Equal(N2, _proposer.Leader);
    }

    [Fact]
    public void The_target_of_a_leadership_transfer_prepares_immediately()
    {
        Step(N2, new LeaderSeen(new Ballot(3, N2)));
        Step(N3, new TakeOver(new Ballot(2, N3)));
        Assert.Equal(ProposerPhase.Idle, _proposer.Phase);
        Step(N2, new TakeOver(new Ballot(3, N2)));
        Assert.Equal(ProposerPhase.Preparing, _proposer.Phase);
        Assert.Equal(new Ballot(4, N1), _proposer.Ballot);

        Step(N2, new TakeOver(new Ballot(3, N2)));
        Assert.Equal(new Ballot(4, N1), _proposer.Ballot);
        Promises(N1);
        Promises(N2);
        Step(N2, new TakeOver(new Ballot(5, N2)));
        Assert.Equal(new Ballot(4, N1), _proposer.Ballot);
        Assert.Equal(ProposerPhase.Leading, _proposer.Phase);
    }

    /// <summary>Otherwise the member would keep preempting the members that can lead.</summary>
    [Theory]
    [InlineData(2, 3)]
    [InlineData(3)]
    public void A_proposer_demoted_by_an_undecided_change_asks_a_remaining_voter_to_lead(params int[] keep)
    {
        Prepares();
        Promises(N1);
        Sent<Message>();
        var change = new Value(
            new Ballot(1, default),
            TimeSpan.Zero,
            0,
            [],
            Three[0].Configuration.With(keep.Select(n => new Member(new MemberId((ulong)n), MemberKind.Voter)), 1)
        );
        var held = new AcceptedEntry(new Slot(1), new Ballot(1, N3), change);
        Step(N3, new Promise(_proposer.Ballot, Slot.Zero, new Slot(1), Slot.End, [held], Three));
        if (keep.Length == 2)
        {
            Assert.Equal(ProposerPhase.Preparing, _proposer.Phase);
        }

        Promises(N2);

        Assert.Equal((new MemberId((ulong)keep[0]), new TakeOver(_proposer.Ballot)), Assert.Single(Sent<TakeOver>()));
        var asked = _ms;
        Assert.InRange(UntilPhase(ProposerPhase.Probing, 2 * Timeout) - asked, Timeout - 10, 2 * Timeout);
    }

    [Fact]
    public void A_preparing_proposer_exceeds_the_ballot_of_a_takeover_request()
    {
        Prepares();
        Step(N2, new TakeOver(new Ballot(_proposer.Ballot.Round + 3, N2)));
        Assert.Equal(ProposerPhase.Preparing, _proposer.Phase);
        Assert.Equal(5, _proposer.Ballot.Round);
    }

    [Fact]
    public void A_non_leader_rejects_requests()
    {
        Step(N2, new Propose(4, [new byte[1]]));
        Step(N1, new ReadRequested(N2, 5, Ballot.None));
        Step(N2, new Reconfigure(6, Three[0].Configuration));
        Assert.Equal(
            [
                new ProposeRejected(4, Rejection.NotLeader),
                new ReadBarrierRejected(5, Rejection.NotLeader),
                new ReconfigureRejected(6, Rejection.NotLeader),
            ],
            Sent<Message>().Select(s => s.Message)
        );
    }

    private ProbeAnswer Answer(MemberId to)
    {
        _sent.Clear();
        Step(to, new Probe(1));
        return Assert.Single(Sent<ProbeAnswer>()).Message;
    }
}
