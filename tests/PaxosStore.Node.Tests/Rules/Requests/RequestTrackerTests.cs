using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Node.Rules.Requests;

namespace PaxosStore.Node.Tests.Rules.Requests;

/// <summary>Every request completes exactly once with the correct outcome, and is applied at most once.</summary>
public sealed class RequestTrackerTests
{
    private static readonly TimeSpan OneMillisecond = TimeSpan.FromMilliseconds(1);
    private readonly TrackerHarness _harness = new();

    [Fact]
    public void A_restored_store_serves_no_read_before_its_revision_has_jumped()
    {
        using var reader = new KvSnapshotReader();
        foreach (var chunk in KvSnapshot.Write(new KvStateMachine().View))
        {
            reader.Add(chunk.Span);
        }

        var restored = new TrackerHarness(reader.Complete(new RestoreOptions()));
        restored.Tracker.OnLeaderChanged(TrackerHarness.Leader, restored.Now);
        var read = restored.Read();
        var sent = restored.TakeSent();

        var barrier = new ReadBarrier(sent.OfType<BeginRead>().Single().Number, Slot.Zero);
        restored.Tracker.Step(barrier, restored.Now);
        Assert.False(read.Completion.Task.IsCompleted);

        restored.Choose(sent.OfType<Propose>().Single());
        Assert.True(read.Completion.Task.IsCompletedSuccessfully);
    }

    [Fact]
    public void The_first_write_waits_for_a_session_to_open()
    {
        var write = _harness.Write("key");
        Assert.Empty(_harness.TakeSent());
        _harness.Tracker.OnLeaderChanged(TrackerHarness.Leader, _harness.Now);
        var opening = _harness.ExpectProposal();
        Assert.IsType<OpenClientSessionCommand>(CommandCodec.Decode(Assert.Single(opening.Commands)).Command);
        _harness.Choose(opening);
        Assert.False(write.Completion.Task.IsCompleted);

        var proposal = _harness.ExpectProposal();
        _harness.Choose(proposal);
        Assert.IsType<WriteResult>(AssertCompleted(write));
        Assert.Equal(0, _harness.Tracker.PendingWrites);
    }

    [Fact]
    public void A_command_that_no_message_could_carry_is_refused()
    {
        _harness.OpenSession();

        var tooLarge = _harness.Write(new string('k', CommandCodec.MaxCommandBytes));

        Assert.Empty(_harness.TakeSent());
        AssertFailed(tooLarge.Completion.Task, KvErrorCode.RequestTooLarge, KvOutcome.DidNotHappen);
        var next = _harness.Write("key");
        _harness.Choose(_harness.ExpectProposal());
        AssertCompleted(next);
        Assert.Equal(0, _harness.Tracker.PendingWrites);
    }

    [Fact]
    public void The_opening_of_a_session_is_resent_after_a_snapshot_that_may_cover_it()
    {
        var write = _harness.Write("key");
        _harness.Tracker.OnLeaderChanged(TrackerHarness.Leader, _harness.Now);
        _harness.ExpectProposal();

        _harness.Tracker.OnInstalled(_harness.View, _harness.Now);

        _harness.Choose(_harness.ExpectProposal());
        _harness.Choose(_harness.ExpectProposal());
        AssertCompleted(write);
    }

    [Fact]
    public void Writes_are_batched_while_two_proposals_are_in_flight()
    {
        _harness.OpenSession();
        _harness.Write("a");
        var first = _harness.ExpectProposal();
        _harness.Write("b");
        var second = _harness.ExpectProposal();
        PendingWrite[] waiting = [_harness.Write("c"), _harness.Write("d"), _harness.Write("e")];
        Assert.Empty(_harness.TakeSent());
        _harness.Choose(first);
        var third = _harness.ExpectProposal();
        Assert.Equal(3, third.Commands.Length);
        _harness.Choose(second, third);
        Assert.All(waiting, w => AssertCompleted(w));
    }

    [Fact]
    public void Pending_writes_are_resent_to_a_new_leader_and_applied_once()
    {
        _harness.OpenSession();
        var write = _harness.Write("key");
        var toOld = _harness.ExpectProposal();
        _harness.Tracker.OnLeaderChanged(TrackerHarness.OtherLeader, _harness.Now);
        var toNew = _harness.ExpectProposal();
        Assert.True(toOld.Commands[0].Span.SequenceEqual(toNew.Commands[0].Span));
        _harness.Choose(toOld);
        _harness.Choose(toNew);
        AssertCompleted(write);
        Assert.Equal(1, _harness.View.Range(Commands.Range("key")).Kvs[0].Version);
    }

    [Fact]
    public void A_proposal_is_resent_only_when_the_leader_has_not_received_it()
    {
        _harness.OpenSession();
        var write = _harness.Write("key");
        var lost = _harness.ExpectProposal();
        for (var i = 0; i < 10; i++)
        {
            _harness.Tick(TrackerHarness.ElectionTimeout / 2);
            Assert.Equal([new ProposeQuery(lost.Batch)], _harness.TakeSent());
            _harness.Tracker.Step(new ProposeStatus(lost.Batch, IsReceived: true), _harness.Now);
        }

        _harness.Tracker.Step(new ProposeStatus(lost.Batch, IsReceived: false), _harness.Now);

        _harness.Choose(_harness.ExpectProposal());
        AssertCompleted(write);
    }

    [Fact]
    public void A_leader_that_was_silent_is_asked_before_a_proposal_is_resent()
    {
        _harness.OpenSession();
        var write = _harness.Write("key");
        var sent = _harness.ExpectProposal();

        _harness.Tracker.OnLeaderChanged(null, _harness.Now);
        _harness.Tracker.OnLeaderChanged(TrackerHarness.Leader, _harness.Now);
        Assert.Equal([new ProposeQuery(sent.Batch)], _harness.TakeSent());

        // It has been elected again meanwhile.
        _harness.Tracker.Step(new ProposeStatus(sent.Batch, IsReceived: false), _harness.Now);
        _harness.Choose(_harness.ExpectProposal());
        AssertCompleted(write);
    }

    [Fact]
    public void Proposals_that_timed_out_occupy_the_link_until_the_leader_answers_a_query()
    {
        _harness.OpenSession();
        _harness.Write("a");
        var first = _harness.ExpectProposal();
        _harness.Write("b");
        _harness.ExpectProposal();
        _harness.Tick(TrackerHarness.RequestTimeout);
        _harness.Write("c");
        Assert.All(_harness.TakeSent(), message => Assert.IsType<ProposeQuery>(message));

        _harness.Tracker.Step(new ProposeStatus(first.Batch, IsReceived: true), _harness.Now);

        Assert.Single(_harness.ExpectProposal().Commands);
    }

    [Fact]
    public void An_older_proposal_is_resent_immediately_when_a_newer_one_completes()
    {
        _harness.OpenSession();
        var lost = _harness.Write("lost");
        _harness.ExpectProposal();
        _harness.Write("next");
        _harness.Choose(_harness.ExpectProposal());
        _harness.Choose(_harness.ExpectProposal());
        AssertCompleted(lost);
    }

    [Fact]
    public void An_overload_rejection_has_a_definite_outcome_only_on_the_first_attempt()
    {
        _harness.OpenSession();
        var once = _harness.Write("once");
        _harness.Tracker.Step(new ProposeRejected(_harness.ExpectProposal().Batch, Rejection.Overloaded), _harness.Now);
        AssertFailed(once.Completion.Task, KvErrorCode.Overloaded, KvOutcome.DidNotHappen);

        _harness.Tracker.OnLeaderChanged(TrackerHarness.Leader, _harness.Now);
        var twice = _harness.Write("twice");
        _harness.ExpectProposal();
        _harness.Tracker.OnLeaderChanged(TrackerHarness.OtherLeader, _harness.Now);
        _harness.Tracker.Step(new ProposeRejected(_harness.ExpectProposal().Batch, Rejection.Overloaded), _harness.Now);
        AssertFailed(twice.Completion.Task, KvErrorCode.Overloaded, KvOutcome.Unknown);
        Assert.Equal(0, _harness.Tracker.PendingWrites);
    }

    [Fact]
    public void A_timeout_has_an_unknown_outcome_only_if_the_write_was_sent()
    {
        var unsent = _harness.Write("unsent");
        _harness.Tick(TrackerHarness.RequestTimeout);
        AssertFailed(unsent.Completion.Task, KvErrorCode.Timeout, KvOutcome.DidNotHappen);

        _harness.OpenSession();
        var sent = _harness.Write("sent");
        _harness.ExpectProposal();
        _harness.Tick(TrackerHarness.RequestTimeout);
        AssertFailed(sent.Completion.Task, KvErrorCode.Timeout, KvOutcome.Unknown);
        Assert.Equal(0, _harness.Tracker.PendingWrites);
    }

    [Fact]
    public void A_late_copy_of_a_timed_out_write_is_not_applied()
    {
        _harness.OpenSession();
        _harness.Write("key", "late");
        var late = _harness.ExpectProposal();
        _harness.Tick(TrackerHarness.RequestTimeout);
        _harness.TakeSent();
        _harness.Write("other");
        _harness.Choose(_harness.ExpectProposal());
        _harness.Choose(late);
        Assert.Empty(_harness.View.Range(Commands.Range("key")).Kvs);
    }

    [Fact]
    public void A_canceled_write_is_not_resent_and_AcknowledgedBelow_moves_past_it()
    {
        _harness.OpenSession();
        var cancelled = _harness.Write("cancelled");
        _harness.ExpectProposal();
        cancelled.Completion.TrySetCanceled();
        _harness.Tracker.OnLeaderChanged(TrackerHarness.OtherLeader, _harness.Now);
        Assert.Empty(_harness.TakeSent());
        _harness.Tick(TrackerHarness.RequestTimeout);
        Assert.Equal(0, _harness.Tracker.PendingWrites);

        _harness.Write("next");
        var next = CommandCodec.Decode(_harness.ExpectProposal().Commands[0]);
        Assert.Equal(next.RequestNumber, next.AcknowledgedBelow);
    }

    /// <summary>
    /// The client session discards acknowledged results, so the tracker must not acknowledge a pending write.
    /// </summary>
    [Fact]
    public void Later_writes_do_not_acknowledge_a_pending_write()
    {
        _harness.OpenSession();
        _harness.Write("first");
        var first = CommandCodec.Decode(_harness.ExpectProposal().Commands[0]);
        for (var later = 0; later < 3; later++)
        {
            _harness.Write("later");
            var proposal = _harness.ExpectProposal();
            Assert.Equal(first.RequestNumber, CommandCodec.Decode(proposal.Commands[0]).AcknowledgedBelow);
            _harness.Choose(proposal);
            _harness.TakeSent();
        }
    }

    [Fact]
    public void An_expired_session_is_replaced_and_its_writes_are_resent()
    {
        _harness.OpenSession();
        var write = _harness.Write("key");
        var old = _harness.ExpectProposal();
        _harness.AdvanceLogTime(TimeSpan.FromHours(2));
        _harness.Choose(old);
        var opening = _harness.ExpectProposal();
        Assert.NotEqual(ClientOf(old), ClientOf(opening));
        _harness.Choose(opening);
        _harness.Choose(_harness.ExpectProposal());
        AssertCompleted(write);
    }

    [Fact]
    public void An_idle_session_queues_only_one_keep_alive_while_there_is_no_leader()
    {
        _harness.OpenSession();
        _harness.Tracker.OnLeaderChanged(null, _harness.Now);
        _harness.Tick(TimeSpan.FromMinutes(10));
        _harness.Tick(OneMillisecond);
        Assert.Equal(1, _harness.Tracker.PendingWrites);
        _harness.Tracker.OnLeaderChanged(TrackerHarness.Leader, _harness.Now);
        Assert.Single(_harness.ExpectProposal().Commands);
    }

    [Fact]
    public void A_keep_alive_does_not_revive_an_expired_session_and_double_a_write()
    {
        _harness.OpenSession();
        _harness.Tracker.OnLeaderChanged(null, _harness.Now);
        _harness.Now += TimeSpan.FromMinutes(10);
        _harness.Write("before");
        _harness.Tick(OneMillisecond);
        var write = _harness.Write("after");
        _harness.AdvanceLogTime(TimeSpan.FromHours(2));
        var revision = _harness.View.Revision;

        _harness.Tracker.OnLeaderChanged(TrackerHarness.Leader, _harness.Now);
        while (!write.Completion.Task.IsCompleted)
        {
            _harness.Choose(_harness.ExpectProposal());
        }

        Assert.Equal(revision + 2, _harness.View.Revision);
    }

    [Fact]
    public void A_write_whose_session_a_snapshot_has_forgotten_is_not_sent_again()
    {
        _harness.OpenSession();
        var write = _harness.Write("key");

        _harness.Install(TimeSpan.FromHours(2), _harness.ExpectProposal());

        AssertFailed(write.Completion.Task, KvErrorCode.Timeout, KvOutcome.Unknown);
        Assert.Empty(_harness.TakeSent());
    }

    [Fact]
    public void A_NotLeader_rejection_delays_the_retry()
    {
        _harness.OpenSession();
        var write = _harness.Write("key");
        _harness.Tracker.Step(new ProposeRejected(_harness.ExpectProposal().Batch, Rejection.NotLeader), _harness.Now);
        Assert.Empty(_harness.TakeSent());
        _harness.Tick(TrackerHarness.ElectionTimeout / 8);
        _harness.Choose(_harness.ExpectProposal());
        AssertCompleted(write);
    }

    [Fact]
    public void A_leader_change_triggers_an_immediate_retry()
    {
        _harness.OpenSession();
        _harness.Write("key");
        _harness.Tracker.Step(new ProposeRejected(_harness.ExpectProposal().Batch, Rejection.NotLeader), _harness.Now);
        _harness.Tracker.OnLeaderChanged(TrackerHarness.OtherLeader, _harness.Now);
        Assert.Single(_harness.TakeSent());
    }

    [Fact]
    public void A_read_waits_until_its_barrier_is_applied()
    {
        _harness.OpenSession();
        var read = _harness.Read();
        var request = Assert.IsType<BeginRead>(Assert.Single(_harness.TakeSent()));
        _harness.Tracker.Step(new ReadBarrier(request.Number, new Slot(_harness.View.AppliedSlot + 1)), _harness.Now);
        Assert.False(read.Completion.Task.IsCompleted);
        _harness.AdvanceLogTime(OneMillisecond);
        Assert.Same(_harness.View, AssertCompleted(read.Completion.Task));
        Assert.Equal(0, _harness.Tracker.PendingReads);
    }

    [Fact]
    public void Waiting_reads_share_a_barrier_but_later_reads_need_a_new_one()
    {
        _harness.OpenSession();
        PendingRead[] early = [_harness.Read(), _harness.Read()];
        var first = Assert.IsType<BeginRead>(Assert.Single(_harness.TakeSent()));
        var late = _harness.Read();
        var second = Assert.IsType<BeginRead>(Assert.Single(_harness.TakeSent()));
        _harness.Tracker.Step(new ReadBarrier(first.Number, new Slot(1)), _harness.Now);
        Assert.All(early, r => AssertCompleted(r.Completion.Task));
        Assert.False(late.Completion.Task.IsCompleted);
        _harness.Tracker.Step(new ReadBarrier(second.Number, new Slot(1)), _harness.Now);
        AssertCompleted(late.Completion.Task);
    }

    [Fact]
    public void A_barrier_that_arrives_after_a_retry_is_still_accepted()
    {
        _harness.OpenSession();
        var read = _harness.Read();
        var request = Assert.IsType<BeginRead>(Assert.Single(_harness.TakeSent()));
        _harness.Tick(TrackerHarness.ElectionTimeout / 2);
        Assert.Equal(request.Number, Assert.IsType<BeginRead>(Assert.Single(_harness.TakeSent())).Number);
        _harness.Tracker.Step(new ReadBarrier(request.Number, new Slot(1)), _harness.Now);
        AssertCompleted(read.Completion.Task);
        _harness.Tracker.Step(new ReadBarrier(request.Number, new Slot(1)), _harness.Now);
        Assert.Equal(0, _harness.Tracker.PendingReads);
    }

    [Fact]
    public void A_barrier_from_a_former_leader_is_ignored()
    {
        _harness.OpenSession();
        var read = _harness.Read();
        var request = Assert.IsType<BeginRead>(Assert.Single(_harness.TakeSent()));
        _harness.Tracker.OnLeaderChanged(TrackerHarness.OtherLeader, _harness.Now);
        _harness.Tracker.Step(new ReadBarrier(request.Number, new Slot(1)), _harness.Now);
        Assert.False(read.Completion.Task.IsCompleted);
    }

    [Fact]
    public void A_read_without_a_barrier_times_out_or_is_rejected()
    {
        _harness.OpenSession();
        var lost = _harness.Read();
        _harness.TakeSent();
        _harness.Tick(TrackerHarness.RequestTimeout);
        AssertFailed(lost.Completion.Task, KvErrorCode.Timeout, KvOutcome.DidNotHappen);
        _harness.TakeSent();

        var refused = _harness.Read();
        var request = _harness.TakeSent().OfType<BeginRead>().Last();
        _harness.Tracker.Step(new ReadBarrierRejected(request.Number, Rejection.Overloaded), _harness.Now);
        AssertFailed(refused.Completion.Task, KvErrorCode.Overloaded, KvOutcome.DidNotHappen);
        Assert.Equal(0, _harness.Tracker.PendingReads);
    }

    [Fact]
    public void Shutdown_fails_all_pending_requests()
    {
        _harness.OpenSession();
        var sent = _harness.Write("sent");
        var read = _harness.Read();
        _harness.TakeSent();
        var unsent = _harness.Write("unsent");
        _harness.Tracker.FailAll(KvErrorCode.Stopped);
        AssertFailed(sent.Completion.Task, KvErrorCode.Stopped, KvOutcome.Unknown);
        AssertFailed(unsent.Completion.Task, KvErrorCode.Stopped, KvOutcome.DidNotHappen);
        AssertFailed(read.Completion.Task, KvErrorCode.Stopped, KvOutcome.DidNotHappen);
    }

    private static ulong ClientOf(Propose proposal) => CommandCodec.Decode(proposal.Commands[0]).ClientId;

    private static KvResult AssertCompleted(PendingWrite write) => AssertCompleted(write.Completion.Task);

    private static T AssertCompleted<T>(Task<T> task)
    {
        Assert.True(task.IsCompletedSuccessfully);
        return task.GetAwaiter().GetResult();
    }

    private static void AssertFailed(Task task, KvErrorCode code, KvOutcome outcome)
    {
        Assert.True(task.IsFaulted);
        var error = TrackerHarness.Error(task);
        Assert.Equal((code, outcome), (error.Code, error.Outcome));
    }
}
