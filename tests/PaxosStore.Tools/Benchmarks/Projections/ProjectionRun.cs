using System.Diagnostics;
using Akka;
using Akka.Actor;
using Akka.Persistence;
using Akka.Persistence.Journal;
using Akka.Persistence.Query;
using Akka.Streams;
using Akka.Streams.Dsl;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Measures one journal. The actors and the queries share this process.</summary>
/// <param name="report">Takes the name and the figure of each row.</param>
internal sealed class ProjectionRun(Action<string, double> report)
{
    private const int Events = 100_000;
    private const int EventBytes = 100;
    private const int Actors = 50;
    private const int DelaySamples = 100;
    private const int WarmUpRows = 10;

    private static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan MaxCatchUp = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan RowTime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(50);
    private static readonly Offset Start = Offset.NoOffset();

    /// <param name="connect">Returns plug-ins with which an ActorSystem of a new name has an empty journal.</param>
    /// <param name="afterLoad">Runs between the writes of the catch-up and its queries.</param>
    public async Task MeasureAsync(Func<Task<AkkaPlugins>> connect, Func<Task> afterLoad)
    {
        await RunAsync("live", await connect(), MeasureLiveAsync);
        await RunAsync("catch-up", await connect(), journal => MeasureCatchUpAsync(journal, afterLoad));
    }

    private static async Task RunAsync(string name, AkkaPlugins plugins, Func<Journal, Task> measure)
    {
        var system = ActorSystem.Create(name, plugins.Config);
        try
        {
            IActorRef[] writers =
            [
                .. Enumerable.Range(0, Actors).Select(i => system.ActorOf(Props.Create<Writer>($"{i}"))),
            ];

            // The read journal of SQL waits only five seconds for its journal to start.
            await Task.WhenAll(writers.Select(writer => WriteAsync(writer, [])));
            await measure(new Journal(system.Materializer(), plugins.QueriesOf(system), writers));
        }
        finally
        {
            await system.Terminate();
        }
    }

    private static Task<bool> WriteAsync(IActorRef writer, object[] events) => writer.Ask<bool>(events, MaxWait);

    private static byte[] NewEvent()
    {
        var bytes = new byte[EventBytes];
        BitConverter.TryWriteBytes(bytes, Stopwatch.GetTimestamp());
        return bytes;
    }

    private static async Task<double> PersistAsync(IActorRef[] writers)
    {
        var (clock, count) = (Stopwatch.StartNew(), 0);
        await Task.WhenAll(
            writers.Select(async writer =>
            {
                while (clock.Elapsed < RowTime)
                {
                    await WriteAsync(writer, [NewEvent()]);
                    Interlocked.Increment(ref count);
                }
            })
        );
        return count / clock.Elapsed.TotalSeconds;
    }

    private async Task MeasureLiveAsync(Journal journal)
    {
        // The runtime compiles both plug-ins while they run.
        for (var i = 0; i < WarmUpRows; i++)
        {
            await PersistAsync(journal.Writers);
        }

        var firstArrived = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var delays = ((IEventsByTagQuery)journal.Queries)
            .EventsByTag("timed", Start)
            .Select(found =>
            {
                firstArrived.TrySetResult();
                return Stopwatch.GetElapsedTime(BitConverter.ToInt64((byte[])found.Event)).TotalMilliseconds;
            })
            .Skip(1)
            .Take(DelaySamples + 1)
            .RunWith(Sink.Seq<double>(), journal.Materializer);
        await WriteTimedAsync();
        await await Task.WhenAny(firstArrived.Task, delays).WaitAsync(MaxWait);
        using var timer = new PeriodicTimer(SampleInterval);
        for (var i = 0; i < DelaySamples && await timer.WaitForNextTickAsync(); i++)
        {
            await WriteTimedAsync();
        }

        // The last samples arrive before the load begins, and one more event ends the query after it.
        await Task.Delay(RowTime);
        await MeasurePersistAsync("beside a live query");
        await WriteTimedAsync();
        var measured = await delays.WaitAsync(MaxWait);
        await MeasurePersistAsync("no query");
        double[] sorted = [.. measured.Take(DelaySamples).Order()];
        report("delay, median, ms", sorted[DelaySamples / 2]);
        report("delay, longest, ms", sorted[^1]);
        report("delay right after that load, ms", measured[^1]);

        Task WriteTimedAsync() => WriteAsync(journal.Writers[0], [new Tagged(NewEvent(), ["timed"])]);

        async Task MeasurePersistAsync(string state)
        {
            report($"`Persist` per s, 1 actor, {state}", await PersistAsync(journal.Writers[..1]));
            report($"`Persist` per s, {Actors} actors, {state}", await PersistAsync(journal.Writers));
        }
    }

    private async Task MeasureCatchUpAsync(Journal journal, Func<Task> afterLoad)
    {
        // Each event is a write of its own, and the actors take turns after every 20.
        var clock = Stopwatch.StartNew();
        await Task.WhenAll(
            journal.Writers.Select(async writer =>
            {
                foreach (var numbers in Enumerable.Range(1, Events / Actors).Chunk(20))
                {
                    await WriteAsync(
                        writer,
                        [.. numbers.Select(n => new Tagged(NewEvent(), n % 100 == 0 ? ["all", "rare"] : ["all"]))]
                    );
                }
            })
        );
        report($"store {Events:N0} tagged events, per s", Events / clock.Elapsed.TotalSeconds);
        await afterLoad();

        var byTag = (ICurrentEventsByTagQuery)journal.Queries;
        await TimeAsync("the journal's first query, all match", byTag.CurrentEventsByTag("all", Start), Events);
        await TimeAsync("catch-up by tag, all match", byTag.CurrentEventsByTag("all", Start), Events);
        await TimeAsync("catch-up by tag, 1% match", byTag.CurrentEventsByTag("rare", Start), Events / 100);
        await TimeAsync(
            "catch-up of all events",
            ((ICurrentAllEventsQuery)journal.Queries).CurrentAllEvents(Start),
            Events
        );

        async Task TimeAsync(string row, Source<EventEnvelope, NotUsed> query, int expected)
        {
            clock.Restart();
            var count = await query.TakeWithin(MaxCatchUp).RunAggregate(0, (sum, _) => sum + 1, journal.Materializer);
            var isCutShort = clock.Elapsed >= MaxCatchUp && count < expected;
            SurveyRun.Check(count == expected || isCutShort, $"{row}: {count} events instead of {expected}");
            report($"{row}, events per s", count / clock.Elapsed.TotalSeconds);
        }
    }

    private sealed record Journal(IMaterializer Materializer, IReadJournal Queries, IActorRef[] Writers);

    /// <summary>Persists each event of a message as a write of its own, and replies when all are stored.</summary>
    private sealed class Writer : ReceivePersistentActor
    {
        private IActorRef _client = ActorRefs.Nobody;

        public Writer(string id)
        {
            PersistenceId = id;
            Command<object[]>(events =>
            {
                _client = Sender;
                Array.ForEach(events, item => PersistAsync(item, _ => { }));
                DeferAsync(Sender, sender => sender.Tell(true));
            });
        }

        public override string PersistenceId { get; }

        protected override void OnPersistFailure(Exception cause, object @event, long sequenceNr) =>
            _client.Tell(new Status.Failure(cause));
    }
}
