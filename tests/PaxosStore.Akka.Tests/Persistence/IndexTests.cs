using System.Text.Json;
using Akka.Persistence.Journal;
using Akka.Persistence.Query;
using Akka.Streams;
using Akka.Streams.Dsl;
using PaxosStore.AkkaNet.Persistence;
using PaxosStore.Client.Administration;
using PaxosStore.Testing;

namespace PaxosStore.AkkaNet.Tests.Persistence;

/// <summary>Tests how the index of the queries by tag follows the journal, and what it costs.</summary>
public sealed class IndexTests : QueryTestKit
{
    private static readonly Offset Start = Offset.NoOffset();

    [Fact]
    public async Task Recorded_events_appear_with_their_tags_after_a_compaction()
    {
        var fixture = await File.ReadAllTextAsync(RecordedStreamTests.Fixture);
        foreach (var (key, value) in JsonSerializer.Deserialize<Dictionary<string, byte[]>>(fixture)!)
        {
            await Store.PutAsync(key, value);
        }

        await CompactAsync();

        Assert.Equal("b c 4 tagged", await TextAsync(Queries.CurrentAllEvents(Start)));
        Assert.Equal("tagged", await TextAsync(Queries.CurrentEventsByTag("tag", Start)));
    }

    [Fact]
    public async Task A_journal_without_queries_has_no_index_and_a_delete_of_all_leaves_only_the_head()
    {
        var notebook = await WriteAsync("a", Red("one"), Red("two"), Red("three"));
        await notebook.DeleteEventsAsync(1);
        await notebook.DeleteEventsAsync(2);
        Assert.Equal(["a/events", "a/head", "a/origin"], await FoldersAsync());

        await notebook.DeleteEventsAsync(3);

        Assert.Equal(["a/head"], await FoldersAsync());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_rewritten_batch_keeps_its_offsets_and_deleted_events_leave_no_entries(bool isOldNode)
    {
        var notebook = await WriteAsync("a", Red("one"), Red("two"), Red("three"));
        await WriteAsync("b", "four");
        var before = await AllAsync(Queries.CurrentAllEvents(Start));

        await (isOldNode ? DeleteAsVersion02Async("a", 1) : notebook.DeleteEventsAsync(1));
        await CompactAsync();

        var after = await AllAsync(Queries.CurrentAllEvents(Start));
        Assert.Equal(before.Skip(1).Select(e => (e.Offset, e.Event)), after.Select(e => (e.Offset, e.Event)));
        Assert.Equal("three", await TextAsync(Queries.CurrentEventsByTag("red", before[1].Offset)));

        await (isOldNode ? DeleteAsVersion02Async("a", 3) : notebook.DeleteEventsAsync(3));
        if (isOldNode)
        {
            Assert.Empty(await AllAsync(Queries.CurrentEventsByTag("red", Start)));
        }

        Assert.Equal(["all", "cursor", "gaps", "ids"], await IndexKindsAsync());
        Assert.Equal("four", await TextAsync(Queries.CurrentAllEvents(before[0].Offset)));
    }

    [Fact]
    public async Task A_live_query_removes_the_entries_of_what_an_old_node_deletes()
    {
        await WriteAsync("a", Red("one"));
        await NextAsync(Pull(Queries.AllEvents(Start)));
        await EventuallyAsync(() => Link.OpenWatches == 1);

        await DeleteAsVersion02Async("a", 1);

        await EventuallyAsync(async () => await IndexKindsAsync() is ["cursor", "gaps"]);
    }

    [Theory]
    [InlineData(false, "three four five")]
    [InlineData(true, "four three five")]
    public async Task A_batch_that_was_rewritten_before_the_first_query_stays_before_its_successor(
        bool isOldNode,
        string expected
    )
    {
        var notebook = await WriteAsync("z", "one", "two", "three");
        await WriteAsync("b", "four");
        await notebook.WriteAsync("five");
        foreach (var to in (long[])[1, 2])
        {
            await (isOldNode ? DeleteAsVersion02Async("z", to) : notebook.DeleteEventsAsync(to));
        }

        Assert.Equal(expected, await TextAsync(Queries.CurrentAllEvents(Start)));
    }

    [Fact]
    public async Task An_ID_that_is_forgotten_and_used_again_gets_new_offsets()
    {
        await WriteAsync("a", Red("old"));
        var old = Assert.Single(await AllAsync(Queries.CurrentAllEvents(Start)));

        await Store.DeleteAsync(KeyRange.Prefix($"{Prefix}a/"));
        await WriteAsync("a", Red("new"));

        Assert.Equal("new", await TextAsync(Queries.CurrentAllEvents(old.Offset)));
        Assert.Equal("new", await TextAsync(Queries.CurrentEventsByTag("red", Start)));
    }

    [Fact]
    public async Task Compactions_neither_fail_a_stored_offset_nor_grow_the_index()
    {
        var offset = Start;
        for (var round = 1; round <= 3; round++)
        {
            var notebook = await WriteAsync("a", $"{round}");
            await CompactAsync();
            var found = Assert.Single(await AllAsync(Queries.CurrentAllEvents(offset)));
            Assert.Equal($"{round}", found.Event);
            offset = found.Offset;
            await notebook.DeleteEventsAsync(round);
        }

        Assert.Equal(["cursor", "gaps"], await IndexKindsAsync());
    }

    [Fact]
    public async Task Keys_that_are_put_back_fail_the_queries_that_are_ahead_of_them()
    {
        await WriteAsync("a", "kept");
        var live = Pull(Queries.AllEvents(Start));
        var kept = await NextAsync(live);
        var copy = await Store.ListAsync(KeyRange.Prefix(Prefix)).ToListAsync();
        await WriteAsync("b", "lost");
        var lost = await NextAsync(live);

        await Store.DeleteAsync(KeyRange.Prefix(Prefix));
        await Assert.ThrowsAsync<InvalidOperationException>(() => NextAsync(live));
        await Store.CommitAsync(Transaction.Of([.. copy.Select(entry => Operation.Put(entry.Key, entry.Value))]));
        await WriteAsync("b", "new", "newer");

        await Assert.ThrowsAsync<InvalidOperationException>(() => AllAsync(Queries.CurrentAllEvents(lost.Offset)));
        Assert.Equal("new newer", await TextAsync(Queries.CurrentAllEvents(kept.Offset)));
    }

    [Fact]
    public async Task Nodes_that_build_the_index_at_once_agree_on_every_offset()
    {
        await (await Notebook.OpenAsync(App)).WriteBatchAsync(SingleWrites(1500));

        // The client sends a page's transactions together, and the link one by one.
        var nodes = Array.ConvertAll<IPaxosStoreClient, PaxosReadJournal>([Store, Store, Link], client =>
            QueriesOf(StartSystem(Plugins, client))
        );

        var results = await Task.WhenAll(nodes.Select(node => AllAsync(node.CurrentAllEvents(Start))));

        Assert.All(results, events => Assert.Equal(Enumerable.Range(1, 1500), events.Select(e => (int)e.SequenceNr)));
        Assert.All(results, events => Assert.Equal(results[0].Select(e => e.Offset), events.Select(e => e.Offset)));
    }

    [Fact]
    public async Task An_indexer_that_fails_after_any_request_leaves_an_index_that_the_next_one_completes()
    {
        string[] tags = [.. Enumerable.Range(0, 300).Select(number => $"{number}")];
        var offset = Start;
        for (var request = 1; ; request++)
        {
            await WriteAsync("a", new Tagged("many", tags));
            await WriteAsync("b", new Tagged("one", ["0"]));
            var remaining = request;
            Link.After = (_, _) => Interlocked.Decrement(ref remaining) == 0 ? LoseReply() : Task.CompletedTask;
            var failure = await Record.ExceptionAsync(() => AllAsync(Queries.CurrentAllEvents(offset)));
            Link.Heal();

            var events = await AllAsync(Queries.CurrentEventsByTag("0", offset));
            Assert.Equal("many one", TextOf(events));
            var entries = new RangeOperation(KeyRange.Prefix($"{Prefix}%index/tags/")) { CountOnly = true };
            Assert.Equal(request * (tags.Length + 1), (await Store.RangeAsync(entries)).Count);
            offset = events[^1].Offset;
            if (failure is null)
            {
                Assert.InRange(request, 8, 30);
                break;
            }
        }
    }

    [Fact]
    public async Task Members_with_lower_limits_index_and_prune()
    {
        await using var server = await ApiHost.StartAsync(options => options.MaxTxnOps = 8);
        using var client = new PaxosStoreClient(
            new PaxosStoreClientOptions
            {
                Endpoints = [server.Endpoint],
                RequestTimeout = MaxWait,
                AttemptTimeout = MaxWait,
            }
        );
        var system = StartSystem(Plugins, client);
        var notebook = await Notebook.OpenAsync(system);
        await notebook.WriteBatchAsync(
            Enumerable.Range(1, 100).Select(n => new object[] { n % 2 == 0 ? Red($"{n}") : $"{n}" })
        );

        Assert.Equal(50, (await AllAsync(QueriesOf(system).CurrentEventsByTag("red", Start))).Count);
        await notebook.DeleteEventsAsync(100);
        Assert.Equal(2, await client.ListAsync(KeyRange.Prefix($"{Prefix}%index/")).CountAsync());
    }

    [Fact]
    public async Task A_full_store_fails_a_query_that_must_index_and_a_delete_frees_events_and_entries()
    {
        var notebook = await WriteAsync("a", Red(new string('x', 30_000)));
        await AllAsync(Queries.CurrentAllEvents(Start));
        await WriteAsync("b", "waiting");
        Server.Store.QuotaBytes = 10_000;

        foreach (var query in new[] { Queries.CurrentAllEvents(Start), Queries.EventsByTag("red", Start) })
        {
            var error = await Assert.ThrowsAsync<PaxosStoreException>(() => AllAsync(query));
            Assert.Equal(StoreError.NoSpace, error.Error);
            Assert.Contains("raise the quota", error.Message);
        }

        await notebook.DeleteEventsAsync(1);
        Assert.Equal(["cursor", "gaps"], await IndexKindsAsync());
        Server.Store.QuotaBytes = 10_000_000;
        Assert.Equal("waiting", await TextAsync(Queries.AllEvents(Start).Take(1)));
    }

    [Fact]
    public async Task A_reader_needs_write_access_only_to_the_index_and_only_if_that_is_behind()
    {
        foreach (var name in (string[])["root", "reader"])
        {
            await Store.Auth.AddUserAsync(name, "secret");
            await Store.Auth.AddRoleAsync(name);
            await Store.Auth.GrantRoleAsync(name, name);
        }

        await WriteAsync("a", "deleted");
        await WriteAsync("a", "one");
        await AllAsync(Queries.CurrentAllEvents(Start));
        await DeleteAsVersion02Async("a", 1);
        await Store.Auth.GrantPermissionAsync("reader", KeyRange.Prefix(Prefix), KeyAccess.Read);
        await Store.Auth.EnableAsync();
        using var root = new PaxosStoreClient($"Endpoints={Server.Endpoint};User=root;Password=secret");
        using var reader = new PaxosStoreClient($"Endpoints={Server.Endpoint};User=reader;Password=secret");
        var query = QueriesOf(StartSystem(Plugins, reader)).CurrentAllEvents(Start);
        Assert.Equal("one", await TextAsync(query));

        await (await Notebook.OpenAsync(StartSystem(Plugins, root), "b")).WriteAsync("two");

        var error = await Assert.ThrowsAsync<PaxosStoreException>(() => AllAsync(query));
        Assert.Contains($"write access to the prefix {Prefix}%index/", error.Message);
        await root.Auth.GrantPermissionAsync("reader", KeyRange.Prefix($"{Prefix}%index/"), KeyAccess.ReadWrite);
        Assert.Equal("one two", await TextAsync(query));
    }

    [Fact]
    public async Task A_query_reads_what_it_returns_whatever_else_the_journal_holds()
    {
        await WriteAsync("a", Red("one"));
        await (await Notebook.OpenAsync(App, "a")).WriteBatchAsync(SingleWrites(1200));
        await AllAsync(Queries.CurrentEventsByTag("red", Start));
        await WriteAsync("a", Red("two"));
        var before = Link.KeysRead;

        Assert.Equal("one two", await TextAsync(Queries.CurrentEventsByTag("red", Start)));

        Assert.InRange(Link.KeysRead - before, 2, 30);
    }

    [Fact]
    public async Task A_slow_query_holds_few_pages_and_does_not_delay_another_one()
    {
        const int count = 40;
        var notebook = await WriteAsync("a", "first");
        var slow = Pull(Queries.AllEvents(Start));
        await NextAsync(slow);
        var quick = Pull(Queries.EventsByTag("red", Start));
        var writer = await Notebook.OpenAsync(StartSystem(Plugins, Store), "b");
        var before = Link.BytesRead;
        const int size = 600_000;

        await writer.WriteBatchAsync(Enumerable.Repeat(new object[] { new string('x', size) }, count));
        await notebook.WriteAsync(Red("last"));

        // The indexer reads each event once. The sink's queue has room for 16.
        Assert.Equal("last", (await NextAsync(quick)).Event);
        Assert.InRange((Link.BytesRead - before) / size, count, count + 16 + 5);
        for (var number = 1; number <= count; number++)
        {
            Assert.Equal(number, (await NextAsync(slow)).SequenceNr);
        }
    }

    [Fact]
    public async Task Idle_queries_share_one_watch_send_no_request_and_close_the_watch_at_their_end()
    {
        var writer = await Notebook.OpenAsync(StartSystem(Plugins, Store));
        await writer.WriteAsync(Red("one"));
        var stop = KillSwitches.Shared("queries");
        var queries = Enumerable
            .Range(0, 2)
            .Select(_ => Pull(Queries.AllEvents(Start).Via(stop.Flow<EventEnvelope>())))
            .ToList();
        await Task.WhenAll(queries.Select(NextAsync));
        await EventuallyAsync(() => Link.OpenWatches == 1);

        // The queries may still finish their start. One that polls would never let a second pass without a request.
        var requests = 0;
        Link.Before = (_, _) => Task.FromResult(Interlocked.Increment(ref requests));
        await EventuallyAsync(async () =>
        {
            var before = Volatile.Read(ref requests);
            await writer.SaveSnapshotAsync();
            await Task.Delay(TimeSpan.FromSeconds(1));
            return Volatile.Read(ref requests) == before;
        });

        stop.Shutdown();
        await EventuallyAsync(() => Link.OpenWatches == 0);
    }

    /// <summary>Deletes as version 0.2 does, which knows neither the index nor the origin of a batch.</summary>
    private async Task DeleteAsVersion02Async(string id, long to)
    {
        var keys = new StreamKeys(Prefix, id);
        await Store.DeleteAsync(keys.Writes(to: to));
        var entry = await Store.ListAsync(keys.Writes()).FirstOrDefaultAsync();
        if (entry is not null && StreamKeys.ParseWrite(entry) is var write && write.First <= to)
        {
            var rest = StreamValue.Split(entry)[(int)(to - write.First + 1)..];
            var value = StreamValue.Join(rest);
            var put = Operation.Put(keys.Write(write.Last, rest.Count, value.Length), value);
            await Store.CommitAsync(Transaction.Of(Operation.Delete(entry.Key), put));
        }
    }

    private async Task CompactAsync() =>
        await Store.Maintenance.CompactAsync((await Store.PutAsync("now", "")).Revision);

    /// <summary>Returns the first two segments of each key of the journal.</summary>
    private async Task<string[]> FoldersAsync() =>
        await Store
            .ListAsync(KeyRange.Prefix(Prefix))
            .Select(entry => string.Join('/', entry.Key.ToString()[Prefix.Length..].Split('/').Take(2)))
            .ToArrayAsync();

    /// <summary>Returns the kind of each key of the index.</summary>
    private async Task<string[]> IndexKindsAsync() =>
        [.. (await FoldersAsync()).Select(folder => folder.Split('/')).Where(s => s[0] == "%index").Select(s => s[1])];
}
