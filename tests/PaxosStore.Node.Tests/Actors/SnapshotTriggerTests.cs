using PaxosStore.Consensus;
using PaxosStore.Node.Actors;

namespace PaxosStore.Node.Tests.Actors;

/// <summary>A snapshot is due when the log reaches half the size of the state, or 16 MiB if that is larger.</summary>
public sealed class SnapshotTriggerTests
{
    private const long MiB = 1 << 20;

    [Fact]
    public void A_small_state_triggers_after_16_MiB_of_log()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: 0);
        trigger.OnApplied(16 * MiB - 1);
        Assert.False(trigger.IsDue(0));
        trigger.OnApplied(1);
        Assert.True(trigger.IsDue(0));
    }

    [Fact]
    public void A_snapshot_transfer_delays_the_next_snapshot_up_to_a_limit()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1, bytes: 100 * MiB);
        trigger.OnPieceRequested(new SnapshotRequest(Slot.Zero, new Slot(7), 1));
        trigger.OnApplied(99 * MiB);
        Assert.False(trigger.IsDue(0));
        trigger.OnApplied(MiB);
        Assert.True(trigger.IsDue(0));

        trigger.OnSnapshotStarted();
        trigger.OnSnapshotFinished(100 * MiB);
        trigger.OnApplied(50 * MiB);
        Assert.True(trigger.IsDue(0));
    }

    [Fact]
    public void A_large_state_triggers_when_the_log_reaches_half_its_size()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: 0);
        trigger.OnApplied(49 * MiB);
        Assert.False(trigger.IsDue(100 * MiB));
        trigger.OnApplied(1 * MiB);
        Assert.True(trigger.IsDue(100 * MiB));
    }

    [Fact]
    public void A_small_write_after_a_compaction_causes_no_snapshot()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: 0);
        trigger.OnApplied(45 * MiB);
        Assert.False(trigger.IsDue(100 * MiB));
        trigger.OnApplied(100);
        Assert.False(trigger.IsDue(60 * MiB));

        trigger.OnSnapshotStarted();
        trigger.OnSnapshotFinished(60 * MiB);
        trigger.OnApplied(30 * MiB);
        Assert.True(trigger.IsDue(60 * MiB));
    }

    [Fact]
    public void The_slot_limit_lowers_the_threshold_to_an_eighth_of_the_state()
    {
        var trigger = new SnapshotTrigger(maxSlots: 10, bytes: 0);
        for (var i = 0; i < 9; i++)
        {
            trigger.OnApplied(2 * MiB);
        }

        Assert.False(trigger.IsDue(80 * MiB));
        trigger.OnApplied(2 * MiB);
        Assert.True(trigger.IsDue(80 * MiB));
        Assert.False(trigger.IsDue(800 * MiB));
    }

    [Fact]
    public void The_last_snapshot_size_applies_if_the_state_has_shrunk()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: 100 * MiB);
        trigger.OnApplied(20 * MiB);
        Assert.False(trigger.IsDue(1 * MiB));
    }

    [Fact]
    public void Writes_during_a_snapshot_count_toward_the_next_snapshot()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: 0);
        trigger.OnApplied(17 * MiB);
        trigger.OnSnapshotStarted();
        trigger.OnApplied(17 * MiB);
        Assert.False(trigger.IsDue(0));
        trigger.OnSnapshotFinished(size: 0);
        Assert.True(trigger.IsDue(0));
    }

    /// <summary>
    /// All voters apply the same log. If they wrote their snapshots at the same moment, they would slow down every
    /// quorum.
    /// </summary>
    [Fact]
    public void Voters_stagger_their_snapshots_and_non_voters_have_no_offset()
    {
        var members = new Configuration([new(7), new(3), new(5)], [new(1)]);
        Assert.Equal(
            [16, 11, 6, 16],
            new ulong[] { 3, 5, 7, 1 }.Select(id => FirstDue(SnapshotTrigger.GetHeadStart(members, new MemberId(id))))
        );

        static int FirstDue(double headStart)
        {
            var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: 0, headStart: headStart);
            var mebibytes = 0;
            for (; !trigger.IsDue(0); mebibytes++)
            {
                trigger.OnApplied(1 * MiB);
            }

            return mebibytes;
        }
    }

    [Fact]
    public void A_transfer_delays_the_next_snapshot_by_the_size_of_its_large_values()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: MiB);
        trigger.OnPieceRequested(new SnapshotRequest(default, default, Index: 1));

        trigger.OnApplied(400 * MiB);
        Assert.False(trigger.IsDue(MiB, largeBytes: 400 * MiB));
        trigger.OnApplied(MiB);
        Assert.True(trigger.IsDue(MiB, largeBytes: 400 * MiB));
    }

    [Fact]
    public void Small_entries_that_cost_much_work_make_a_snapshot_due()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: 0);
        for (var i = 0; i < 256; i++)
        {
            Assert.False(trigger.IsDue(0));
            trigger.OnApplied(valueBytes: 100, work: MiB / 16);
        }

        Assert.True(trigger.IsDue(0));
    }
}
