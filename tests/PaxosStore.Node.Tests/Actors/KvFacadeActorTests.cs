using Akka.Actor;
using Akka.TestKit;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;
using PaxosStore.Node.Facade;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;
using static PaxosStore.Testing.Commands;

namespace PaxosStore.Node.Tests.Actors;

/// <summary>Tests reads and writes through the facade actor, with a test probe as the proposer.</summary>
public sealed class KvFacadeActorTests : LongTimeoutTestKit
{
    private readonly ActorBench _bench = new("request-timeout = 2s");
    private readonly MemberContext _member;
    private readonly TestProbe _proposer;
    private readonly IActorRef _facade;
    private readonly PaxosKvStore _store;

    public KvFacadeActorTests()
    {
        _member = _bench.Member;
        _proposer = CreateTestProbe();
        _member.Routes.Register(Role.Proposer, _proposer);
        _bench.Writers.HasCaughtUp.Publish(true);
        _facade = Sys.ActorOf(_bench.Services.CreateFacade());
        _store = _bench.Services.Store;
        _store.Inbox.Attach(_facade);
        _member.Routes.Register(Role.Facade, _facade);
        Sys.RegisterOnTermination(_member.StartTicks().Dispose);
        _facade.Tell(new ServingChange(MayServe: true));
        _facade.Tell(new LeaderChange(_member.Self));
    }

    [Fact]
    public async Task A_write_completes_after_it_is_chosen()
    {
        var write = ExecuteAsync(Put("key", "value"));
        ChooseNext();
        ChooseNext();
        Assert.IsType<PutResult>(((WriteResult)await write).Op);
    }

    [Fact]
    public async Task A_rejected_write_returns_its_error_code()
    {
        var write = ExecuteAsync(new LeaseRevokeCommand(99));
        ChooseNext();
        ChooseNext();
        await AssertFailsAsync(write, KvErrorCode.LeaseNotFound, KvOutcome.DidNotHappen);
    }

    [Fact]
    public async Task A_raw_write_to_an_internal_key_space_never_reaches_the_log()
    {
        var put = new PutOp("b/"u8.ToArray(), default) { Space = KeySpace.Znodes };
        var write = ExecuteAsync(new SequenceCommand([new WriteCommand(new TxnOp([], [], [put]))]));
        await AssertFailsAsync(write, KvErrorCode.PermissionDenied, KvOutcome.DidNotHappen);
    }

    [Fact]
    public async Task An_unanswered_write_has_an_unknown_outcome()
    {
        var write = ExecuteAsync(Put("key", "value"));
        ChooseNext();
        await AssertFailsAsync(write, KvErrorCode.Timeout, KvOutcome.Unknown);
    }

    [Fact]
    public async Task A_linearizable_read_asks_for_a_barrier_and_a_serializable_one_does_not()
    {
        Apply("key", "value");
        var view = await _store.ReadAsync(ReadConsistency.Serializable, CancellationToken.None);
        Assert.Equal("value", Text(view.Range(Range("key"))));

        var acceptor = CreateTestProbe();
        _member.Routes.Register(Role.Acceptor, acceptor);
        var read = _store.ReadAsync(ReadConsistency.Linearizable, CancellationToken.None).AsTask();
        var asked = acceptor.FishForMessage<PeerMessage>(m => m.Message is BeginRead);
        Assert.False(read.IsCompleted);
        _facade.Tell(
            TestMember.MessageToSelf(_member, new ReadBarrier(((BeginRead)asked.Message).Number, new Slot(1)))
        );
        Assert.Equal("value", Text((await read).Range(Range("key"))));
    }

    protected override void AfterAll()
    {
        base.AfterAll();
        _bench.Dispose();
    }

    private static async Task AssertFailsAsync(Task request, KvErrorCode code, KvOutcome outcome)
    {
        var error = await Assert.ThrowsAsync<KvException>(() => request);
        Assert.Equal(code, error.Code);
        Assert.Equal(outcome, error.Outcome);
    }

    private Task<KvResult> ExecuteAsync(KvCommand command) =>
        _store.ExecuteAsync(command, CancellationToken.None).AsTask();

    /// <summary>Chooses and applies the facade's next proposal.</summary>
    private void ChooseNext()
    {
        var proposal = (Propose)
            ((PeerMessage)_proposer.FishForMessage(m => m is PeerMessage { Message: Propose })).Message;
        Apply([.. proposal.Commands]);
    }

    private void Apply(string key, string value) => Apply(Put(key, value));

    private void Apply(KvCommand command)
    {
        var number = _bench.State.View.AppliedSlot + 2;
        Apply([
            CommandCodec.Encode(1, 1, 1, new OpenClientSessionCommand()),
            CommandCodec.Encode(1, number, number, command),
        ]);
    }

    private void Apply(ReadOnlyMemory<byte>[] commands)
    {
        var applied = _bench.State.Apply(
            new LogBatch(_bench.State.View.AppliedSlot + 1, 1, TimeSpan.Zero, 0, commands)
        );
        _bench.Writers.Applied.Publish(_member.Facts.Applied with { View = _bench.State.View });
        _facade.Tell(new AppliedBatch(_bench.State.View, applied));
    }
}
