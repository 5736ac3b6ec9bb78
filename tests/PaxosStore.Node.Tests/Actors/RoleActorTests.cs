using Akka.Actor;
using Akka.TestKit;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Actors;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Tests.Actors;

/// <summary>Tests the learner and proposer actors, and that a failure in any role stops the member.</summary>
public sealed class RoleActorTests : LongTimeoutTestKit
{
    // A probe answers no heartbeats, so a leader that sent them would step down.
    private const string NoHeartbeats = "heartbeat-interval = 10m, election-timeout = 50m";

    private readonly ActorBench _bench = new();
    private readonly MemberContext _member;

    public RoleActorTests()
        : base(JournalControl.Config) => _member = _bench.Member;

    [Fact]
    public void The_learner_applies_chosen_values_and_notifies_the_facade_and_acceptor()
    {
        var member = _member;
        var facade = CreateTestProbe();
        var acceptor = CreateTestProbe();
        member.Routes.Register(Role.Acceptor, acceptor);
        var learner = Learner(facade);
        var open = CommandCodec.Encode(7, 1, 1, new OpenClientSessionCommand());
        learner.Tell(TestMember.MessageToSelf(member, new Entries(new Slot(1), [TestMember.Value(open)], new Slot(1))));

        Assert.True(facade.ExpectMsg<ServingChange>().MayServe);
        var applied = facade.ExpectMsg<AppliedBatch>();
        Assert.Equal(1, applied.View.AppliedSlot);
        Assert.Equal(7UL, Assert.Single(applied.Commands).ClientId);
        Assert.Same(applied.View, member.View);
        Assert.Equal(new Slot(1), ((Learned)acceptor.ExpectMsg<PeerMessage>().Message).Through);
    }

    [Theory]
    [InlineData("http://127.0.0.1:1", true)]
    [InlineData("http://127.0.0.1:2", false)]
    public void A_copy_at_another_address_can_not_report_a_position_for_the_original(string sender, bool isAccepted)
    {
        var peer = new Member(new MemberId(77), MemberKind.Voter, "http://127.0.0.1:1");
        _member.Routes.Connect(Sys);
        _bench.Services.Applier.SetConfigurations(
            LogBase.Initial(_member.Newest.With([.. _member.Newest.Members, peer], 1)).Configurations
        );
        var report = new JournalReport(Run: 1, Start: 9, Current: 9);

        Assert.True(PeerMessage.NeedsSenderUrl(report));
        Assert.Equal(isAccepted, _member.Routes.Admits(new(_member.ClusterId, peer.Id, report) { SenderUrl = sender }));
    }

    [Fact]
    public void The_learner_replays_the_journal_at_startup()
    {
        var facade = CreateTestProbe();
        Learner(facade, [new LearnRecord(new Slot(1), TestMember.Value()), new ChosenRecord(new Slot(1))]);
        Assert.Equal(1, facade.ExpectMsg<AppliedBatch>().View.AppliedSlot);
    }

    [Fact]
    public void A_single_proposer_becomes_leader_and_notifies_the_facade()
    {
        using var bench = new ActorBench(NoHeartbeats);
        var member = bench.Member;
        var facade = CreateTestProbe();
        Lead(bench, CreateTestProbe(), facade);
        Assert.Equal(member.Self, facade.ExpectMsg<LeaderChange>().Leader);
        Assert.Equal(member.Self, member.Facts.Leader);
    }

    [Fact]
    public void A_cold_voter_begins_no_election_until_its_standby_has_answered()
    {
        var rules = new ProposerRules(Roles(_member, []).ProposerDriver, _member.Facts, NullLogger.Instance);
        _bench.Writers.Fencing.Publish(new FencingFacts(["standby"], []));
        Assert.Empty(rules.Tick(_member.Clock.Now).Messages);

        _bench.Writers.Fencing.Publish(new FencingFacts([], []));
        Assert.NotEmpty(rules.Tick(_member.Clock.Now).Messages);
    }

    /// <summary>The heartbeat interval is ten minutes, so no regular tick can flush the batch.</summary>
    [Fact]
    public void The_proposer_flushes_a_partial_batch_without_waiting_for_a_tick()
    {
        using var bench = new ActorBench(NoHeartbeats);
        var member = bench.Member;
        var acceptor = CreateTestProbe();
        var (proposer, ballot) = Lead(bench, acceptor, CreateTestProbe());
        ReadOnlyMemory<byte> command = new byte[] { 1 };
        proposer.Tell(TestMember.MessageToSelf(member, new Accepted(ballot, new Slot(1), 1)));
        proposer.Tell(TestMember.MessageToSelf(member, new Propose(1, [command, command])));
        ExpectBatch(acceptor, new Slot(2), 2);

        proposer.Tell(TestMember.MessageToSelf(member, new Propose(2, [command])));
        proposer.Tell(TestMember.MessageToSelf(member, new Accepted(ballot, new Slot(2), 1)));
        ExpectBatch(acceptor, new Slot(3), 1);
    }

    private static void ExpectBatch(TestProbe acceptor, Slot slot, int commands) =>
        acceptor.FishForMessage(m =>
            m is PeerMessage { Message: Accept a } && a.First == slot && a.Values[0].Commands.Length == commands
        );

    private (IActorRef Proposer, Ballot Ballot) Lead(ActorBench bench, TestProbe acceptor, TestProbe facade)
    {
        var member = bench.Member;
        member.Routes.Register(Role.Acceptor, acceptor);
        member.Routes.Register(Role.Facade, facade);
        var proposer = Sys.ActorOf(bench.Services.CreateProposer(Roles(member, []).ProposerDriver));
        member.Routes.Register(Role.Proposer, proposer);
        proposer.Tell(Tick.Instance);
        var prepare = (Prepare)acceptor.ExpectMsg<PeerMessage>().Message;
        proposer.Tell(
            TestMember.MessageToSelf(
                member,
                new Promise(prepare.Ballot, Slot.Zero, new Slot(1), Slot.End, [], member.ActiveConfigurations)
            )
        );
        acceptor.FishForMessage(m =>
            m is PeerMessage { Message: Accept a } && a.Ballot == prepare.Ballot && a.Values[0].IsNoOp
        );
        proposer.Tell(TestMember.MessageToSelf(member, new Confirmed(prepare.Ballot, 1, Slot.Zero)));
        return (proposer, prepare.Ballot);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_role_that_breaks_an_invariant_stops_the_member()
    {
        var gap = new Learned(new Slot(1), new Slot(1_000_000), []);

        var reason = await FailAsync(Role.Acceptor, _ => gap);

        Assert.Contains("a protocol invariant was violated", reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_role_that_throws_stops_the_member()
    {
        var garbage = Enumerable.Range(0, 1_000).Select(_ => TestMember.Value([255, 254]));

        var reason = await FailAsync(Role.Learner, next => new Entries(next, [.. garbage], next + 999));

        Assert.Contains("paxosctl offline export", reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_journal_that_fails_stops_the_member()
    {
        JournalControl.Of(Sys).Failure = new InvalidOperationException("no space left");
        var services = _bench.Services;
        var start = new RolesStart(_member.Self, LogBase.Initial(_member.Newest));
        var driver = new RecoveredRoles(start, _member.Settings.Paxos, _member.Facts).AcceptorDriver;
        var props = services.CreateAcceptor(driver, services.Directory.Space, monitor: TestActor);

        Sys.ActorOf(services.CreateSupervisor()).Tell(new StartChild("acceptor", props), TestActor);
        ExpectMsg<ChildStarted>().Child.Tell(new StartAcceptor());

        Assert.Contains(
            "no space left",
            await _bench.Failed.WaitAsync(TimeSpan.FromSeconds(10)),
            StringComparison.Ordinal
        );
    }

    private static RecoveredRoles Roles(MemberContext member, params JournalRecord[] journal)
    {
        var beginning = LogBase.Initial(MemberIdentity.FirstConfiguration(member.Settings));
        return new RecoveredRoles(
            new RolesStart(member.Self, beginning)
            {
                Journal = JournalSummary.From([new JournalWrite(1, [.. journal])]),
            },
            member.Settings.Paxos,
            member.Facts
        );
    }

    private IActorRef Learner(IActorRef facade, params JournalRecord[] journal)
    {
        _member.Routes.Register(Role.Facade, facade);
        var startup = new StartupState(Roles(_member, journal), null, null);
        var learner = Sys.ActorOf(_bench.Services.CreateLearner(startup, monitor: TestActor));

        // A peer's message can arrive before the start.
        learner.Tell(TestMember.MessageToSelf(_member, new ChosenUpTo(Ballot.None, Slot.Zero)));
        learner.Tell(new StartLearner());
        return learner;
    }

    protected override void AfterAll()
    {
        base.AfterAll();
        _bench.Dispose();
    }

    /// <summary>Sends a role of a running member a message about the next slot, and returns why it stops.</summary>
    private static async Task<string> FailAsync(Role role, Func<Slot, Message> create)
    {
        await using var cluster = await InProcessCluster.FormAsync("", "solo");
        var store = cluster["solo"].Store;
        var message = create(new Slot(store.View.AppliedSlot + 1));
        cluster["solo"]
            .System.ActorSelection($"/user/{AkkaNames.RootActor}/{Routes.GetActorName(role)}")
            .Tell(new PeerMessage(store.Status.ClusterId, new MemberId(store.Status.MemberId), message));
        return await cluster.FailureAsync("solo");
    }
}
