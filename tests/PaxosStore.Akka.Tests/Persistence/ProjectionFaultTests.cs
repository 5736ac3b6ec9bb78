using Akka.Persistence.Journal;
using Akka.Persistence.Query;
using Akka.Streams.Dsl;
using PaxosStore.AkkaNet.Persistence;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.AkkaNet.Tests.Persistence;

/// <summary>Runs the queries by tag and over all events against members in processes of their own.</summary>
[Trait("Suite", "Long")]
public sealed class ProjectionFaultTests(ITestOutputHelper output) : QueryTestKit
{
    private const int Writers = 50;
    private const int WritesInEachPhase = 6;
    private const string End = "end";

    private static readonly string[] Tags = ["red", "green", "blue", "rare"];
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(5);

    [Fact]
    public async Task Ten_readers_get_the_journal_of_fifty_writers_through_crashes_compactions_and_restarts()
    {
        await using var cluster = await TestCluster.StartAsync("projections");
        using var client = Connect(cluster);
        using var otherClient = Connect(cluster);
        var system = StartSystem(Plugins, client);
        PaxosReadJournal[] nodes = [QueriesOf(system), QueriesOf(StartSystem(Plugins, otherClient))];
        string?[] selections = [null, .. Tags];
        var readers = nodes.SelectMany(_ => selections, (node, tag) => (Node: node, Tag: tag)).ToList();
        var reads = readers.Select((reader, i) => ReadAsync(reader.Node, reader.Tag, new Random(i))).ToList();
        var writers = await Task.WhenAll(Enumerable.Range(0, Writers).Select(i => Notebook.OpenAsync(system, $"w{i}")));
        var (seed, compactions) = (0, 0);

        foreach (var killsLeader in (bool[])[true, false, true])
        {
            var leader = cluster.Members[await cluster.LeaderAsync(MaxWait)];
            var written = 0;
            await Task.WhenAll(writers.Select(writer => WriteWithFaultsAsync(writer, new Random(++seed))));
            if (killsLeader)
            {
                leader.Start();
                await cluster.WaitServingAsync(leader, Limit);
            }

            async Task WriteWithFaultsAsync(Notebook writer, Random random)
            {
                for (var i = 0; i < WritesInEachPhase; i++)
                {
                    Assert.Empty(await writer.WriteAsync(DrawEvents(random)));
                    var count = Interlocked.Increment(ref written);
                    if (count == 130 && killsLeader)
                    {
                        leader.Kill();
                    }
                    else if (count % 75 == 0)
                    {
                        await CompactAsync(client);
                        Interlocked.Increment(ref compactions);
                    }
                }
            }
        }

        await writers[0].WriteAsync(new Tagged(End, Tags));
        var results = await Task.WhenAll(reads).WaitAsync(Limit);

        var journal = await ReadJournalAsync(client, nodes[0]);
        Assert.InRange(journal.Count, 3 * Writers * WritesInEachPhase, int.MaxValue);
        foreach (var (reader, (events, _)) in readers.Zip(results))
        {
            var expected = journal.Where(e => reader.Tag is null || e.Tags.Contains(reader.Tag));
            Assert.Equal(expected.Select(Describe), events.Select(Describe));
        }

        output.WriteLine(
            $"{readers.Count} readers equal the journal's {journal.Count} events after 2 killed leaders, {compactions} "
                + $"compactions and {results.Sum(result => result.Restarts)} restarts of readers."
        );

        static string Describe(EventEnvelope e) => $"{e.PersistenceId} {e.SequenceNr} {e.Event}";
    }

    [Fact]
    public async Task A_restore_fails_the_queries_whose_events_it_takes_back_and_only_those()
    {
        await using var cluster = await TestCluster.StartAsync("projection-restore", size: 1);
        using var client = Connect(cluster);
        var system = StartSystem(Plugins, client);
        var queries = QueriesOf(system);
        var backup = Path.Combine(cluster.Directory, "backup.snapshot");
        await (await Notebook.OpenAsync(system)).WriteAsync("kept");
        var kept = Assert.Single(await AllAsync(queries.CurrentAllEvents(Offset.NoOffset()))).Offset;
        await using (var file = File.Create(backup))
        {
            await client.Maintenance.SaveSnapshotAsync(file);
        }

        // The second restore also takes back the gap that the first one has left.
        List<Offset> lost = [];
        for (var round = 1; round <= 2; round++)
        {
            var live = Pull(queries.AllEvents(Offset.FromEnd(1)));
            await NextAsync(live);
            await (await Notebook.OpenAsync(system)).WriteAsync("lost");
            lost.Add((await NextAsync(live)).Offset);

            string[] restore = ["--endpoints", cluster.Members[0].ClientUrl, "restore", backup, "--yes"];
            (await Programs.RunAsync(Target.ControlProgram(), restore, directory: cluster.Directory)).EnsureSuccess();

            var error = await Assert.ThrowsAsync<InvalidOperationException>(() => NextAsync(live));
            Assert.Contains("the store was restored", error.Message);

            // New events overtake the lost ones, and the event of the offset that is still right is deleted.
            var notebook = await Notebook.OpenAsync(system);
            await notebook.WriteAsync("a", "b", "c", "d", "e");
            await notebook.DeleteEventsAsync(1);
            Assert.Equal("a b c d e", await TextAsync(queries.CurrentAllEvents(kept)));
            foreach (var offset in lost)
            {
                await Assert.ThrowsAsync<InvalidOperationException>(() => AllAsync(queries.CurrentAllEvents(offset)));
            }
        }
    }

    private static PaxosStoreClient Connect(TestCluster cluster) =>
        new(
            new PaxosStoreClientOptions
            {
                Endpoints = [.. cluster.Members.Select(member => member.ClientUrl)],
                RequestTimeout = MaxWait,
            }
        );

    private static object[] DrawEvents(Random random) =>
        [
            .. Enumerable
                .Range(0, random.Next(1, 4))
                .Select(_ => new Tagged(
                    $"{random.Next()}",
                    Tags.Where(tag => random.Next(tag == "rare" ? 50 : 3) == 0).ToList()
                )),
        ];

    private static async Task CompactAsync(PaxosStoreClient client)
    {
        try
        {
            // The client does not repeat a compaction that the leader's crash has interrupted.
            await Poll.RetryAsync(
                async () => await client.Maintenance.CompactAsync((await client.PutAsync("now", "")).Revision),
                e => e is PaxosStoreException { Error: StoreError.Unavailable },
                Limit
            );
        }
        catch (PaxosStoreException e) when (e.Error == StoreError.Compacted)
        {
            // Another writer has compacted further.
        }
    }

    /// <summary>Reads to the last event, and after every few events starts again from a stored offset.</summary>
    private async Task<(List<EventEnvelope> Events, int Restarts)> ReadAsync(
        PaxosReadJournal node,
        string? tag,
        Random random
    )
    {
        List<EventEnvelope> events = [];
        var starts = 0;
        for (; events is not [.., { Event: End }]; starts++)
        {
            var offset = Offset.Sequence(events is [.., var last] ? ((Sequence)last.Offset).Value : 0);
            var query = tag is null ? node.AllEvents(offset) : node.EventsByTag(tag, offset);
            var some = query.Take(random.Next(1, 200)).TakeWhile(e => e.Event is not End, inclusive: true);
            events.AddRange(await some.RunWith(Sink.Seq<EventEnvelope>(), App));
        }

        return (events, starts - 1);
    }

    /// <summary>Reads the journal without its index: each actor's events, by the revisions of their keys.</summary>
    private async Task<List<EventEnvelope>> ReadJournalAsync(PaxosStoreClient client, PaxosReadJournal queries)
    {
        List<(long Revision, EventEnvelope Event)> journal = [];
        foreach (var id in await AllAsync(queries.CurrentPersistenceIds()))
        {
            var keys = await client.ListAsync(new StreamKeys(Prefix, id).Writes()).ToListAsync();
            var events = await AllAsync(queries.CurrentEventsByPersistenceId(id, 0, long.MaxValue));
            journal.AddRange(
                events.Select(e => (keys.First(key => StreamKeys.ParseWrite(key).Last >= e.SequenceNr).ModRevision, e))
            );
        }

        return [.. journal.OrderBy(item => item.Revision).Select(item => item.Event)];
    }
}
