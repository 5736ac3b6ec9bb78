using Akka.Actor;
using Akka.Persistence;
using Akka.Persistence.Query;
using Akka.Streams;
using Akka.Streams.Dsl;
using PaxosStore.Client;
using static PaxosStore.Tools.Benchmarks.SurveyRun;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>The survey's cases for the .NET client and the persistence plug-in. Their own time counts too.</summary>
internal static class DotNetCases
{
    private const int Actors = 100;

    private static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(2);

    public static async Task ClientAsync(SurveyRun servers)
    {
        using var client = new PaxosStoreClient(servers.Url);
        using var etcd = new Testing.EtcdClient(servers.Url);
        var run = servers.Counting(ReadOwnCpu);
        foreach (var at in run.At(1_000, 100_000))
        {
            var prefix = $"k{at.Size}/";
            await EtcdKeyCases.FillAsync(etcd, prefix, at.Size);
            await at.SettleAsync();
            await at.LinearAsync("list a prefix", async () =>
                Check(await client.ListAsync(KeyRange.Prefix(prefix)).CountAsync() == at.Size, "keys are missing")
            );
            await using var states = client.ObserveAsync(KeyRange.Prefix(prefix)).GetAsyncEnumerator();
            await at.OnceAsync("observe it: the first state", async () => await states.MoveNextAsync());
            await at.FlatAsync("observe it: a change", async () =>
            {
                await client.PutAsync(prefix + "changing", "value");
                await states.MoveNextAsync();
            });
        }

        foreach (var at in run.At(50, 1_000))
        {
            await at.FlatAsync("a free lock", LockAsync);
            await at.EachAsync("a turn at a lock for which all wait", at.Size, at.Size, _ => LockAsync());
        }

        async Task LockAsync()
        {
            await using var held = await client.LockAsync("lock", new LeaseOptions { TimeToLive = MaxWait });
        }
    }

    public static async Task PersistenceAsync(SurveyRun servers)
    {
        var plugins = servers.IsOurs ? AkkaPlugins.Ours([servers.Url]) : AkkaPlugins.Sql(servers.Database!);
        using var system = ActorSystem.Create("survey", plugins.Config);
        var run = servers.Counting(ReadOwnCpu);
        await UseAsync("first", new Write(1, 1), expected: 1);
        var queries = plugins.QueriesOf(system);

        // The runtime compiles both plug-ins while they run.
        foreach (var at in (SurveyRun[])[run.WarmingUp(10_000), .. run.At(1_000, 50_000)])
        {
            var id = $"long-{at.Size}";
            await at.EachAsync("PersistAll of 100, an event", at.Size, () =>
                UseAsync(id, new Write(at.Size, 100), at.Size)
            );
            await at.OnceAsync("recover", () => UseAsync(id, new Write(0, 0), at.Size));
            await at.OnceAsync("query the events", () =>
                CountAsync(
                    ((ICurrentEventsByPersistenceIdQuery)queries).CurrentEventsByPersistenceId(id, 0, long.MaxValue),
                    at.Size
                )
            );
            await at.FlatAsync("query the last 10", () =>
                CountAsync(
                    ((ICurrentEventsByPersistenceIdQuery)queries).CurrentEventsByPersistenceId(
                        id,
                        at.Size - 9,
                        long.MaxValue
                    ),
                    10
                )
            );
            await at.EachAsync("Persist, 1 actor", 200, () => UseAsync($"lone-{at.Size}", new Write(200, 1), 200));
            await at.EachAsync("Persist, 100 actors", Actors * 30, () =>
                SpreadAsync(Actors, Actors, i => UseAsync($"short-{at.Size}-{i}", new Write(30, 1), 30))
            );
            await at.EachAsync("start an actor with 30 events", 500, clients: 50, i =>
                UseAsync($"short-{at.Size}-{i % Actors}", new Write(0, 0), 30)
            );
            await at.EachAsync("start a new actor", 500, clients: 50, i => UseAsync($"new-{i}", new Write(0, 0), 0));
            await at.OnceAsync("save a snapshot and delete the events", () => UseAsync(id, new Shorten(), at.Size));
            await at.FlatAsync("recover from that snapshot", () => UseAsync(id, new Write(0, 0), at.Size));
        }

        // Each of those rounds has left a lone actor and 100 short ones.
        var ids = 1 + (3 * (1 + Actors));
        await run.At(ids).LinearAsync("list the IDs of actors with 30 events", ListIdsAsync);
        await SpreadAsync(3_000, Actors, i => UseAsync($"tiny-{i}", new Write(1, 1), 1));
        ids += 3_000;
        await run.At(ids).LinearAsync("list the IDs, most with one event", ListIdsAsync);
        await system.Terminate();

        Task ListIdsAsync() => CountAsync(((ICurrentPersistenceIdsQuery)queries).CurrentPersistenceIds(), ids);

        async Task CountAsync<T>(Source<T, Akka.NotUsed> source, int expected)
        {
            var count = await source.RunAggregate(0, (sum, _) => sum + 1, system.Materializer());
            Check(count == expected, $"a query has {count} results instead of {expected}");
        }

        async Task UseAsync(string id, object order, int expected)
        {
            var actor = system.ActorOf(Props.Create(() => new Counter(id)));
            Check(await actor.Ask<int>(order, MaxWait) == expected, $"{id} has lost events");
            await actor.GracefulStop(MaxWait);
        }
    }

    private static double ReadOwnCpu() => CpuClock.Of(Environment.ProcessId);

    /// <summary>Asks a <see cref="Counter"/> to persist events, so many at a time.</summary>
    private sealed record Write(int Events, int Step);

    /// <summary>Asks a <see cref="Counter"/> to replace its events with a snapshot.</summary>
    private sealed record Shorten;

    /// <summary>Counts its events, and replies with the count when it has done an order.</summary>
    private sealed class Counter : ReceivePersistentActor
    {
        private static readonly byte[] Event = ClientApi.CreateValue(100);

        private int _count;
        private IActorRef _client = ActorRefs.Nobody;

        public Counter(string id)
        {
            PersistenceId = id;
            Recover<SnapshotOffer>(offer => _count = (int)offer.Metadata.SequenceNr);
            Recover<byte[]>(_ => _count++);
            Command<Write>(write => write.Events == 0, _ => Sender.Tell(_count));
            Command<Write>(write =>
            {
                PersistAll(Enumerable.Repeat(Event, write.Step), _ => _count++);
                Self.Tell(write with { Events = write.Events - write.Step }, Sender);
            });
            Command<Shorten>(_ =>
            {
                _client = Sender;
                SaveSnapshot(Event);
            });
            Command<SaveSnapshotSuccess>(saved => DeleteMessages(saved.Metadata.SequenceNr));
            Command<DeleteMessagesSuccess>(_ => _client.Tell(_count));
        }

        public override string PersistenceId { get; }
    }
}
