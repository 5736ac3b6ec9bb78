using System.Collections.Immutable;

namespace PaxosStore.Consensus.Tests;

/// <summary>Tries every group of other members that may answer a node, before and after it loses its disk.</summary>
public class AdmissionTests
{
    private static readonly NodeId Self = new(1);

    /// <summary>
    /// At most a minority of the founding members, including this one, lose their disks at the same time.
    /// </summary>
    [Fact]
    public void No_group_of_members_readmits_a_founder_that_lost_its_journal()
    {
        for (var voters = 2; voters <= 7; voters++)
        {
            var groups = 1 << (voters - 1);
            for (var lost = 0; lost < groups; lost++)
            {
                if (int.PopCount(lost) > Math.Max(0, (voters - 1) / 2 - 1))
                {
                    continue;
                }

                for (var first = 0; first < groups; first++)
                {
                    for (var second = 0; second < groups; second++)
                    {
                        LosesItsJournal(voters, first, lost, second);
                    }
                }
            }
        }
    }

    private static void LosesItsJournal(int voters, int first, int lost, int second)
    {
        var others = Others(voters);
        var (admitted, _) = Introduce(incarnation: 10, others, first);
        Assert.Equal(
            int.PopCount(first)
                >= (
                    voters switch
                    {
                        2 => 1,
                        3 or 4 => 2,
                        5 => 3,
                        6 => 4,
                        _ => 5,
                    }
                ),
            admitted
        );
        for (var i = 0; i < others.Length; i++)
        {
            if ((lost & (1 << i)) != 0)
            {
                others[i] = Other(i);
            }
        }

        var (again, stop) = Introduce(incarnation: 11, others, second);
        Assert.False(
            admitted && again,
            $"{voters} voters: known to {first:b}, {lost:b} lost their disks as well, admitted anew by {second:b}"
        );
        Assert.Equal((first & second & ~lost) != 0, stop == StopReason.JournalLost);
    }

    [Fact]
    public void A_node_that_lost_records_needs_answers_and_votes_from_all_other_members()
    {
        for (var voters = 1; voters <= 5; voters++)
        {
            for (var group = 0; group < 1 << (voters - 1); group++)
            {
                for (var chosen = 0; chosen <= 2; chosen++)
                {
                    var all = voters > 1 && int.PopCount(group) == voters - 1;
                    var (admitted, _) = Introduce(
                        10,
                        Others(voters),
                        group,
                        hasLostRecords: true,
                        last: 2,
                        chosen: chosen
                    );
                    Assert.Equal(all && chosen == 2, admitted);
                }
            }
        }
    }

    [Fact]
    public void A_member_vouches_for_an_unknown_voter_only_in_the_initial_configuration()
    {
        var first = Governing(0, (1, MemberKind.Voter), (2, MemberKind.Voter));
        var later = Governing(1, (1, MemberKind.Voter), (2, MemberKind.Voter));
        var candidate = Governing(1, (1, MemberKind.Candidate), (2, MemberKind.Voter));
        var stranger = Governing(1, (2, MemberKind.Voter), (3, MemberKind.Voter));

        Assert.True(Vouches(first, hasLostRecords: false));
        Assert.True(Vouches(candidate, hasLostRecords: false));
        Assert.True(Vouches(candidate, hasLostRecords: true));
        Assert.False(Vouches(first, hasLostRecords: true));
        Assert.False(Vouches(later, hasLostRecords: false));
        Assert.False(Vouches(stranger, hasLostRecords: false));
    }

    /// <summary>
    /// Members that joined later have no record of this node's admission, but they can still help it recover its lost
    /// votes.
    /// </summary>
    [Fact]
    public void A_member_answers_a_voter_that_lost_records_even_without_a_record_of_it()
    {
        var later = Governing(1, (1, MemberKind.Voter), (2, MemberKind.Voter));
        var effects = new Effects();
        Others(2)[0]
            .OnHello(
                Self,
                new Hello(10, HasLostRecords: true),
                later,
                changeAccepted: false,
                new Ballot(3, Self),
                new Slot(7),
                effects
            );

        Assert.Equal(
            new Welcome(10, new Ballot(3, Self), new Slot(7), Welcome.NotVouched, SenderIncarnation: 2),
            Assert.Single(effects.AfterDurable).Message
        );
    }

    [Fact]
    public void A_node_that_lost_records_votes_again_after_two_rounds_of_answers()
    {
        var acceptor = new Acceptor(
            Self,
            LogBase.Initial(new Configuration([Self, new NodeId(2)])),
            new PaxosOptions(),
            incarnation: 10,
            hasLostRecords: true,
            nonce: 5
        );
        Effects Answer()
        {
            var hello = Assert.IsType<Hello>(Assert.Single(acceptor.Tick(TimeSpan.Zero).ImmediateMessages).Message);
            return acceptor.Step(
                new NodeId(2),
                new Welcome(10, new Ballot(4, Self), Slot.Zero, Welcome.NotVouched, hello.Nonce),
                TimeSpan.Zero
            );
        }

        Assert.Empty(Answer().Records);
        Assert.Equal(
            [new PromiseRecord(new Ballot(4, Self)), new AdmittedRecord(1, HasLostRecords: true)],
            Answer().Records
        );
    }

    [Fact]
    public void The_incarnation_of_a_non_member_is_never_recorded()
    {
        foreach (var version in (long[])[0, 1])
        {
            var effects = new Effects();
            Others(2)[0]
                .OnHello(
                    Self,
                    new Hello(10, HasLostRecords: true),
                    Governing(version, (2, MemberKind.Voter)),
                    changeAccepted: false,
                    Ballot.None,
                    Slot.Zero,
                    effects
                );
            Others(2)[0]
                .OnHello(
                    Self,
                    new Hello(10, HasLostRecords: false),
                    Governing(version, (2, MemberKind.Voter)),
                    changeAccepted: false,
                    Ballot.None,
                    Slot.Zero,
                    effects
                );
            Assert.Empty(effects.Records);
            Assert.Empty(effects.AfterDurable);
        }
    }

    [Fact]
    public void Only_a_founder_can_be_admitted_without_peers()
    {
        var alone = Governing(0, (1, MemberKind.Voter));
        Assert.True(Node().MayAdmit(alone, Slot.Zero));
        Assert.False(Node(joined: true).MayAdmit(alone, Slot.Zero));
        Assert.False(Node(hasLostRecords: true).MayAdmit(alone, Slot.Zero));
    }

    /// <summary>
    /// A member that lost its disk catches up, and no remaining voter has a record of it. It must infer the loss from
    /// being a voter in a later configuration.
    /// </summary>
    [Fact]
    public void An_unadmitted_voter_of_a_later_configuration_has_lost_its_votes()
    {
        var alone = Governing(2, (1, MemberKind.Voter), (2, MemberKind.NonVoting));
        var oneOfTwo = Governing(2, (1, MemberKind.Voter), (2, MemberKind.Voter));
        var added = Node(joined: true, founders: 0);
        var founder = Node(founders: 3);
        Assert.True(added.HasLostItsVotes(alone));
        Assert.True(added.HasLostItsVotes(oneOfTwo));
        Assert.True(founder.HasLostItsVotes(alone));

        Assert.False(founder.HasLostItsVotes(Governing(0, (1, MemberKind.Voter))));
        Assert.False(added.HasLostItsVotes(Governing(2, (1, MemberKind.NonVoting), (2, MemberKind.Voter))));
        Assert.False(Node(hasLostRecords: true).HasLostItsVotes(alone));
        founder.Admit();
        Assert.False(founder.HasLostItsVotes(alone));
    }

    /// <summary>
    /// Two founding members that both lost their disks would form a new cluster, unless members that joined later
    /// contact them. A founding member that merely started late is on record with another founding member that has
    /// since made promises.
    /// </summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_founder_with_a_non_founding_leader_votes_only_if_another_founder_remembers_it(bool remembered)
    {
        var known = new NodeId(2);
        var later = new NodeId(3);
        var options = new PaxosOptions();
        Message[] signs =
        [
            new Probe(1),
            new Prepare(new Ballot(4, later), Slot.Zero),
            new Confirm(new Ballot(4, later), 1, Slot.Zero),
        ];
        foreach (var sign in signs)
        {
            var founder = Founder(2);
            founder.Tick(TimeSpan.Zero);
            Assert.Equal(StopReason.None, founder.Step(later, sign, TimeSpan.Zero).Stop);
            founder.Step(
                known,
                new Welcome(10, remembered ? new Ballot(1, known) : Ballot.None, Slot.Zero, 0),
                TimeSpan.Zero
            );
            Assert.Equal(
                remembered ? 1 : 0,
                founder.Tick(options.BootstrapListenTime).Records.OfType<AdmittedRecord>().Count()
            );
            Assert.Equal(
                remembered ? 1 : 0,
                founder.Step(known, new Hello(20, false), options.BootstrapListenTime).AfterDurable.Count
            );
            Assert.Equal(
                StopReason.None,
                founder.Tick(10 * options.ElectionTimeout - TimeSpan.FromMilliseconds(1)).Stop
            );
            Assert.Equal(
                remembered ? StopReason.None : StopReason.JournalLost,
                founder.Tick(10 * options.ElectionTimeout).Stop
            );
        }
    }

    /// <summary>It would otherwise stay a voter that never votes.</summary>
    [Fact]
    public void A_late_founder_that_too_few_met_before_a_membership_change_stops()
    {
        var first = new Configuration([.. Enumerable.Range(1, 5).Select(id => new NodeId((ulong)id))]);
        var change = new Value(Ballot.None, TimeSpan.Zero, 0, [], first.With(first.Members.SkipLast(1), 1));
        var founder = Founder(5, new LearnRecord(new Slot(1), change), new ChosenRecord(new Slot(1)));
        founder.Tick(TimeSpan.Zero);
        founder.Step(new NodeId(2), new Welcome(10, new Ballot(1, new NodeId(2)), new Slot(1), 0), TimeSpan.Zero);

        Assert.Equal(StopReason.JournalLost, founder.Tick(10 * new PaxosOptions().ElectionTimeout).Stop);
    }

    [Fact]
    public void Later_members_indicate_missed_history_only_to_a_founder_that_never_voted()
    {
        var known = new NodeId(2);
        var later = new NodeId(3);
        var probe = new Probe(1);
        Assert.True(Founder(2).ShowsMissedHistory(later, probe));
        Assert.False(Founder(2).ShowsMissedHistory(known, probe));
        Assert.False(Founder(2, new AdmittedRecord()).ShowsMissedHistory(later, probe));
    }

    /// <summary>
    /// The records written since the restart do not matter: no member could have joined without this node's vote.
    /// </summary>
    [Fact]
    public void A_sole_founder_detects_journal_loss_when_an_unknown_member_tries_to_lead()
    {
        var later = new NodeId(3);
        var first = new Configuration([Self]);
        var joined = new Value(
            new Ballot(1, default),
            TimeSpan.Zero,
            0,
            [],
            first.With([.. first.Members, new Member(later, MemberKind.Voter)], 1)
        );
        var written = new Value(new Ballot(1, default), TimeSpan.Zero, 0, [new byte[] { 7 }]);
        var ballot = new Ballot(1, Self);
        Assert.True(Founder(1).ShowsMissedHistory(later, new Probe(1)));
        Assert.True(
            Founder(1, new AdmittedRecord(), new AcceptRecord(new Slot(1), ballot, written))
                .ShowsMissedHistory(later, new Probe(1))
        );
        Assert.False(
            Founder(1, new AdmittedRecord(), new AcceptRecord(new Slot(1), ballot, joined))
                .ShowsMissedHistory(later, new Probe(1))
        );
        Assert.False(
            Founder(
                    1,
                    new AdmittedRecord(),
                    new AcceptRecord(new Slot(1), ballot, joined),
                    new ChosenRecord(new Slot(1))
                )
                .ShowsMissedHistory(later, new Probe(1))
        );
    }

    [Fact]
    public void A_new_founder_never_votes_once_another_cluster_has_addressed_it()
    {
        var founder = Founder(1);
        founder.Tick(TimeSpan.Zero);

        Assert.True(founder.YieldsToOtherCluster(new Probe(1), wasFoundedEmpty: true));
        Assert.Empty(founder.Tick(TimeSpan.FromHours(1)).Records);
    }

    [Fact]
    public void A_member_with_a_vote_or_with_restored_data_ignores_another_cluster()
    {
        var slot = new Slot(7);
        var backup = new LogBase(slot, default, [new EffectiveConfiguration(slot.Next, new Configuration([Self]))]);
        var restored = new Acceptor(Self, backup, new PaxosOptions(), incarnation: 10);

        Assert.False(restored.YieldsToOtherCluster(new Probe(1), wasFoundedEmpty: false));
        Assert.False(Founder(3, new AdmittedRecord()).YieldsToOtherCluster(new Probe(1), wasFoundedEmpty: true));
    }

    [Fact]
    public void A_sole_founder_yields_to_another_cluster_even_after_it_has_voted() =>
        Assert.True(Founder(1, new AdmittedRecord()).YieldsToOtherCluster(new Probe(1), wasFoundedEmpty: true));

    /// <summary>A member without a vote never campaigns. It only polls for entries.</summary>
    [Fact]
    public void A_founder_yields_to_a_non_voting_member_of_another_cluster() =>
        Assert.True(Founder(1).YieldsToOtherCluster(new Fetch(new Slot(1), Count: 0), wasFoundedEmpty: true));

    /// <summary>The delay lets the members of an existing cluster contact the node.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void A_founder_listens_before_it_votes_for_the_first_time(int founders)
    {
        var founder = Founder(founders);
        var listening = new PaxosOptions().BootstrapListenTime;
        founder.Tick(TimeSpan.FromHours(1));
        if (founders == 2)
        {
            founder.Step(new NodeId(2), new Welcome(10, Ballot.None, Slot.Zero, 0), TimeSpan.FromHours(1));
        }

        Assert.Empty(founder.Tick(TimeSpan.FromHours(1) + listening - TimeSpan.FromMilliseconds(1)).Records);
        Assert.Equal([new AdmittedRecord()], founder.Tick(TimeSpan.FromHours(1) + listening).Records);
    }

    /// <summary>The founding member may have lost its own journal without knowing it yet.</summary>
    [Fact]
    public void A_founder_vouches_for_another_only_once_it_has_listened()
    {
        var founder = Founder(2);
        founder.Tick(TimeSpan.Zero);
        Assert.Empty(founder.Step(new NodeId(2), new Hello(20, false), TimeSpan.Zero).AfterDurable);
        founder.Tick(new PaxosOptions().BootstrapListenTime);
        Assert.Single(founder.Step(new NodeId(2), new Hello(20, false), TimeSpan.Zero).AfterDurable);
    }

    /// <summary>
    /// The membership may change before a founding member starts. Answers given during bootstrap stay valid, and no
    /// member can give new ones.
    /// </summary>
    [Fact]
    public void A_late_founder_is_admitted_if_it_was_recorded_during_bootstrap()
    {
        var first = Governing(0, (1, MemberKind.Voter), (2, MemberKind.Voter), (3, MemberKind.Voter));
        var later = Governing(1, (1, MemberKind.Voter), (2, MemberKind.Voter), (3, MemberKind.Voter));
        var founder = Node(founders: 3);
        var others = Others(3);
        Welcome Ask(int other, ImmutableArray<EffectiveConfiguration> governing)
        {
            var effects = new Effects();
            others[other]
                .OnHello(Self, new Hello(10, false), governing, changeAccepted: false, Ballot.None, Slot.Zero, effects);
            return effects.AfterDurable is [{ Message: Welcome welcome }]
                ? welcome
                : new Welcome(10, Ballot.None, Slot.Zero, Welcome.NotVouched);
        }

        Ask(0, first);
        founder.OnWelcome(new NodeId(2), Ask(0, later), later, new Effects());
        founder.OnWelcome(new NodeId(3), Ask(1, later), later, new Effects());
        Assert.False(founder.MayAdmit(later, Slot.Zero));
        founder.OnWelcome(new NodeId(3), Ask(1, first), later, new Effects());
        Assert.True(founder.MayAdmit(later, Slot.Zero));
    }

    /// <summary>
    /// Admitted founders send no <see cref="Hello"/>, so a founder that starts after them meets them only in their
    /// replies. If both lose their disks, it is the only one that knows that they have voted.
    /// </summary>
    [Fact]
    public void A_late_founder_detects_that_the_founders_that_admitted_it_have_lost_their_journals()
    {
        var governing = Governing(0, (1, MemberKind.Voter), (2, MemberKind.Voter), (3, MemberKind.Voter));
        var late = Founder(3);
        List<JournalRecord> journal = [];
        foreach (var (index, other) in Others(3).Index())
        {
            var reply = new Effects();
            other.OnHello(Self, new Hello(10, false), governing, changeAccepted: false, Ballot.None, Slot.Zero, reply);
            var welcome = Assert.Single(reply.AfterDurable).Message;
            journal.AddRange(late.Step(new NodeId((ulong)index + 2), welcome, TimeSpan.Zero).Records);
        }

        var restarted = Founder(3, [.. journal, new AdmittedRecord()]);

        var answer = restarted.Step(new NodeId(2), new Hello(99, false), TimeSpan.Zero).AfterDurable;
        Assert.Equal(2UL, Assert.IsType<Welcome>(Assert.Single(answer).Message).Incarnation);
        Assert.Equal(new[] { new NodeId(2), new NodeId(3) }, restarted.KnownPeers);
    }

    /// <summary>Among five founders, two can be admitted without having met.</summary>
    [Fact]
    public void A_founder_does_not_vouch_for_one_that_it_knows_only_as_a_voter()
    {
        var voter = new NodeId(2);
        var founder = Founder(5, new AdmittedRecord());
        founder.Step(voter, new JournalReport(Run: 1, default, new JournalPosition(0, 5)), TimeSpan.Zero);

        Assert.Equal(voter, Assert.Single(founder.KnownPeers));
        Assert.Empty(founder.Step(voter, new Hello(99, false), TimeSpan.Zero).AfterDurable);
        Assert.Single(founder.Step(new NodeId(3), new Hello(30, false), TimeSpan.Zero).AfterDurable);
    }

    [Fact]
    public void An_answer_to_an_earlier_start_does_not_count()
    {
        var admission = Node(hasLostRecords: true, nonce: 2);
        var governing = Governing(0, (1, MemberKind.Voter), (2, MemberKind.Voter));
        bool Hears(ulong nonce)
        {
            admission.OnWelcome(
                new NodeId(2),
                new Welcome(10, Ballot.None, Slot.Zero, Welcome.NotVouched, nonce),
                governing,
                new Effects()
            );
            admission.StartSecondRoundIfReady(governing);
            return admission.MayAdmit(governing, Slot.Zero);
        }

        ulong Asks()
        {
            var effects = new Effects();
            admission.Tick(
                [new(new Slot(1), new Configuration([new NodeId(2)]))],
                TimeSpan.Zero,
                TimeSpan.FromMilliseconds(1),
                effects
            );
            return Assert.IsType<Hello>(Assert.Single(effects.ImmediateMessages).Message).Nonce;
        }

        Assert.False(Hears(1));
        Assert.Equal(2UL, Asks());
        Assert.False(Hears(2));
        var again = Asks();
        Assert.NotEqual(2UL, again);
        Assert.False(Hears(2));
        Assert.True(Hears(again));
    }

    [Fact]
    public void A_node_takes_part_only_once_its_admission_is_on_disk()
    {
        var acceptor = new Acceptor(
            Self,
            LogBase.Initial(new Configuration([Self])),
            new PaxosOptions { BootstrapListenTime = TimeSpan.Zero },
            incarnation: 10
        );
        var effects = acceptor.Tick(TimeSpan.Zero);

        Assert.IsType<AdmittedRecord>(Assert.Single(effects.Records));
        var durable = Assert.Single(effects.AfterDurable);
        Assert.False(acceptor.IsAdmitted);
        acceptor.Step(durable.To, durable.Message, TimeSpan.Zero);
        Assert.True(acceptor.IsAdmitted);
    }

    /// <summary>
    /// A lagging member knows a node as a candidate, but has accepted its promotion. An unknown incarnation of that
    /// node may be the voter after a journal loss.
    /// </summary>
    [Fact]
    public void A_member_that_accepted_a_promotion_does_not_vouch_for_an_unknown_incarnation()
    {
        var leader = new NodeId(2);
        var candidate = new NodeId(3);
        var before = Governing(1, (1, MemberKind.Voter), (2, MemberKind.Voter), (3, MemberKind.Candidate));
        var acceptor = new Acceptor(Self, new LogBase(Slot.Zero, default, before), new PaxosOptions(), incarnation: 10);
        acceptor.Recover([new AdmittedRecord()]);
        Assert.Single(acceptor.Step(candidate, new Hello(30, false), TimeSpan.Zero).AfterDurable);

        var further = new Acceptor(Self, new LogBase(Slot.Zero, default, before), new PaxosOptions(), incarnation: 10);
        further.Recover([new AdmittedRecord()]);
        var promotion = new Value(
            new Ballot(1, default),
            TimeSpan.Zero,
            0,
            [],
            before[0].Configuration.With(candidate, MemberKind.Voter)
        );
        further.Step(leader, new Accept(new Ballot(1, leader), new Slot(1), [promotion], Slot.Zero), TimeSpan.Zero);
        var effects = further.Step(candidate, new Hello(31, false), TimeSpan.Zero);
        Assert.Empty(effects.AfterDurable);
        Assert.Empty(effects.Records);
    }

    /// <summary>
    /// A node is promoted during several membership changes, of which each member knows a different part. The node then
    /// restarts without its journal and gets the configuration from an arbitrary member. It must not be admitted,
    /// unless it lost the journal before its promotion.
    /// </summary>
    [Fact]
    public void A_voter_without_its_journal_is_not_readmitted_through_any_member()
    {
        var (admitted, wrongly, asked) = Search(SafetyRules.Paxos);
        Assert.Null(wrongly);
        Assert.True(admitted > asked / 50, $"admitted {admitted} of {asked}");
    }

    [Fact]
    public void A_member_that_accepted_a_change_must_not_vouch() =>
        Assert.NotNull(Search(new VouchesDuringChange()).Wrongly);

    [Fact]
    public void An_answer_from_another_configuration_must_not_count() =>
        Assert.NotNull(Search(new CountsEveryWord()).Wrongly);

    private static (int Admitted, string? Wrongly, int Asked) Search(SafetyRules rules)
    {
        var admitted = 0;
        var asked = 0;
        for (var seed = 0; seed < 40000; seed++)
        {
            var cluster = new ChangingCluster(new Random(seed), Self, rules);
            foreach (
                var joinedVersion in Enumerable.Range(
                    cluster.JoinChangeIndex,
                    cluster.ChosenChangeCount - cluster.JoinChangeIndex + 1
                )
            )
            {
                asked++;
                if (!cluster.Admits(joinedVersion))
                {
                    continue;
                }

                if (cluster.HadVote)
                {
                    return (
                        admitted,
                        $"seed {seed}: admitted anew, told of configuration {joinedVersion} of "
                            + $"{cluster.ChosenChangeCount}",
                        asked
                    );
                }

                admitted++;
            }
        }

        return (admitted, null, asked);
    }

    private sealed class VouchesDuringChange : SafetyRules
    {
        public override bool MayHaveBeenPromoted(bool changeAccepted) => false;
    }

    private sealed class CountsEveryWord : SafetyRules
    {
        public override bool VouchIsValid(long newest, long given) => given != Welcome.NotVouched;
    }

    /// <summary>
    /// The requesting node may already have voted for the proposal and lost that vote, so it must wait for the outcome
    /// of the slot.
    /// </summary>
    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 4)]
    public void A_leader_with_a_slow_disk_reports_its_proposed_slots(ulong leader, long last)
    {
        NodeId[] nodes = [new(1), new(2), new(3)];
        var acceptor = new Acceptor(
            new NodeId(2),
            LogBase.Initial(new Configuration(nodes)),
            new PaxosOptions(),
            incarnation: 2
        );
        acceptor.Recover([new AdmittedRecord(), new PeerIncarnationRecord(Self, 10)]);
        var proposal = new Accept(
            new Ballot(1, new NodeId(leader)),
            new Slot(3),
            [
                new Value(new Ballot(1, default), TimeSpan.Zero, 0, []),
                new Value(new Ballot(1, default), TimeSpan.Zero, 0, []),
            ],
            Slot.Zero
        );
        Assert.True(acceptor.ShouldDropWhileDiskIsBehind(new NodeId(leader), proposal));

        var welcome = Assert
            .Single(acceptor.Step(Self, new Hello(10, HasLostRecords: true), TimeSpan.Zero).AfterDurable)
            .Message;
        Assert.Equal(new Slot(last), Assert.IsType<Welcome>(welcome).Last);
    }

    /// <summary>
    /// The node may have lost a vote of a higher ballot. Its older vote may lose against another value in phase 1.
    /// </summary>
    [Fact]
    public void A_repaired_node_records_what_is_chosen_before_its_admission()
    {
        var peer = new NodeId(2);
        var start = LogBase.Initial(new Configuration([Self, peer]));
        var acceptor = new Acceptor(Self, start, new PaxosOptions(), incarnation: 10, hasLostRecords: true);
        var slot = new Slot(1);
        var value = new Value(new Ballot(1, peer), TimeSpan.Zero, 0, [new byte[] { 7 }]);
        acceptor.Recover([new AcceptRecord(slot, value.Ballot, value)]);
        for (var round = 0; round < 2; round++)
        {
            var hello = Assert.IsType<Hello>(Assert.Single(acceptor.Tick(TimeSpan.Zero).ImmediateMessages).Message);
            acceptor.Step(peer, new Welcome(10, value.Ballot, slot, Welcome.NotVouched, hello.Nonce), TimeSpan.Zero);
        }

        var effects = acceptor.Step(Self, new Learned(slot, slot, [(slot, value)]), TimeSpan.Zero);

        Assert.Equal([new ChosenRecord(slot), new AdmittedRecord(1, HasLostRecords: true)], effects.Records);
    }

    private static Admission[] Others(int voters)
    {
        var others = Enumerable.Range(0, voters - 1).Select(Other).ToArray();
        foreach (var other in others)
        {
            other.Admit();
        }

        return others;
    }

    private static Admission Node(
        ulong incarnation = 10,
        bool hasLostRecords = false,
        bool joined = false,
        int founders = 1,
        ulong nonce = 0
    ) =>
        new(
            Self,
            incarnation,
            hasLostRecords,
            joined,
            [.. Enumerable.Range(1, founders).Select(i => new NodeId((ulong)i))],
            nonce,
            TimeSpan.Zero,
            SafetyRules.Paxos
        );

    private static Acceptor Founder(int founders, params JournalRecord[] journal)
    {
        var acceptor = new Acceptor(
            Self,
            LogBase.Initial(new Configuration(Enumerable.Range(1, founders).Select(i => new NodeId((ulong)i)))),
            new PaxosOptions(),
            incarnation: 10
        );
        acceptor.Recover(journal);
        return acceptor;
    }

    private static Admission Other(int index) =>
        new(new NodeId((ulong)index + 2), (ulong)index + 2, false, false, [], 0, TimeSpan.Zero, SafetyRules.Paxos);

    private static (bool Admitted, StopReason Stop) Introduce(
        ulong incarnation,
        Admission[] others,
        int group,
        bool hasLostRecords = false,
        long last = 0,
        long chosen = 0
    )
    {
        ImmutableArray<NodeId> voters = [.. Enumerable.Range(1, others.Length + 1).Select(i => new NodeId((ulong)i))];
        ImmutableArray<EffectiveConfiguration> governing = [new(new Slot(1), new Configuration(voters))];
        var self = Node(incarnation, hasLostRecords, founders: others.Length + 1);
        if (hasLostRecords)
        {
            foreach (var other in others)
            {
                other.Recover(new PeerIncarnationRecord(Self, incarnation));
            }
        }

        for (var time = 0; time < (hasLostRecords ? 2 : 1); time++)
        {
            var question = new Effects();
            self.Tick(
                [new(new Slot(1), new Configuration(voters))],
                TimeSpan.Zero,
                TimeSpan.FromMilliseconds(1),
                question
            );
            foreach (var hello in question.ImmediateMessages.Where(h => (group & (1 << (int)(h.To.Value - 2))) != 0))
            {
                var answer = new Effects();
                var welcomeEffects = new Effects();
                others[hello.To.Value - 2]
                    .OnHello(
                        Self,
                        (Hello)hello.Message,
                        governing,
                        changeAccepted: false,
                        Ballot.None,
                        new Slot(last),
                        answer
                    );
                Assert.False(hasLostRecords && time == 0 && self.MayAdmit(governing, new Slot(chosen)));
                self.OnWelcome(
                    hello.To,
                    Assert.IsType<Welcome>(Assert.Single(answer.AfterDurable).Message),
                    governing,
                    welcomeEffects
                );
                if (welcomeEffects.Stop != StopReason.None)
                {
                    return (false, welcomeEffects.Stop);
                }
            }

            self.StartSecondRoundIfReady(governing);
        }

        return (self.MayAdmit(governing, new Slot(chosen)), StopReason.None);
    }

    private static ImmutableArray<EffectiveConfiguration> Governing(
        long version,
        params (ulong Id, MemberKind Kind)[] members
    ) => [new(new Slot(1), new Configuration(version, 1, members.Select(m => new Member(new NodeId(m.Id), m.Kind))))];

    private static bool Vouches(ImmutableArray<EffectiveConfiguration> governing, bool hasLostRecords)
    {
        var other = new Admission(new NodeId(2), 2, hasLostRecords, false, [], 0, TimeSpan.Zero, SafetyRules.Paxos);
        other.Admit();
        var effects = new Effects();
        other.OnHello(Self, new Hello(10, false), governing, changeAccepted: false, Ballot.None, Slot.Zero, effects);
        return effects.AfterDurable.Any(o => o.Message is Welcome { Configuration: not Welcome.NotVouched });
    }
}
