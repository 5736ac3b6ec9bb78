using PaxosStore.AkkaNet.Downing;

namespace PaxosStore.AkkaNet.Tests.Downing;

/// <summary>Without evidence, the failover downs no more nodes than Akka's own resolver would.</summary>
public sealed class PatienceTests() : Stories(Timing.Failover())
{
    // After the earliest detection, Akka's resolver decides at this time at the latest, unless a connection has
    // returned.
    private static readonly TimeSpan AkkaPatience = TimeSpan.FromSeconds(3.5 + 20 + 2);

    public static TheoryData<int, bool> Clusters { get; } =
        new()
        {
            { 3, false },
            { 3, true },
            { 5, true },
            { 12, false },
            { 12, true },
        };

    [Theory]
    [Trait("Suite", "Long")]
    [MemberData(nameof(Clusters))]
    public void A_loss_between_all_nodes_downs_nobody_where_Akka_downs_nobody(int size, bool isEmbedded) =>
        WithCluster(size, size, (world, nodes) =>
        {
            var (start, loss) = (world.Now, world.Seconds(2, 15));
            var (first, _) = world.LosePackets(nodes, nodes, loss);
            world.LoseStorePackets(isEmbedded ? nodes : [], loss);
            world.IsStoreDown = isEmbedded;
            world.Run(loss);
            world.IsStoreDown = false;
            world.Run(Settle);
            world.AssertCluster(first - start < AkkaPatience ? nodes : world.Alive);
        });

    [Theory]
    [Trait("Suite", "Long")]
    [MemberData(nameof(Clusters))]
    public void A_loss_for_one_node_costs_that_node_at_most(int size, bool isEmbedded) =>
        WithCluster(size, size, (world, nodes) =>
        {
            var (start, loss) = (world.Now, world.Seconds(2, 15));
            var (first, _) = world.LosePackets(nodes[..1], nodes[1..], loss);
            world.LoseStorePackets(isEmbedded ? nodes[..1] : [], loss);
            var mayExpire =
                nodes[0].StoreSilentUntil - start > (Timing.TimeToLive * 0.75) - (2 * DowningSettings.Interval);
            world.Run(Settle);
            var mayBeDowned = mayExpire || first - start >= AkkaPatience;
            world.AssertCluster(mayBeDowned && !nodes[0].IsAlive ? nodes[1..] : nodes);
        });

    [Fact]
    public void Sessions_that_expire_just_after_an_outage_are_no_evidence() => WithCluster(minSize: 3, (world, nodes) =>
        {
            // The first node has the store again at once, and the others are silent for longer than their sessions.
            world.LosePackets(nodes, nodes, TimeSpan.FromSeconds(12));
            world.IsStoreDown = true;
            SetStore(nodes[1..], false);
            world.Run(world.Seconds(4.5, 8));
            world.IsStoreDown = false;
            world.Run(world.Seconds(9, 18));
            SetStore(nodes, true);
            world.Run(Settle);
            world.AssertCluster(nodes);
        });

    [Fact]
    public void A_session_that_ended_long_before_a_short_silence_is_no_evidence() =>
        WithCluster(minSize: 2, (world, nodes) =>
        {
            nodes[0].HasStore = false;
            world.Run(world.Seconds(15, 60));
            world.LosePackets(nodes[..1], nodes[1..], world.Seconds(5, 10));
            world.Run(Settle);
            world.AssertCluster(nodes);
        });

    [Fact]
    public void The_wait_for_a_living_node_starts_again_when_the_store_returns() =>
        WithCluster(minSize: 2, (world, nodes) =>
        {
            world.Partition(nodes[..1], nodes[1..]);
            world.IsStoreDown = true;
            world.Run(world.Seconds(20, 60));
            world.IsStoreDown = false;
            world.Run(20);
            world.HealNetwork();
            world.Run(Settle);
            world.AssertCluster(nodes);
        });

    [Fact]
    public void A_flapping_node_does_not_keep_a_partition_alive() => WithCluster(minSize: 4, (world, nodes) =>
        {
            world.Partition(nodes[..1], nodes[1..]);
            for (var round = 0; round < 6; round++)
            {
                nodes[1].PausedUntil = world.Now + TimeSpan.FromSeconds(5.4);
                world.Run(11);
            }

            Assert.False(nodes[0].IsAlive);
        });

    [Fact]
    public void A_smaller_side_wins_if_only_it_can_keep_the_store_running() => WithCluster(minSize: 5, (world, nodes) =>
        {
            Array.ForEach(nodes[..3], node => node.IsVoter = true);
            world.Partition(nodes[..2], nodes[2..]);
            world.Run(Settle);
            world.AssertCluster(nodes[..2]);
        });

    [Fact]
    public void Of_the_two_ends_of_a_broken_link_the_voter_survives() => WithCluster(minSize: 4, (world, nodes) =>
        {
            Array.ForEach(nodes[..3], node => node.IsVoter = true);
            world.Cut([nodes[0]], [nodes[3]]);
            world.Run(Settle);
            world.AssertCluster(nodes.Except([nodes[3]]));
        });

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(12, 9)]
    [InlineData(12, 3)]
    public void One_faulty_node_costs_one_node_where_nodes_check_only_some_heartbeats(int size, int monitors)
    {
        Timing = Timing with { Monitors = monitors };
        WithCluster(size, size, (world, nodes) =>
        {
            Array.ForEach(world.Shuffle(nodes)[..3], node => node.IsVoter = true);
            var watched = nodes[1..].OrderBy(node => (uint)(node.Host - nodes[0].Host)).Take(monitors).ToArray();
            world.Partition(nodes[..1], world.Shuffle(watched)[..world.Random.Next(2, monitors + 1)]);
            world.Run(Settle);
            world.AssertCluster(nodes[1..]);
        });
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void The_larger_side_survives_whole_where_nodes_check_only_some_heartbeats()
    {
        Timing = Timing with { Monitors = 3 };
        WithCluster(minSize: 12, maxSize: 12, (world, nodes) =>
        {
            var minority = world.Random.Next(1, 6);
            world.Partition(nodes[..minority], nodes[minority..]);
            world.Run(Settle);
            world.AssertCluster(nodes[minority..]);
        });
    }

    [Theory]
    [InlineData(5)]
    [InlineData(8)]
    [InlineData(3600)]
    public void With_the_default_margin_the_survivors_need_not_wait_for_a_node_that_is_cut_off(int seconds)
    {
        var failover = Timing.Failover(seconds).Settings;
        var alone = Timing.Default.Settings;

        Assert.Equal(TimeSpan.Zero, DowningSettings.DownAfter(failover.CutOffAfter, failover.Margin));
        Assert.Equal(alone.StableAfter, DowningSettings.DownAfter(alone.CutOffAfter, alone.Margin));
        Assert.Equal(DowningSettings.DefaultStableAfter, alone.StableAfter);
    }
}
