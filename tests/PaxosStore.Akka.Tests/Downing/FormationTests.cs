namespace PaxosStore.AkkaNet.Tests.Downing;

/// <summary>Runs stories with the settings of <c>WithPaxosClustering</c>.</summary>
public sealed class FormationTests() : Stories(Timing.Failover(hocon: "akka.paxos-store.downing.form-cluster = on"))
{
    // A few probes, joins and roll calls, and one write that is three seconds late.
    private const double Soon = 9;

    [Fact]
    public void Nodes_that_start_at_the_same_moment_form_one_cluster_at_once() =>
        WithSeeds(world =>
        {
            world.ForbidsTwoClusters = true;
            var nodes = world.StartCluster(5);
            world.Run(Soon);
            AssertOneOrigin(nodes);
            world.Run(Settle);
            world.AssertCluster(nodes);
        });

    [Fact]
    public void After_a_graceful_stop_of_all_nodes_the_next_ones_do_not_wait() =>
        WithCluster(minSize: 1, (world, nodes) =>
        {
            Array.ForEach(nodes, node => world.Leave(node, updatesRoster: true));
            var next = world.StartCluster(3);
            world.Run(Soon);
            AssertOneOrigin(next);
        });

    [Fact]
    public void After_a_crash_of_all_nodes_their_successors_wait_only_for_the_sessions() =>
        WithCluster(minSize: 1, (world, nodes) =>
        {
            world.ForbidsTwoClusters = true;
            Array.ForEach(nodes, node => node.IsCrashed = true);
            var next = Array.ConvertAll(nodes, node => world.Start(contact: null, node.Host));
            world.Run(8 + Soon);
            AssertOneOrigin(next);
        });

    [Fact]
    public void Nodes_at_new_addresses_replace_a_dead_cluster_after_a_wait() =>
        WithCluster(minSize: 1, (world, nodes) =>
        {
            Array.ForEach(nodes, node => node.IsCrashed = true);
            var next = world.StartCluster(3);
            world.Run(19);
            Assert.All(next, node => Assert.Null(node.Origin));
            world.Run(2 + Soon);
            AssertOneOrigin(next);
            Assert.Equal(nodes.Length, world.Roster.LastDowning?.Nodes.Length);
        });

    [Fact]
    public void Another_deployment_at_the_address_of_a_dead_node_is_not_joined() =>
        WithCluster(minSize: 1, (world, nodes) =>
        {
            Array.ForEach(nodes, node => node.IsCrashed = true);
            var foreign = world.Start(contact: null, nodes[0].Host);
            foreign.HasStore = false;
            foreign.Origin = foreign;
            var next = world.Start(contact: null);
            world.Run(21 + Soon);
            Assert.Same(next, next.Origin);
        });

    [Fact]
    public void A_restarted_node_that_reaches_nobody_starts_no_second_cluster() =>
        WithCluster(minSize: 2, (world, nodes) =>
        {
            nodes[0].IsCrashed = true;
            var restarted = world.Start(contact: null, nodes[0].Host);
            world.Partition([restarted], nodes[1..]);
            world.Run(Settle);
            Assert.Null(restarted.Origin);
            world.HealNetwork();
            world.Run(Soon);
            world.AssertCluster([restarted, .. nodes[1..]]);
        });

    [Fact]
    public void A_cluster_without_sessions_is_joined_if_it_answers() => WithCluster(minSize: 1, (world, nodes) =>
        {
            SetStore(nodes, false);
            world.Run(world.Seconds(10, 60));
            var late = world.Start(contact: null);
            world.Run(Settle);
            SetStore(nodes, true);
            world.Run(Settle);
            world.AssertCluster([late, .. nodes]);
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_silent_cluster_has_time_to_renew_its_sessions_when_the_store_recovers(bool wasFull) =>
        WithCluster(minSize: 1, (world, nodes) =>
        {
            // The cluster's sessions end, and it can't get new ones.
            SetStore(nodes, false);
            world.Run(10);
            world.IsStoreFull = wasFull;
            var late = world.Start(contact: null);
            world.Partition([late], nodes);
            world.Run(world.Seconds(0, 10));
            world.IsStoreDown = !wasFull;
            world.Run(world.Seconds(30, 60));
            world.IsStoreFull = world.IsStoreDown = false;
            world.Run(world.Seconds(0, 18));
            SetStore(nodes, true);
            world.Run(Settle);
            world.HealNetwork();
            world.Run(Soon);
            world.AssertCluster([late, .. nodes]);
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void After_the_restore_of_a_former_cluster_a_restarted_node_joins_the_running_one(bool keepsSessions) =>
        WithCluster(minSize: 2, (world, former) =>
        {
            var restore = world.Backup(keepsSessions);
            Array.ForEach(former, node => node.IsCrashed = true);
            var nodes = Array.ConvertAll(former, node => world.Start(contact: null, node.Host));
            world.Run(Settle);

            restore();
            nodes[0].IsCrashed = true;
            nodes[0] = world.Start(contact: null, nodes[0].Host);
            world.Run(Settle);
            world.AssertCluster(nodes);
        });

    [Fact]
    [Trait("Suite", "Long")]
    public void No_mix_of_faults_lets_two_clusters_hold_leases_and_one_remains() =>
        WithSeeds(world =>
        {
            world.ForbidsTwoClusters = true;
            List<Action> restores = [world.Backup(keepsSessions: true)];
            var nodes = world.StartCluster(5);
            for (var step = 0; step < 15; step++)
            {
                var some = world.Shuffle(nodes)[..world.Random.Next(1, nodes.Length + 1)];
                Action[] faults =
                [
                    () => Array.ForEach(some, node => node.IsCrashed = true),
                    () => some[0].PausedUntil = world.Now + world.Seconds(0, 40),
                    () => world.Partition(some, [.. nodes.Except(some)]),
                    world.HealNetwork,
                    () => SetStore(some, false),
                    () => SetStore(nodes, true),
                    () => world.IsStoreDown = !world.IsStoreDown,
                    () => restores.Add(world.Backup(keepsSessions: true)),
                    restores[world.Random.Next(restores.Count)],
                ];
                faults[world.Random.Next(faults.Length)]();
                Supervise(world.Seconds(0, 30));
            }

            world.HealNetwork();
            world.IsStoreDown = false;
            SetStore(nodes, true);
            Array.ForEach(nodes, node => node.PausedUntil = world.Now);
            Supervise(TimeSpan.FromMinutes(1));
            AssertOneOrigin(nodes);
            Supervise(TimeSpan.FromSeconds(Settle));
            world.AssertCluster(nodes);

            void Supervise(TimeSpan duration)
            {
                for (var end = world.Now + duration; world.Now < end; world.Run(1))
                {
                    nodes = Array.ConvertAll(nodes, node =>
                        node.IsAlive ? node : world.Start(contact: null, node.Host)
                    );
                }
            }
        });

    private static void AssertOneOrigin(SimulatedNode[] nodes) =>
        Assert.NotNull(Assert.Single(nodes.Select(node => node.Origin).Distinct()));
}
