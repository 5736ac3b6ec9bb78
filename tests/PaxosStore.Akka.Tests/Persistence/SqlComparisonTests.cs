using Akka.Persistence;
using Akka.Persistence.Journal;
using Akka.Persistence.Query;
using Akka.Streams.Dsl;
using Microsoft.Data.Sqlite;
using PaxosStore.AkkaNet.Persistence;
using PaxosStore.Testing;
using Xunit.Abstractions;

namespace PaxosStore.AkkaNet.Tests.Persistence;

/// <summary>Runs the same random steps on the plug-in and on Akka.Persistence.Sql with SQLite.</summary>
[Trait("Suite", "Long")]
public sealed class SqlComparisonTests(ITestOutputHelper output) : PersistenceTestKit
{
    private const int StepsPerSeed = 40;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("paxosstore-sqlite-");

    [Fact]
    public async Task Random_sequences_give_the_same_results_as_the_SQL_plug_in()
    {
        using var sql = ActorSystem.Create("sql", SqlPlugins.Config(FileOf("journal"), FileOf("snapshots")));
        var seeds = Enumerable.Range(TestEnvironment.Seed ?? 1, Profile.Choose(ci: 6, full: 500)).ToList();
        foreach (var seed in seeds)
        {
            var expected = await RunAsync(sql, "akka.persistence.query.journal.sql", seed);
            var actual = await RunAsync(App, PaxosReadJournal.Identifier, seed);
            var same = expected.Zip(actual).TakeWhile(step => step.First == step.Second).Count();
            Assert.True(
                same == expected.Count,
                $"Seed {seed}:\n{string.Join('\n', expected.Take(same + 1))}\nbut: {actual.ElementAtOrDefault(same)}"
            );
        }

        output.WriteLine($"{seeds.Count} sequences of {StepsPerSeed} steps gave the same results.");
    }

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        SqliteConnection.ClearAllPools();
        _directory.Delete(recursive: true);
    }

    private static async Task<List<string>> RunAsync(ActorSystem system, string readJournal, int seed)
    {
        // The read journal of SQL waits only five seconds for its journal to start.
        await Notebook.RecoverAsync(system, "warm-up");
        var queries = PersistenceQuery.Get(system).ReadJournalFor<IReadJournal>(readJournal);
        var run = new RandomRun(system, queries, $"book/{seed}", new Random(seed));
        List<string> trace = [];
        while (trace.Count < StepsPerSeed)
        {
            trace.Add(await run.StepAsync());
        }

        return trace;
    }

    private string FileOf(string name) => Path.Combine(_directory.FullName, name);

    /// <summary>Each step returns what it did, and what the actor, a new recovery and queries see afterwards.</summary>
    private sealed class RandomRun(ActorSystem system, IReadJournal queries, string id, Random random)
    {
        private Notebook? _notebook;
        private int _events;

        public async Task<string> StepAsync()
        {
            var notebook = _notebook ??= await Notebook.OpenAsync(system, id);
            var number = random.NextInt64((await notebook.ReadAsync()).LastSequenceNr + 1);
            var (name, step) = random.Next(12) switch
            {
                < 4 => await WriteAsync(notebook),
                < 6 => ("save a snapshot", notebook.SaveSnapshotAsync()),
                6 => ($"delete events to {number}", notebook.DeleteEventsAsync(number)),
                7 when random.Next(3) == 0 => ("delete all events", notebook.DeleteEventsAsync(long.MaxValue)),
                7 => ($"delete snapshots to {number}", notebook.DeleteSnapshotsAsync(new(number))),
                8 => await DeleteNewestSnapshotAsync(notebook),
                9 => ("restart", RestartAsync(notebook)),
                _ => await RecoverPartlyAsync(number),
            };
            await step;
            var notes = await _notebook.ReadAsync();
            var recovered = await Notebook.RecoverAsync(system, id);
            return $"{name}: {notes}, recovers {recovered}, {await QueryAsync(notes.LastSequenceNr)}";
        }

        private async Task<string> QueryAsync(long last)
        {
            var from = random.Next(2) == 0 ? 0 : random.NextInt64(last + 3);
            var to = random.Next(2) == 0 ? long.MaxValue : random.NextInt64(last + 3);
            var current = await AllAsync(
                ((ICurrentEventsByPersistenceIdQuery)queries).CurrentEventsByPersistenceId(id, from, to)
            );
            var ids = await AllAsync(((ICurrentPersistenceIdsQuery)queries).CurrentPersistenceIds());

            // A live query gives no sign that it has caught up, so it gets as long as the current one.
            var live = await AllAsync(
                ((IEventsByPersistenceIdQuery)queries).EventsByPersistenceId(id, from, to).Take(current.Count)
            );
            var liveIds = await AllAsync(((IPersistenceIdsQuery)queries).PersistenceIds().Take(ids.Count));
            return $"events {from} to {to}: {Describe(current)}, live: {Describe(live)}, "
                + $"IDs: {string.Join(' ', ids.Order())}, live: {string.Join(' ', liveIds.Order())}";

            static string Describe(IEnumerable<EventEnvelope> events) =>
                string.Join(' ', events.Select(e => $"{e.PersistenceId}#{e.SequenceNr}={e.Event}"));
        }

        private async Task<IReadOnlyList<T>> AllAsync<T>(Source<T, Akka.NotUsed> source) =>
            await source.RunWith(Sink.Seq<T>(), system).WaitAsync(MaxWait);

        private async Task<(string, Task)> WriteAsync(Notebook notebook)
        {
            object[][] writes = [.. Enumerable.Range(0, random.Next(1, 4)).Select(_ => NextWrite())];
            var rejections = await notebook.WriteBatchAsync(writes);
            var sizes = string.Join('+', writes.Select(write => write.Length));
            return ($"write {sizes}, {rejections.Length} rejected", Task.CompletedTask);
        }

        private object[] NextWrite() =>
            [.. Enumerable.Range(0, random.Next(60) == 0 ? 150 : random.Next(1, 5)).Select(_ => NextEvent())];

        private object NextEvent() =>
            random.Next(40) switch
            {
                0 => new Unserializable(),
                < 5 => new Tagged($"t{++_events}", ["tag"]),
                _ => $"e{++_events}",
            };

        private async Task<(string, Task)> DeleteNewestSnapshotAsync(Notebook notebook)
        {
            var newest = (await Notebook.RecoverAsync(system, id)).Snapshot ?? 0;
            return ($"delete snapshot {newest}", notebook.DeleteSnapshotAsync(newest));
        }

        private async Task RestartAsync(Notebook notebook)
        {
            await notebook.CloseAsync();
            _notebook = await Notebook.OpenAsync(system, id);
        }

        private async Task<(string, Task)> RecoverPartlyAsync(long to)
        {
            var snapshotsTo = random.NextInt64(to + 2);
            var criteria = random.Next(3) == 0 ? SnapshotSelectionCriteria.None : new(snapshotsTo);
            var max = random.Next(2) == 0 ? long.MaxValue : random.Next(6);
            var notes = await Notebook.RecoverAsync(system, id, new Recovery(criteria, to, max));
            return (
                $"recover {max} events to {to} from snapshot {criteria.MaxSequenceNr}: {notes}",
                Task.CompletedTask
            );
        }
    }
}
