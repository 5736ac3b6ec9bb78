namespace PaxosStore.AkkaNet.Tests.Downing;

/// <summary>Runs stories with the settings of <c>WithPaxosFailover</c>.</summary>
public sealed class FailoverTests() : Stories(Timing.Failover())
{
    [Theory]
    [InlineData(5)]
    [InlineData(8)]
    public void Silent_nodes_are_downed_as_soon_as_their_sessions_end(int seconds)
    {
        Timing = Timing.Failover(seconds);
        WithCluster(minSize: 2, (world, nodes) =>
        {
            world.ForbidsOverlap = true;
            var victims = nodes[..world.Random.Next(1, nodes.Length)];
            var others = nodes[victims.Length..];
            Action<SimulatedNode>[] faults =
            [
                node => node.IsCrashed = true,
                node => node.PausedUntil = world.Now + world.Seconds(20, 40),
                node =>
                {
                    world.Partition([node], others);
                    node.HasStore = false;
                },
            ];
            Array.ForEach(victims, node => faults[world.Random.Next(faults.Length)](node));

            // One write in 200 takes up to three seconds, and then another survivor decides, if there is one.
            world.Run(seconds + (others.Length > 1 ? 1.5 : 4));

            Assert.All(victims, victim => Assert.Contains(others, node => node.Downed.Contains(victim)));
            world.HealNetwork();
            SetStore(victims, true);
            world.Run(Settle);
            world.AssertCluster(others);
        });
    }

    [Fact]
    public void A_crash_just_after_a_rolling_deploy_is_taken_over_as_soon() => WithCluster(minSize: 3, (world, nodes) =>
        {
            foreach (var index in Enumerable.Range(0, nodes.Length))
            {
                world.Leave(nodes[index], updatesRoster: world.Random.Next(2) == 0);
                world.Run(world.Seconds(0, 3));
                nodes[index] = world.Start(world.Alive[0], world.Random.Next(2) == 0 ? nodes[index].Host : null);
                world.Run(world.Seconds(3, 5));
            }

            AssertFastTakeover(world, world.Shuffle(nodes));
        });

    [Fact]
    public void A_crash_just_after_a_restart_of_all_nodes_is_taken_over_as_soon() =>
        WithCluster(minSize: 2, (world, nodes) =>
        {
            Array.ForEach(nodes, node => node.IsCrashed = true);
            var next = world.StartCluster(3);
            world.Run(world.Seconds(10, 40));
            AssertFastTakeover(world, next);
        });

    [Fact]
    public void A_node_with_leases_stays_up_without_a_peer_and_the_store() => WithCluster(minSize: 2, (world, nodes) =>
        {
            nodes[0].IsCrashed = true;
            world.IsStoreDown = true;
            world.Run(world.Seconds(30, 120));
            world.IsStoreDown = false;
            world.Run(Settle);
            world.AssertCluster(nodes[1..]);
        });

    [Fact]
    public void A_node_with_an_actor_that_does_not_stop_downs_itself_when_it_is_cut_off()
    {
        Timing = Timing with { Work = Timing.Work with { HasOverrun = true } };
        WithCluster(minSize: 2, (world, nodes) =>
        {
            world.Partition(nodes[..1], nodes[1..]);
            nodes[0].HasStore = false;
            world.Run(21);
            world.AssertCluster(nodes[1..]);
        });
    }

    [Theory]
    [InlineData(null, "")]
    [InlineData(1, "")]
    [InlineData(null, "akka.cluster.down-removal-margin = 0s")]
    [InlineData(null, "akka.cluster.down-removal-margin = 7s")]
    public void Work_without_a_lease_stops_before_its_successor_starts(int? ownMargin, string hocon)
    {
        Timing = Timing.Failover(5, hocon).WithUnleasedWork(ownMargin * TimeSpan.FromSeconds(1));
        WithCluster(minSize: 3, (world, nodes) =>
        {
            world.ForbidsOverlap = true;
            Action[] faults = [() => world.Partition(nodes[..1], nodes[1..]), () => nodes[0].HasStore = false];
            world.Random.Shuffle(faults);
            faults[0]();
            world.Run(world.Random.Next(2) == 0 ? world.Seconds(0, 3) : world.Seconds(0, 35));
            faults[1]();
            world.Run(Settle);
            world.AssertCluster(nodes[1..]);
        });
    }

    [Fact]
    public void Work_without_a_lease_does_not_delay_the_takeover_of_the_rest()
    {
        Timing = Timing.WithUnleasedWork();
        WithCluster(minSize: 3, AssertFastTakeover);
    }

    [Fact]
    public void The_larger_side_wins_a_partition_in_which_all_keep_their_sessions() =>
        WithCluster(minSize: 3, (world, nodes) =>
        {
            var minority = world.Random.Next(1, (nodes.Length + 1) / 2);
            world.Partition(nodes[..minority], nodes[minority..]);
            world.Run(25.5);
            Assert.All(nodes, node => Assert.True(node.IsAlive));

            // One write in 200 takes up to three seconds.
            world.Run(3 + 3);
            Assert.DoesNotContain(nodes[..minority], node => node.IsAlive);
            world.Run(Settle);
            world.AssertCluster(nodes[minority..]);
        });

    [Fact]
    public void A_pause_that_the_session_outlasts_downs_nobody() => WithCluster(minSize: 2, (world, nodes) =>
        {
            nodes[0].PausedUntil = world.Now + world.Seconds(0, 5.5);
            world.Run(Settle);
            world.AssertCluster(nodes);
        });

    [Fact]
    public void An_outage_of_the_store_downs_nobody_even_with_a_pause_or_a_restore() =>
        WithCluster(minSize: 2, (world, nodes) =>
        {
            var restore = world.Backup();
            world.IsStoreDown = true;
            world.Run(world.Seconds(0, 60));
            nodes[0].PausedUntil = world.Now + world.Seconds(0, 10);
            world.Run(15);
            world.IsStoreDown = false;
            world.Run(world.Seconds(0, 10));
            restore();
            world.Run(Settle);
            world.AssertCluster(nodes);
        });

    [Fact]
    public void A_crash_that_takes_the_leader_of_the_store_along_downs_no_other_node() =>
        WithCluster(minSize: 3, (world, nodes) =>
        {
            nodes[0].IsCrashed = true;
            world.IsStoreDown = true;
            world.Run(world.Seconds(0, 11));
            world.IsStoreDown = false;
            world.Run(Settle);
            world.AssertCluster(nodes[1..]);
        });

    [Fact]
    public void Joins_down_nobody() => WithCluster(minSize: 1, (world, nodes) =>
        {
            var all = nodes.ToList();
            for (var round = 0; round < 4; round++)
            {
                all.Add(world.Start(all[world.Random.Next(all.Count)]));
                world.Run(world.Seconds(0, 3));
            }

            world.Run(Settle);
            world.AssertCluster(all);
        });

    [Fact]
    public void A_rolling_update_from_nodes_without_sessions_or_leases_runs_no_two_owners() =>
        WithSeeds(world =>
        {
            Timing[] timings =
            [
                Timing.Default with
                {
                    HasSession = false,
                },
                Timing.Default,
                Timing.WithUnleasedWork(),
                Timing,
            ];
            var nodes = new List<SimulatedNode>();
            while (nodes.Count < 5)
            {
                world.Timing = timings[world.Random.Next(timings.Length)];
                nodes.Add(world.Start(nodes.FirstOrDefault()));
            }

            world.Run(Settle);
            world.AssertCluster(nodes);
            world.ForbidsOverlap = true;
            world.Partition([nodes[0]], [.. nodes[1..]]);
            nodes[0].HasStore = world.Random.Next(2) == 0;
            world.Run(Settle);
            nodes[0].HasStore = true;
            world.Run(5);
            world.AssertCluster(nodes[1..]);
        });

    private static void AssertFastTakeover(Simulation world, SimulatedNode[] nodes)
    {
        nodes[0].IsCrashed = true;
        world.Run(8 + 1.5);
        Assert.Contains(nodes[1..], node => node.Downed.Contains(nodes[0]));
        world.Run(Settle);
        world.AssertCluster(nodes[1..]);
    }
}
