using System.Collections.Concurrent;
using Akka;
using Akka.Actor;
using Akka.Cluster;
using Akka.Cluster.Hosting;
using Akka.Hosting;
using Akka.Remote.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using PaxosStore.AkkaNet;
using PaxosStore.AkkaNet.Messages;
using PaxosStore.Client;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.MultiNode.Tests.Kit;

/// <summary>
/// Tests the faults on an application that has the addresses of production, and Akka's defaults for its shutdown.
/// </summary>
public sealed class ConductorTests(ITestOutputHelper output) : ApplicationSpec(output.WriteLine)
{
    private static readonly TimeSpan Silence = TimeSpan.FromSeconds(1);

    private readonly ConcurrentQueue<string> _seen = new();

    protected override IReadOnlyList<RoleName> Roles => [First, Second];

    [Fact]
    [Trait("Suite", "Long")]
    public Task A_crashed_node_runs_no_shutdown_and_tells_neither_the_cluster_nor_the_store() =>
        RunWithLockAsync(async () =>
        {
            await TestConductor.CrashAsync(Second);
            await AwaitMembersAsync(First);

            Assert.Empty(_seen);
            Assert.Equal(MemberStatus.Up, Assert.Single(Cluster.Get(Node.System).State.Unreachable).Status);
            Assert.NotEmpty(await Store.ListAsync(KeyRange.Prefix("job")).ToListAsync());
            await Assert.ThrowsAsync<InvalidOperationException>(() => TestConductor.CrashAsync(Second));

            await TestConductor.StartAsync(Second);
            await AwaitMembersAsync(First, Second);
        });

    [Fact]
    [Trait("Suite", "Long")]
    public Task A_node_that_is_shut_down_does_all_that_a_crashed_one_omits() =>
        RunWithLockAsync(async () =>
        {
            await TestConductor.ShutdownAsync(Second);
            await AwaitConditionAsync("second has left", () => Cluster.Get(Node.System).State.Members.Count == 1);
            await AwaitConditionAsync("all steps have run", () => _seen.Count == 3);

            Assert.Equal(["goodbye", "service stops", "shutdown task"], _seen.Order());
            Assert.Empty(await Store.ListAsync(KeyRange.Prefix("job")).ToListAsync());
        });

    [Fact]
    [Trait("Suite", "Long")]
    public Task A_partition_outlasts_a_restart_and_ends_when_it_is_healed() =>
        RunOnFirstAsync(async () =>
        {
            await TestConductor.PartitionAsync([First], [Second]);
            await TestConductor.RestartAsync(Second);
            await ExpectAlwaysAsync("no message arrives", 2 * Silence, () => !Ping());

            await TestConductor.HealAsync();
            await AwaitConditionAsync("a message arrives", Ping);

            bool Ping()
            {
                NodeOf(Second).System.ActorSelection($"{AddressOf(First)}/user/inbox").Tell("ping");
                return _seen.Contains("ping");
            }
        });

    [Fact]
    public Task A_node_reaches_the_store_unless_it_is_cut_off_or_the_store_is_stopped() =>
        RunOnFirstAsync(async () =>
        {
            await PutAsync(Second, "before", MaxWait);
            await TestConductor.CutOffFromStoreAsync(Second);
            await Assert.ThrowsAsync<PaxosStoreException>(() => PutAsync(Second, "cut off", Silence));
            await PutAsync(First, "other node", MaxWait);
            Assert.Null(await Store.GetAsync("cut off"));

            await TestConductor.ReconnectToStoreAsync(Second);
            await PutAsync(Second, "reconnected", MaxWait);

            await TestConductor.StopStoreAsync();
            await Assert.ThrowsAsync<PaxosStoreException>(() => PutAsync(First, "stopped", Silence));
            await TestConductor.StartStoreAsync();
            await PutAsync(First, "started", MaxWait);
            Assert.NotNull(await Store.GetAsync("before"));
        });

    protected override void Configure(HostApplicationBuilder builder, ApplicationNode node)
    {
        builder.Services.AddAkka("bank", akka =>
            akka.WithRemoting("bank.invalid", 4053)
                .WithClustering(new ClusterOptions { SeedNodes = ["akka.tcp://bank@bank.invalid:4053"] })
                .WithPaxosStore("http://store.invalid:2379")
                .WithActors((system, _) => system.ActorOf(Props.Create(() => new Inbox(_seen)), "inbox"))
        );
        builder.Services.AddHostedService(_ => new Service(_seen));
    }

    private Task<PutReply> PutAsync(RoleName node, string key, TimeSpan timeout) =>
        PaxosStoreExtension.Get(NodeOf(node).System).Facade.AskAsync(new Put(key, ""), timeout);

    private Task RunOnFirstAsync(Func<Task> script) => RunAsync(() => RunOnAsync(script, First));

    /// <summary>Gives the second node a lock, a shutdown task, and an actor that says goodbye to the first.</summary>
    private Task RunWithLockAsync(Func<Task> script) =>
        RunOnFirstAsync(async () =>
        {
            await AwaitMembersAsync(First, Second);
            var system = NodeOf(Second).System;
            var client = NodeOf(Second).Services.GetRequiredService<IPaxosStoreClient>();
            var held = await client.LockAsync("job", new LeaseOptions { TimeToLive = 2 * MaxWait });
            var inbox = await system.ActorSelection($"{AddressOf(First)}/user/inbox").ResolveOne(MaxWait);
            var leaver = system.ActorOf(Props.Create(() => new Leaver(inbox, held)));
            await leaver.Ask<ActorIdentity>(new Identify(null), MaxWait);
            CoordinatedShutdown
                .Get(system)
                .AddTask(CoordinatedShutdown.PhaseBeforeServiceUnbind, "record", async () =>
                {
                    _seen.Enqueue("shutdown task");
                    await leaver.GracefulStop(MaxWait);
                    await Poll.UntilAsync("the lock is free", async () =>
                        !await Store.ListAsync(KeyRange.Prefix("job")).AnyAsync()
                    );
                    return Done.Instance;
                });
            await script();
        });

    private sealed class Inbox : ReceiveActor
    {
        public Inbox(ConcurrentQueue<string> seen) => Receive<string>(seen.Enqueue);
    }

    private sealed class Leaver(IActorRef inbox, StoreLock held) : ReceiveActor
    {
        protected override void PostStop()
        {
            inbox.Tell("goodbye");
            _ = held.DisposeAsync().AsTask();
        }
    }

    private sealed class Service(ConcurrentQueue<string> seen) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken)
        {
            seen.Enqueue("service stops");
            return Task.CompletedTask;
        }
    }
}
