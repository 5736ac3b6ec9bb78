using PaxosStore.Consensus;
using PaxosStore.Node.Actors;

namespace PaxosStore.Node.Tests.Actors;

/// <summary>A snapshot is due when the log reaches half the size of the state, or 16 MiB if that is larger.</summary>
public sealed class SnapshotTriggerTests
{
    private const long MiB = 1 << 20;

    [Fact]
    public void A_small_state_waits_for_sixteen_mebibytes()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: 0);
        trigger.Applied(16 * MiB - 1);
        Assert.False(trigger.Due(0));
        trigger.Applied(1);
        Assert.True(trigger.Due(0));
    }

    [Fact]
    public void A_snapshot_that_a_peer_fetches_puts_off_the_next_one_but_not_for_ever()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1, bytes: 100 * MiB);
        trigger.Serving(new SnapshotRequest(Slot.Zero, new Slot(7), 1));
        trigger.Applied(99 * MiB);
        Assert.False(trigger.Due(0));
        trigger.Applied(MiB);
        Assert.True(trigger.Due(0));

        trigger.Begun();
        trigger.Taken(100 * MiB);
        trigger.Applied(50 * MiB);
        Assert.True(trigger.Due(0));
    }

    [Fact]
    public void A_large_one_waits_for_half_its_weight()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: 0);
        trigger.Applied(49 * MiB);
        Assert.False(trigger.Due(100 * MiB));
        trigger.Applied(1 * MiB);
        Assert.True(trigger.Due(100 * MiB));
    }

    [Fact]
    public void Many_slots_need_only_an_eighth()
    {
        var trigger = new SnapshotTrigger(maxSlots: 10, bytes: 0);
        for (var i = 0; i < 9; i++)
        {
            trigger.Applied(2 * MiB);
        }

        Assert.False(trigger.Due(80 * MiB));
        trigger.Applied(2 * MiB);
        Assert.True(trigger.Due(80 * MiB));
        Assert.False(trigger.Due(800 * MiB));
    }

    [Fact]
    public void The_last_snapshots_size_counts_when_the_state_has_shrunk_since()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: 100 * MiB);
        trigger.Applied(20 * MiB);
        Assert.False(trigger.Due(1 * MiB));
    }

    [Fact]
    public void One_at_a_time_and_what_comes_meanwhile_counts_for_the_next()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: 0);
        trigger.Applied(17 * MiB);
        trigger.Begun();
        trigger.Applied(17 * MiB);
        Assert.False(trigger.Due(0));
        trigger.Taken(size: 0);
        Assert.True(trigger.Due(0));
    }

    /// <summary>
    /// All voters apply the same log. If they wrote their snapshots at the same moment, they would slow down every
    /// quorum.
    /// </summary>
    [Fact]
    public void Voters_write_in_turn_and_one_without_a_vote_like_the_first()
    {
        var members = new Configuration([new(7), new(3), new(5)], [new(1)]);
        Assert.Equal(
            [16, 11, 6, 16],
            new ulong[] { 3, 5, 7, 1 }.Select(id => FirstDue(SnapshotTrigger.HeadStart(members, new NodeId(id))))
        );

        static int FirstDue(double headStart)
        {
            var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: 0, headStart: headStart);
            var mebibytes = 0;
            for (; !trigger.Due(0); mebibytes++)
            {
                trigger.Applied(1 * MiB);
            }

            return mebibytes;
        }
    }

    [Fact]
    public void Small_entries_that_write_much_data_make_a_snapshot_due()
    {
        var trigger = new SnapshotTrigger(maxSlots: 1_000_000, bytes: 0);
        for (var i = 0; i < 256; i++)
        {
            Assert.False(trigger.Due(0));
            trigger.Applied(valueBytes: 100, writtenBytes: MiB);
        }

        Assert.True(trigger.Due(0));
    }
}
