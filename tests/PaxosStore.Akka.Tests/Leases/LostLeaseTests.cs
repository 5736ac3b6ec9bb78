using Akka.Cluster.Sharding;
using Akka.Persistence;
using PaxosStore.AkkaNet.Tests.Support;
using AkkaCluster = Akka.Cluster.Cluster;

namespace PaxosStore.AkkaNet.Tests.Leases;

/// <summary>Tests that the actors of a lost lease stop, although they never look at their claim.</summary>
[Trait("Suite", "Long")]
public sealed class LostLeaseTests : WorkTestKit
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_busy_actor_handles_no_further_message_and_its_child_stops_at_once(bool isEntity)
    {
        var node = await StartNodeAsync();
        var region = isEntity ? await StartRegionAsync(node, "orders", ReporterProps()) : null;
        region?.Tell("1");
        _ = region ?? StartSingleton(node, ReporterProps());
        var busy = await ExpectStartAsync();
        using var handler = new SemaphoreSlim(0);
        var (childProps, handledLater) = (ReporterProps(), 0);
        Run(busy.Actor, context =>
        {
            context.ActorOf(childProps);
            handler.Wait(MaxWait);
        });
        Run(busy.Actor, _ => handledLater++);
        var child = await ExpectStartAsync();

        await DeleteLeasesAsync(isEntity ? "shard" : "singleton");

        await child.Actor.WatchAsync().WaitAsync(MaxWait);
        await EventuallyAsync(() => WorkOf(node).HasOverrun);
        handler.Release();
        await busy.Actor.WatchAsync().WaitAsync(MaxWait);
        await EventuallyAsync(() => !WorkOf(node).HasOverrun);
        Assert.Equal(0, handledLater);

        region?.Tell("1");
        var next = await ExpectStartAsync();
        Assert.True(next.Claim.FencingToken > busy.Claim.FencingToken);
        next.Actor.Tell("alive");
        await ExpectReportAsync("alive");
    }

    [Fact]
    public async Task An_idle_singleton_gets_its_termination_message_while_time_remains()
    {
        var node = await StartNodeAsync($"{PaxosLease.ConfigPath}.heartbeat-timeout = 8s");
        Link.Before = (method, _) =>
            method == nameof(Link.RenewLeaseAsync)
                ? throw new PaxosStoreException(StoreError.PermissionDenied, Outcome.DidNotHappen, "denied")
                : Task.CompletedTask;

        // Each session ends at its first renewal, so a slow machine gets several tries.
        StartSingleton(node, ReporterProps());

        await ExpectReportAsync(Finish);
        Link.Heal();
        await ExpectStartAsync();
    }

    [Fact]
    public async Task A_singleton_stops_in_a_hand_over()
    {
        var old = await StartNodeAsync();
        StartSingleton(old, ReporterProps());
        var first = await ExpectStartAsync();
        StartSingleton(await StartNodeAsync(seed: old), ReporterProps());
        AkkaCluster.Get(old).Leave(AkkaCluster.Get(old).SelfAddress);
        await ExpectReportAsync(Finish);
        Assert.True(first.Claim.IsHeld);

        await DeleteLeasesAsync("singleton");

        await first.Actor.WatchAsync().WaitAsync(MaxWait);
        await ExpectStartAsync();
    }

    [Fact]
    public async Task An_entity_stops_in_a_hand_off_and_the_hand_off_ends()
    {
        var old = await StartNodeAsync();
        var region = await StartRegionAsync(old, "orders", ReporterProps());
        region.Tell("1");
        var first = await ExpectStartAsync();
        var next = await StartRegionAsync(await StartNodeAsync(seed: old), "orders", ReporterProps());
        region.Tell(GracefulShutdown.Instance);
        await ExpectReportAsync(Finish);

        await DeleteLeasesAsync("shard");

        await first.Actor.WatchAsync().WaitAsync(MaxWait);
        next.Tell("1");
        await ExpectStartAsync();
    }

    [Fact]
    public async Task A_singleton_a_remembered_entity_and_a_daemon_return_with_the_store()
    {
        var node = await StartNodeAsync(
            $$"""
            {{PaxosLease.ConfigPath}}.heartbeat-timeout = 5s
            akka.cluster.sharding { remember-entities-store = eventsourced, shard-failure-backoff = 1s }
            akka.cluster.sharded-daemon-process { sharding.use-lease = {{PaxosLease.ConfigPath}}, keep-alive-interval = 1s }
            """
        );
        var remembering = ClusterSharding.Get(node).Settings.WithRememberEntities(true);
        var props = ReporterProps();
        StartSingleton(node, props);
        (await StartRegionAsync(node, "orders", props, remembering)).Tell("1");
        ShardedDaemonProcess.Get(node).Init("pump", 1, _ => props);
        var before = await ExpectThreeAsync();

        Link.Cut();
        await Task.WhenAll(before.Select(actor => actor.WatchAsync())).WaitAsync(MaxWait);
        Link.Heal();

        Assert.Empty((await ExpectThreeAsync()).Intersect(before));

        async Task<IActorRef[]> ExpectThreeAsync()
        {
            Dictionary<string, IActorRef> byName = [];
            while (byName.Count < 3)
            {
                var (actor, _) = await ExpectStartAsync();
                byName[actor.Path.Name] = actor;
            }

            return [.. byName.Values];
        }
    }

    [Fact]
    public async Task A_persistent_holder_handles_no_command_after_its_claim_has_ended()
    {
        var node = await StartNodeAsync("akka.persistence.journal.plugin = akka.persistence.journal.paxos-store");
        StartSingleton(node, Props.Create<Counter>(TestActor));
        var first = await ExpectStartAsync();
        first.Actor.Tell("count");
        await ExpectReportAsync(1);

        // As after a pause: the claim has ended, and nobody has told the actor.
        await first.Claim.Attempt.WithdrawAsync();
        first.Actor.Tell("count");

        await first.Actor.WatchAsync().WaitAsync(MaxWait);
        await ExpectNoMsgAsync(TimeSpan.Zero);
        Assert.False((await Store.CommitAsync(Transaction.If(first.Claim.Guard))).Succeeded);
    }

    private static void Run(IActorRef reporter, Action<IActorContext> action) => reporter.Tell(action);

    private Task<DeleteResult> DeleteLeasesAsync(string kind) =>
        Store.DeleteAsync(Operation.Delete(KeyRange.Prefix($"akka/leases/My-Shop-{kind}-")));

    private sealed class Counter : PersistentLeaseHolderActor
    {
        private int _count;

        public Counter(IActorRef test)
        {
            Recover<RecoveryCompleted>(_ => test.Tell(new Started(Self, Claim)));
            Command<string>(command => Persist(command, _ => test.Tell(++_count)));
        }

        public override string PersistenceId => "counter";
    }
}
