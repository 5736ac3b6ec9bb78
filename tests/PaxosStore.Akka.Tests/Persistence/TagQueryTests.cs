using Akka;
using Akka.Persistence.Journal;
using Akka.Persistence.Query;
using Akka.Streams;
using Akka.Streams.Dsl;

namespace PaxosStore.AkkaNet.Tests.Persistence;

/// <summary>Tests what Akka specifies for the queries by tag and over all events. The tag null means all.</summary>
public sealed class TagQueryTests : QueryTestKit
{
    public static TheoryData<string?> Selections { get; } = ["red", null];

    [Theory]
    [InlineData("red", "a:1=one b:1=three a:3=four")]
    [InlineData("round", "a:3=four b:2=five")]
    [InlineData("re", "")]
    [InlineData(null, "a:1=one a:2=two b:1=three a:3=four b:2=five")]
    public async Task A_current_query_has_the_matching_events_of_all_actors_in_order(string? tag, string expected)
    {
        var before = DateTime.UtcNow.AddHours(-1).Ticks;
        await WriteAsync("a", Red("one"), "two");
        await WriteAsync("b", Red("three"));
        await WriteAsync("a", new Tagged("four", ["red", "round"]));
        await WriteAsync("b", new Tagged("five", ["round"]));

        var events = await AllAsync(Current(tag));

        Assert.Equal(expected, string.Join(' ', events.Select(e => $"{e.PersistenceId}:{e.SequenceNr}={e.Event}")));
        Assert.All(events, e => Assert.True(e.Timestamp > before));
        Assert.All(events.Where(e => e.Event is "four"), e => Assert.Equal(["red", "round"], e.Tags.Order()));
    }

    [Theory]
    [MemberData(nameof(Selections))]
    public async Task A_current_query_of_an_empty_journal_completes_and_stores_nothing(string? tag)
    {
        Assert.Empty(await AllAsync(Current(tag)));
        Assert.Empty(await AllAsync(Current(tag, Offset.FromEnd(3))));
        Assert.Empty(await Store.ListAsync(KeyRange.Prefix(Prefix)).ToListAsync());
    }

    [Theory]
    [MemberData(nameof(Selections))]
    public async Task A_current_query_omits_what_is_stored_and_indexed_after_its_start(string? tag)
    {
        const int count = 3500;
        await WriteAsync("a", Red("first"));
        var notebook = await Notebook.OpenAsync(App, "b");
        await notebook.WriteBatchAsync(Enumerable.Range(1, count).Select(n => new object[] { Red($"{n}") }));

        // The client indexes these writes in fewer requests than the test's link.
        await AllAsync(QueriesOf(StartSystem(Plugins, Store)).CurrentAllEvents(Offset.FromEnd(1)));
        var events = Pull(Current(tag));
        Assert.Equal("first", (await NextAsync(events)).Event);

        await WriteAsync("c", Red("later"));
        Assert.Equal("later", await TextAsync(Current(tag, Offset.FromEnd(1))));

        for (var number = 1; number <= count; number++)
        {
            Assert.Equal($"{number}", (await NextAsync(events)).Event);
        }

        Assert.False((await events.PullAsync().WaitAsync(MaxWait)).HasValue);
    }

    [Theory]
    [MemberData(nameof(Selections))]
    public async Task A_current_query_completes_for_a_consumer_that_asks_for_exactly_its_events(string? tag)
    {
        await WriteAsync("a", Red("one"), Red("two"));
        var consumer = new FixedDemand(2);

        Current(tag).RunWith(Sink.FromSubscriber(consumer), App);

        Assert.Equal("one two", TextOf(await consumer.Completion.WaitAsync(MaxWait)));
    }

    [Theory]
    [MemberData(nameof(Selections))]
    public async Task A_live_query_goes_on_with_new_events_also_of_new_actors(string? tag)
    {
        await WriteAsync("a", Red("one"));
        var events = Pull(Live(tag));
        Assert.Equal("one", (await NextAsync(events)).Event);

        await WriteAsync("b", "plain", Red("two"));
        await WriteAsync("a", Red("three"));

        foreach (var expected in (string[])[.. tag is null ? ["plain"] : Array.Empty<string>(), "two", "three"])
        {
            Assert.Equal(expected, (await NextAsync(events)).Event);
        }
    }

    [Theory]
    [MemberData(nameof(Selections))]
    public async Task A_query_resumes_after_each_offset_also_inside_a_write_and_on_another_node(string? tag)
    {
        await WriteAsync("a", Red("one"), "two", Red("three"), Red("four"));
        await WriteAsync("b", Red("five"), "six");
        var all = await AllAsync(Current(tag, Offset.Sequence(0)));
        await WriteAsync("a", Red("last"));
        var other = QueriesOf(StartSystem(Plugins));

        Assert.Equal(tag is null ? 6 : 4, all.Count);
        for (var i = 0; i < all.Count; i++)
        {
            var stored = Offset.Sequence(((Sequence)all[i].Offset).Value);
            var expected = $"{TextOf(all.Skip(i + 1))} last".Trim();
            var live = tag is null ? other.AllEvents(stored) : other.EventsByTag(tag, stored);
            Assert.Equal(expected, await TextAsync(Current(tag, stored)));
            Assert.Equal(expected, await TextAsync(live.Take(all.Count - i)));
        }
    }

    [Theory]
    [InlineData("red", 2, "three four")]
    [InlineData("red", 100, "one three four")]
    [InlineData(null, 2, "four five")]
    [InlineData(null, 4, "two three four five")]
    public async Task An_offset_from_the_end_counts_the_matching_events(string? tag, int count, string expected)
    {
        await WriteAsync("a", Red("one"), "two", Red("three"));
        await WriteAsync("b", Red("four"), "five");

        Assert.Equal(expected, await TextAsync(Current(tag, Offset.FromEnd(count))));
        var live = Pull(Live(tag, Offset.FromEnd(count)));
        foreach (var text in expected.Split(' '))
        {
            Assert.Equal(text, (await NextAsync(live)).Event);
        }

        await WriteAsync("a", Red("new"));
        Assert.Equal("new", (await NextAsync(live)).Event);
    }

    [Fact]
    public async Task Tags_and_IDs_are_told_apart_whatever_their_characters_and_length()
    {
        var tail = new string('/', 600_000);
        string[] names = ["a", "a/b", "a%2Fb", "a b", "A", "%index", "😀", "", $"{tail}1", $"{tail}2"];
        var ids = Array.ConvertAll(names, name => name.Length is 0 or > 100 ? $"!{name.Length}" : name);
        for (var i = 0; i < names.Length; i++)
        {
            await WriteAsync(ids[i], new Tagged($"{i}", [names[i]]));
        }

        for (var i = 0; i < names.Length; i++)
        {
            var found = Assert.Single(await AllAsync(Current(names[i])));
            Assert.Equal((ids[i], $"{i}"), (found.PersistenceId, found.Event));
        }

        Assert.Equal(ids.ToHashSet(), (await AllAsync(Queries.CurrentPersistenceIdsIncludingEmpty())).ToHashSet());
    }

    [Fact]
    public async Task An_offset_that_the_journal_has_not_given_is_refused()
    {
        await WriteAsync("a", "one");
        var last = ((Sequence)Assert.Single(await AllAsync(Current(null))).Offset).Value;

        Assert.Throws<ArgumentException>(() => Live(null, Offset.TimeBasedUuid(Guid.NewGuid())));
        Assert.Throws<ArgumentNullException>(() => Queries.EventsByTag(null!, Offset.NoOffset()));
        foreach (var offset in (long[])[1, last - 1, last + 1, long.MaxValue])
        {
            var error = await Assert.ThrowsAsync<InvalidOperationException>(() =>
                AllAsync(Live(null, Offset.Sequence(offset)))
            );
            Assert.Contains($"does not know the offset {offset}", error.Message);
        }
    }

    private Source<EventEnvelope, NotUsed> Current(string? tag, Offset? offset = null) =>
        tag is null
            ? ((ICurrentAllEventsQuery)Queries).CurrentAllEvents(offset ?? Offset.NoOffset())
            : ((ICurrentEventsByTagQuery)Queries).CurrentEventsByTag(tag, offset ?? Offset.NoOffset());

    private Source<EventEnvelope, NotUsed> Live(string? tag, Offset? offset = null) =>
        tag is null
            ? ((IAllEventsQuery)Queries).AllEvents(offset ?? Offset.NoOffset())
            : ((IEventsByTagQuery)Queries).EventsByTag(tag, offset ?? Offset.NoOffset());

    private sealed class FixedDemand(int demand) : Reactive.Streams.ISubscriber<EventEnvelope>
    {
        private readonly List<EventEnvelope> _events = [];
        private readonly TaskCompletionSource<List<EventEnvelope>> _completion = new(
            TaskCreationOptions.RunContinuationsAsynchronously
        );

        public Task<List<EventEnvelope>> Completion => _completion.Task;

        public void OnSubscribe(Reactive.Streams.ISubscription subscription) => subscription.Request(demand);

        public void OnNext(EventEnvelope element) => _events.Add(element);

        public void OnError(Exception cause) => _completion.SetException(cause);

        public void OnComplete() => _completion.SetResult(_events);
    }
}
