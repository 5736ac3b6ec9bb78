using Akka.Actor;
using Akka.Cluster;
using Akka.Cluster.Hosting;
using Akka.Cluster.Sharding;
using Akka.Hosting;
using Akka.Persistence;
using Akka.Persistence.Query;
using Akka.Streams;
using Akka.Streams.Dsl;
using PaxosStore.AkkaNet;
using PaxosStore.AkkaNet.Persistence;

namespace PaxosStore.Testing.Application;

/// <summary>A persistent entity that stores each text as an event. It has a shard of its own.</summary>
internal sealed class Diary : ReceivePersistentActor
{
    // A message that a handover drops costs the caller this time.
    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(1);

    private long _count;

    public Diary(string id)
    {
        var host = Cluster.Get(Context.System).SelfAddress.Host!;
        PersistenceId = id;
        Recover<string>(_ => _count++);
        Command<DiaryCall>(call => Persist(call.Text, _ => Sender.Tell(new DiaryAnswer(++_count, host))));
    }

    public override string PersistenceId { get; }

    public static void AddTo(AkkaConfigurationBuilder akka) =>
        akka.WithPaxosPersistence()
            .WithShardRegion<Diary>(
                "diaries",
                id => Props.Create<Diary>(id),
                new Workload.OneEntityPerShard(),
                new ShardOptions { StateStoreMode = StateStoreMode.DData }
            );

    /// <summary>Returns null if the entity has not answered.</summary>
    public static async Task<DiaryAnswer?> AppendAsync(ActorSystem system, DiaryCall call)
    {
        try
        {
            return await ActorRegistry.For(system).Get<Diary>().Ask<DiaryAnswer>(call, AskTimeout);
        }
        catch (AskTimeoutException)
        {
            return null;
        }
    }

    /// <summary>Reads the events from the journal, and not from the entity.</summary>
    public static async Task<string[]> ReadAsync(ActorSystem system, string id) =>
        [
            .. await PersistenceQuery
                .Get(system)
                .ReadJournalFor<PaxosReadJournal>(PaxosReadJournal.Identifier)
                .CurrentEventsByPersistenceId(id, 0, long.MaxValue)
                .Select(stored => (string)stored.Event)
                .RunWith(Sink.Seq<string>(), system.Materializer()),
        ];
}
