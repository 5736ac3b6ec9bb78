using Akka.Actor;
using Akka.Cluster.Hosting;
using Akka.Cluster.Sharding;
using Akka.Hosting;

namespace PaxosStore.Testing.Application;

/// <summary>A singleton and shards, each of which is an <see cref="Owner"/>.</summary>
/// <param name="Shards">The number of shards.</param>
/// <param name="HasLeases">Whether they run under leases.</param>
/// <param name="Writes">Whether they write. The last checks of a black-box run need a store at rest.</param>
/// <param name="IsCareless">
/// Whether they write on after a loss, and each kind of <see cref="PlainWorker"/> runs too.
/// </param>
internal sealed record Workload(int Shards, bool HasLeases, bool Writes, bool IsCareless)
{
    /// <summary>Gets the time between two requests of one owner. All together send at most 100 a second.</summary>
    public TimeSpan Interval => TimeSpan.FromMilliseconds(Math.Max(200, 10 * Shards));

    public void AddTo(AkkaConfigurationBuilder akka)
    {
        if (IsCareless)
        {
            AddPlainWorkers(akka);
        }

        akka.WithSingleton<Owner>(Confirmation.Singleton, Props.Create<Owner>(Confirmation.Singleton, this))
            .WithShardRegion<ShardRegion>(
                "shards",
                id => Props.Create<Owner>(id, this),
                new OneEntityPerShard(),
                new ShardOptions { StateStoreMode = StateStoreMode.DData }
            )
            .WithActors(
                (system, registry) =>
                    system.Scheduler.Advanced.ScheduleRepeatedly(Interval, Interval, () => Wake(registry))
            );
    }

    private static void AddPlainWorkers(AkkaConfigurationBuilder akka) =>
        akka.WithSingleton<PlainWorker>("plain", Props.Create<PlainWorker>("singleton"))
            .WithShardRegion<PlainWork>(
                "plain",
                _ => Props.Create<PlainWorker>("entity"),
                new OneEntityPerShard(),
                new ShardOptions { StateStoreMode = StateStoreMode.DData }
            )
            .WithShardedDaemonProcess<ShardedDaemonProcess>("plain", 1, (_, _, _) =>
                _ => Props.Create<PlainWorker>("daemon")
            );

    private void Wake(IActorRegistry registry)
    {
        var region = registry.Get<ShardRegion>();
        for (var shard = 0; shard < Shards; shard++)
        {
            region.Tell($"{shard}", ActorRefs.NoSender);
        }

        if (IsCareless)
        {
            registry.Get<PlainWork>().Tell("0", ActorRefs.NoSender);
        }
    }

    internal sealed class OneEntityPerShard : IMessageExtractor
    {
        public string? EntityId(object message) => (message as DiaryCall)?.Id ?? message as string;

        public object EntityMessage(object message) => message;

        public string? ShardId(object message) => EntityId(message);

        public string ShardId(string entityId, object? messageHint = null) => entityId;
    }
}
