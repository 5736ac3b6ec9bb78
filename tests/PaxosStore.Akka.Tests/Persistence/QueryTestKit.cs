using Akka;
using Akka.Persistence.Journal;
using Akka.Persistence.Query;
using Akka.Streams;
using Akka.Streams.Dsl;
using PaxosStore.AkkaNet.Persistence;

namespace PaxosStore.AkkaNet.Tests.Persistence;

/// <summary>A test of the read journal.</summary>
public abstract class QueryTestKit : PersistenceTestKit
{
    protected const string Prefix = "akka/persistence/My-Shop/";

    protected PaxosReadJournal Queries => QueriesOf(App);

    protected static PaxosReadJournal QueriesOf(ActorSystem system) =>
        PersistenceQuery.Get(system).ReadJournalFor<PaxosReadJournal>(PaxosReadJournal.Identifier);

    protected static Tagged Red(string text) => new(text, ["red"]);

    protected static string TextOf(IEnumerable<EventEnvelope> events) => string.Join(' ', events.Select(e => e.Event));

    protected static async Task<T> NextAsync<T>(ISinkQueue<T> queue) =>
        (await queue.PullAsync().WaitAsync(MaxWait)).Value;

    protected ISinkQueue<T> Pull<T>(Source<T, NotUsed> source) => source.RunWith(Sink.Queue<T>(), App);

    protected async Task<IReadOnlyList<T>> AllAsync<T>(Source<T, NotUsed> source) =>
        await source.RunWith(Sink.Seq<T>(), App).WaitAsync(2 * MaxWait);

    protected async Task<string> TextAsync(Source<EventEnvelope, NotUsed> source) => TextOf(await AllAsync(source));

    /// <summary>Persists events as one atomic write of a new incarnation of an actor.</summary>
    private protected async Task<Notebook> WriteAsync(string id, params object[] events)
    {
        var notebook = await Notebook.OpenAsync(App, id);
        Assert.Empty(await notebook.WriteAsync(events));
        return notebook;
    }
}
