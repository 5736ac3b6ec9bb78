using Akka.Configuration;
using Akka.Persistence.Journal;
using Akka.Persistence.Query;
using Akka.Streams;
using Akka.Streams.Dsl;
using PaxosStore.AkkaNet.Persistence;
using PaxosStore.Testing.Processes;

namespace PaxosStore.AkkaNet.Tests.Persistence;

/// <summary>Tests what the comparison with SQL does not observe of the read journal.</summary>
public sealed class QueryTests : QueryTestKit
{
    [Fact]
    public async Task Each_ID_is_listed_once_whatever_its_characters_and_however_many_keys_it_has()
    {
        string[] ids = ["a", "a/events/b", "a%2Fb", "a-b", "%health", "%plugin-x", "\ud800", "😀", "z"];
        foreach (var id in ids)
        {
            await (await Notebook.OpenAsync(App, id)).WriteBatchAsync(SingleWrites(id == "a" ? 2500 : 2));
        }

        var emptied = await Notebook.OpenAsync(App, "emptied");
        await emptied.WriteAsync("e");
        await emptied.DeleteEventsAsync(1);

        Assert.Equal(ids.ToHashSet(), (await AllAsync(Queries.CurrentPersistenceIds())).ToHashSet());
        Assert.Equal(ids.Length + 1, (await AllAsync(Queries.CurrentPersistenceIdsIncludingEmpty())).Count);
    }

    [Fact]
    public async Task A_list_of_IDs_reads_few_keys_of_each_long_stream()
    {
        string[] ids = ["a", "b", "c", "d"];
        foreach (var id in ids)
        {
            await (await Notebook.OpenAsync(App, id)).WriteBatchAsync(SingleWrites(300));
        }

        Link.Reads.Clear();

        Assert.Equal(ids, await AllAsync(Queries.CurrentPersistenceIds()));
        Assert.InRange(Link.Reads.Sum(read => read.Entries.Count), ids.Length, 100 * ids.Length);
    }

    [Fact]
    public async Task A_query_reads_only_as_far_as_its_consumer_and_a_current_one_omits_later_events()
    {
        var notebook = await Notebook.OpenAsync(App);
        await notebook.WriteBatchAsync(SingleWrites(3500));
        Link.Reads.Clear();
        var events = Pull(Queries.CurrentEventsByPersistenceId("book", 0, long.MaxValue));

        Assert.Equal(1, (await NextAsync(events)).SequenceNr);
        await notebook.WriteAsync("later");

        // The head, one page of a thousand keys without and with their values, and the head again.
        Assert.Equal(2002, Link.Reads.Sum(read => read.Entries.Count));
        for (var number = 2; number <= 3500; number++)
        {
            Assert.Equal(number, (await NextAsync(events)).SequenceNr);
        }

        Assert.False((await events.PullAsync().WaitAsync(MaxWait)).HasValue);
    }

    [Fact]
    public async Task A_live_query_waits_through_an_outage_completes_at_its_last_number_and_closes_its_watch()
    {
        var notebook = await Notebook.OpenAsync(StartSystem(Plugins, Store));
        var failures = 0;
        Link.Before = (_, _) => Interlocked.Increment(ref failures) <= 2 ? LoseReply() : Task.CompletedTask;
        var events = AllAsync(Queries.EventsByPersistenceId("book", 2, 3));
        var (stop, ended) = Queries
            .EventsByPersistenceId("other", 0, long.MaxValue)
            .ViaMaterialized(KillSwitches.Single<EventEnvelope>(), Keep.Right)
            .ToMaterialized(Sink.Ignore<EventEnvelope>(), Keep.Both)
            .Run(App);
        await EventuallyAsync(() => Link.OpenWatches == 2);

        await notebook.WriteAsync("a", new Tagged("b", ["tag"]));
        await notebook.WriteAsync("c", "d");
        stop.Shutdown();

        Assert.Equal(["b tag", "c "], (await events).Select(e => $"{e.Event} {string.Join(',', e.Tags)}"));
        await ended.WaitAsync(MaxWait);
        await EventuallyAsync(() => Link.OpenWatches == 0);
    }

    [Fact]
    public async Task A_live_query_fails_when_its_events_are_taken_back()
    {
        await (await Notebook.OpenAsync(App)).WriteAsync("a");
        var events = Pull(Queries.EventsByPersistenceId("book", 0, long.MaxValue));
        await NextAsync(events);

        await Store.DeleteAsync(KeyRange.Prefix("akka/persistence/"));

        var error = await Assert.ThrowsAsync<InvalidOperationException>(() => NextAsync(events));
        Assert.Contains("the store was restored", error.Message);
    }

    [Theory]
    [InlineData(true, 0, true)]
    [InlineData(true, 0, false)]
    [InlineData(true, 4, true)]
    [InlineData(false, 0, true)]
    [InlineData(false, 2, false)]
    [InlineData(false, 4, false)]
    public async Task A_lagging_query_fails_if_a_new_writer_has_overtaken_lost_events_and_only_then(
        bool losesEvents,
        long deletedTo,
        bool compacts
    )
    {
        await (await Notebook.OpenAsync(App)).WriteAsync("a", "b", "c");
        var other = StartSystem(Plugins, Store);
        var overtaken = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Link.Before = (method, _) => method == nameof(Link.WatchAsync) ? overtaken.Task : Task.CompletedTask;
        var events = Pull(Queries.EventsByPersistenceId("book", 0, long.MaxValue));
        for (var number = 1; number <= 3; number++)
        {
            Assert.Equal(number, (await NextAsync(events)).SequenceNr);
        }

        if (losesEvents)
        {
            await Store.DeleteAsync(KeyRange.Prefix("akka/persistence/"));
        }

        var successor = await Notebook.OpenAsync(other);
        await successor.WriteBatchAsync(SingleWrites(6));
        await successor.DeleteEventsAsync(deletedTo);
        if (compacts)
        {
            await Store.Maintenance.CompactAsync((await Store.PutAsync("now", "")).Revision);
        }

        overtaken.SetResult();

        if (losesEvents)
        {
            var error = await Assert.ThrowsAsync<InvalidOperationException>(() => NextAsync(events));
            Assert.Contains("the store was restored", error.Message);
        }
        else
        {
            Assert.Equal(Math.Max(3, deletedTo) + 1, (await NextAsync(events)).SequenceNr);
        }
    }

    [Fact]
    public async Task Journals_with_different_identifiers_share_no_events()
    {
        var journal = PaxosStoreExtension.DefaultConfig.GetConfig("akka.persistence.journal.paxos-store");
        var system = StartSystem(
            $$"""
            {{Plugins}}
            akka.persistence.journal.plugin = akka.persistence.journal.audit
            akka.persistence.journal.audit.class = "{{journal.GetString("class")}}"
            audit-queries {
              class = "PaxosStore.AkkaNet.Persistence.PaxosReadJournalProvider, PaxosStore.Akka"
              write-plugin = akka.persistence.journal.audit
            }
            """
        );
        await (await Notebook.OpenAsync(App)).WriteAsync("default");
        await (await Notebook.OpenAsync(system)).WriteAsync("audit");
        await (await Notebook.OpenAsync(system, "only audit")).WriteAsync("audit");

        Assert.Equal(new Notes("default", 1), await Notebook.RecoverAsync(App));
        Assert.Equal(new Notes("audit", 1), await Notebook.RecoverAsync(system));
        Assert.Equal(["book"], await AllAsync(Queries.CurrentPersistenceIdsIncludingEmpty()));
        var audit = PersistenceQuery.Get(system).ReadJournalFor<PaxosReadJournal>("audit-queries");
        Assert.Equal(["book", "only audit"], await AllAsync(audit.CurrentPersistenceIds()));
    }

    [Fact]
    public void A_read_journal_refuses_a_journal_of_another_kind()
    {
        var system = StartSystem($"{PaxosReadJournal.Identifier}.write-plugin = akka.persistence.journal.inmem");

        Assert.Contains("write-plugin", Assert.Throws<ConfigurationException>(() => QueriesOf(system)).Message);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Live_queries_miss_and_repeat_nothing_across_a_crash_of_the_leader_and_a_compaction()
    {
        await using var cluster = await TestCluster.StartAsync("queries");
        var leader = cluster.Members[await cluster.LeaderAsync(MaxWait)];

        // The queries' watches are on the leader.
        var urls = cluster.Members.OrderBy(member => member != leader).Select(member => member.ClientUrl);
        using var client = new PaxosStoreClient([.. urls]);
        using var queryClient = new PaxosStoreClient([.. urls]);
        var link = new Support.StoreLink(queryClient);
        var writers = StartSystem(Plugins, client);
        var queries = QueriesOf(StartSystem(Plugins, link));
        const int count = 60;
        var notebook = await Notebook.OpenAsync(writers);
        var events = AllAsync(queries.EventsByPersistenceId("book", 0, count));
        var ids = AllAsync(queries.PersistenceIds().TakeWhile(id => id != "~last"));
        await EventuallyAsync(() => link.OpenWatches == 2);

        // This pair reads its position, and can open its watches only after the compaction.
        var late = new Support.StoreLink(queryClient);
        var compacted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        late.Before = (method, _) => method == nameof(late.WatchAsync) ? compacted.Task : Task.CompletedTask;
        var lateQueries = QueriesOf(StartSystem(Plugins, late));
        var lateEvents = AllAsync(lateQueries.EventsByPersistenceId("book", 0, count));
        var lateIds = AllAsync(lateQueries.PersistenceIds().Take(count + 1));
        await EventuallyAsync(() => late.Reads.Count == 2);

        for (var i = 1; i <= count; i++)
        {
            var write = notebook.WriteAsync($"{i}");
            if (i == count / 3)
            {
                leader.Kill();
            }

            await write;
            await (await Notebook.OpenAsync(writers, $"id-{i}")).WriteAsync("a");
            if (i == 2 * count / 3)
            {
                await client.Maintenance.CompactAsync((await client.PutAsync("now", "")).Revision);
                compacted.SetResult();
            }
        }

        var numbers = Enumerable.Range(1, count).Select(number => $"{number}").ToList();
        var expectedIds = numbers.Select(number => $"id-{number}").Append("book").Order();
        Assert.Equal(numbers, (await events).Select(envelope => envelope.Event));
        Assert.Equal(numbers, (await lateEvents).Select(envelope => envelope.Event));
        Assert.Equal(expectedIds, (await lateIds).Order());
        await (await Notebook.OpenAsync(writers, "~last")).WriteAsync("a");
        Assert.Equal(expectedIds, (await ids).Order());
    }
}
