using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Rules.Requests;

namespace PaxosStore.Node.Tests.Rules.Requests;

/// <summary>The tracker resends the writes for which a batch had no budget.</summary>
public sealed class DeferredWriteTests
{
    private readonly TrackerHarness _harness = new TrackerHarness().OpenSession();

    public DeferredWriteTests()
    {
        // Each new version of this key spends a whole share, and is too large to be cached as a result.
        _harness.Write("large", new string('v', 5 << 20));
        _harness.Choose(_harness.ExpectProposal());
    }

    [Fact]
    public void Deferred_writes_are_applied_once_and_in_order_despite_duplicates()
    {
        var revision = _harness.View.Revision;
        PendingWrite[] writes = [Touch(), Touch(), Touch(), Touch()];
        var first = _harness.ExpectProposal();

        _harness.Choose(first, first);
        Assert.Equal([true, false, false, false], writes.Select(write => write.Completion.Task.IsCompleted));
        for (var left = 3; left > 0; left--)
        {
            var again = _harness.ExpectProposal();
            Assert.Equal(left, again.Commands.Length);
            _harness.Choose(again, first);
        }

        Assert.Equal([1, 2, 3, 4], writes.Select(write => GetResult(write).Revision - revision));
        Assert.Equal(revision + 4, _harness.View.Revision);
        Assert.Empty(_harness.TakeSent());
    }

    [Fact]
    public void A_deferred_write_is_not_overtaken_by_a_newer_one()
    {
        PendingWrite[] older = [Touch(), Touch()];
        var first = _harness.ExpectProposal();
        var newer = new PendingWrite(older[0].Command!);
        _harness.Tracker.Write(newer, _harness.Now);

        _harness.Choose(first);
        _harness.Choose(_harness.ExpectProposal());

        Assert.Equal((true, false), (older[1].Completion.Task.IsCompleted, newer.Completion.Task.IsCompleted));
    }

    [Fact]
    public void The_deferred_writes_of_busy_users_do_not_overtake_another_user()
    {
        foreach (var user in "aabbccdd")
        {
            Touch(user: $"{user}");
        }

        var first = _harness.ExpectProposal();
        var light = new PendingWrite(Commands.Put("light", "1"));
        _harness.Tracker.Write(light, _harness.Now);

        _harness.Choose(first);
        _harness.Choose(_harness.ExpectProposal());

        Assert.IsType<WriteResult>(GetResult(light));
    }

    [Fact]
    public void A_write_that_was_deferred_in_a_slot_of_an_installed_snapshot_is_resent()
    {
        PendingWrite[] writes = [Touch(), Touch()];

        _harness.Install(_harness.ExpectProposal());
        _harness.Choose(_harness.ExpectProposal());

        Assert.All(writes, write => Assert.IsType<WriteResult>(GetResult(write)));
    }

    [Fact]
    public void A_write_whose_result_a_snapshot_lacks_has_an_unknown_outcome_and_is_not_resent()
    {
        var write = Touch(returnsPrevious: true);

        _harness.Install(_harness.ExpectProposal());

        Assert.Equal(KvOutcome.Unknown, TrackerHarness.Error(write.Completion.Task).Outcome);
        Assert.Empty(_harness.TakeSent());
    }

    private static KvResult GetResult(PendingWrite write)
    {
        Assert.True(write.Completion.Task.IsCompletedSuccessfully);
        return write.Completion.Task.Result;
    }

    private PendingWrite Touch(bool returnsPrevious = false, string? user = null)
    {
        var put = new PutOp(Commands.Bytes("large"), default) { IgnoreValue = true, PreviousKv = returnsPrevious };
        var write = new PendingWrite(new WriteCommand(put) { Caller = user is null ? null : new Caller(user, 1) });
        _harness.Tracker.Write(write, _harness.Now);
        return write;
    }
}
