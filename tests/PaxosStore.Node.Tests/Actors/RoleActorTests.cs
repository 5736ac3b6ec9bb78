using Akka.Actor;
using Akka.TestKit;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Actors;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Facade;
using PaxosStore.Node.Lifecycle.Fencing;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Tests.Actors;

/// <summary>Tests the learner and proposer actors, and that a failure in any role stops the member.</summary>
public sealed class RoleActorTests : LongTimeoutTestKit
{
    // A probe answers no heartbeats, so a leader that sent them would step down.
    private const string NoHeartbeats = "heartbeat-interval = 10m, election-timeout = 50m";

    private readonly DataDirectory _directory = DataDirectory.Open(
        Directory.CreateTempSubdirectory("paxosstore-roles-").FullName
    );
    private readonly MemberContext _member = TestMember.Context();
    private readonly KvStateMachine _state = new();

    public RoleActorTests()
        : base(JournalControl.Config) { }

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
        _member.SetConfigurations(
            LogBase.Initial(_member.Newest.With([.. _member.Newest.Members, peer], 1)).Configurations
        );
        var report = new JournalReport(Run: 1, Start: 9, Current: 9);

        Assert.True(PeerMessage.NeedsSenderUrl(report));
        Assert.Equal(
            isAccepted,
            _member.Routes.Accepts(new(_member.ClusterId, peer.Id, report) { SenderUrl = sender })
        );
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
        var member = TestMember.Context(NoHeartbeats);
        var facade = CreateTestProbe();
        Lead(member, CreateTestProbe(), facade);
        Assert.Equal(member.Self, facade.ExpectMsg<LeaderChange>().Leader);
        Assert.Equal(member.Self.Value, member.Facts.Value.Leader);
    }

    /// <summary>The heartbeat interval is ten minutes, so no regular tick can flush the batch.</summary>
    [Fact]
    public void The_proposer_flushes_a_partial_batch_without_waiting_for_a_tick()
    {
        var member = TestMember.Context(NoHeartbeats);
        var acceptor = CreateTestProbe();
        var (proposer, ballot) = Lead(member, acceptor, CreateTestProbe());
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

    private (IActorRef Proposer, Ballot Ballot) Lead(MemberContext member, TestProbe acceptor, TestProbe facade)
    {
        var roles = Roles(member, []);
        member.Routes.Register(Role.Acceptor, acceptor);
        var proposer = Sys.ActorOf(
            Props.Create(() => new ProposerActor(member, roles, facade.Ref, NullLogger.Instance))
        );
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
    public async Task A_role_that_breaks_an_invariant_stops_the_member()
    {
        var (reason, supervisor) = await StartMemberAsync();
        Sys.ActorSelection(supervisor.Path / "acceptor")
            .Tell(TestMember.MessageToSelf(_member, new Learned(new Slot(1), new Slot(1_000_000), [])));
        Assert.Contains(
            "a protocol invariant was violated",
            await reason.WaitAsync(TimeSpan.FromSeconds(10)),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_role_that_throws_stops_the_member()
    {
        var (reason, supervisor) = await StartMemberAsync();
        var far = new Slot(_member.View.AppliedSlot + 1);
        var garbage = new Entries(
            far,
            [.. Enumerable.Range(0, 1_000).Select(_ => TestMember.Value([255, 254]))],
            far + 999
        );
        Sys.ActorSelection(supervisor.Path / "learner").Tell(TestMember.MessageToSelf(_member, garbage));
        Assert.Contains(
            "paxosctl offline export",
            await reason.WaitAsync(TimeSpan.FromSeconds(10)),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_journal_that_fails_stops_the_member()
    {
        JournalControl.Of(Sys).Failure = new InvalidOperationException("no space left");
        var reason = new TaskCompletionSource<string>();
        StartSupervisor(reason);
        Assert.Contains(
            "no space left",
            await reason.Task.WaitAsync(TimeSpan.FromSeconds(10)),
            StringComparison.Ordinal
        );
    }

    private static Roles Roles(MemberContext member, params JournalRecord[] journal)
    {
        var beginning = LogBase.Initial(MemberIdentity.FirstConfiguration(member.Settings));
        return new Roles(
            new RolesStart(member.Self, beginning)
            {
                Journal = JournalSummary.From([new JournalWrite(1, [.. journal])]),
            },
            member.Settings.Paxos
        );
    }

    private IActorRef Learner(IActorRef facade, params JournalRecord[] journal)
    {
        var member = _member;
        var startup = new StartupState(Roles(_member, journal), null, null);
        var services = CreateServices(fail: _ => { });
        var unused = CreateTestProbe().Ref;
        return Sys.ActorOf(Props.Create(() => new LearnerActor(member, startup, services, facade, unused)));
    }

    protected override void AfterAll()
    {
        base.AfterAll();
        _directory.Dispose();
        Directory.Delete(_directory.Path, recursive: true);
    }

    private async Task<(Task<string> Reason, IActorRef Supervisor)> StartMemberAsync()
    {
        var reason = new TaskCompletionSource<string>();
        var supervisor = StartSupervisor(reason);
        await AwaitConditionAsync(() => Task.FromResult(_member.View.AppliedSlot > 0), TimeSpan.FromSeconds(10));
        return (reason.Task, supervisor);
    }

    private IActorRef StartSupervisor(TaskCompletionSource<string> reason)
    {
        var member = _member;
        var services = CreateServices(fail: r => reason.TrySetResult(r));
        return Sys.ActorOf(Props.Create(() => new MemberSupervisor(member, services)), AkkaNames.RootActor);
    }

    private MemberServices CreateServices(Action<string> fail)
    {
        var member = _member;
        var store = new PaxosKvStore(member, _state, () => 0);
        var start = MemberStart.Begin(
            member.Settings with
            {
                DataDirectory = _directory.Path,
            },
            _directory,
            NullLogger.Instance
        );
        return new MemberServices(
            _state,
            store,
            _directory,
            start,
            new SplitBrainGuard(member, _directory, tls: null, NullLogger.Instance, _ => { }, new(canceled: true)),
            NullLogger.Instance,
            fail,
            CancellationToken.None
        );
    }
}
