using System.Text;
using Akka.Cluster.Hosting;
using Akka.Cluster.Sharding;
using Akka.Hosting;
using Akka.Persistence;
using Akka.Persistence.Hosting;
using Akka.Persistence.Journal;
using Akka.Remote.Hosting;
using Akka.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using PaxosStore.AkkaNet.Persistence;
using AkkaPersistence = Akka.Persistence.Persistence;

namespace PaxosStore.AkkaNet.Tests.Persistence;

/// <summary>Tests what Akka expects of every plug-in, and what the comparison with SQL does not observe.</summary>
public sealed class PluginContractTests : PersistenceTestKit
{
    [Fact]
    public async Task An_event_keeps_its_serializer_its_manifests_its_writer_and_its_timestamp()
    {
        var serializer = $"akka.actor.serializers.note = \"{typeof(NoteSerializer).AssemblyQualifiedName}\"\n";
        var binding = $"akka.actor.serialization-bindings {{ \"{typeof(Note).AssemblyQualifiedName}\" = note }}";
        var writing = StartSystem(Plugins + serializer + binding);
        var probe = CreateTestProbe(writing);
        var first = new Persistent(new Tagged(new Note("a"), ["tag"]), 1, "book", "v1", false, null, "guid");
        var second = new Persistent(new Note("b"), 2, "book", writerGuid: "guid");
        var start = DateTime.UtcNow;
        JournalOf(writing).Tell(new WriteMessages([new AtomicWrite([first, second])], probe, 1));
        await probe.ExpectMsgAsync<WriteMessagesSuccessful>();
        var end = DateTime.UtcNow;

        // Without the binding, only the stored ID can select the serializer.
        var reading = StartSystem(Plugins + serializer);
        probe = CreateTestProbe(reading);
        JournalOf(reading).Tell(new ReplayMessages(1, long.MaxValue, long.MaxValue, "book", probe));

        var replayed = (await probe.ExpectMsgAsync<ReplayedMessage>()).Persistent;
        Assert.Equal(new Note("a as note-v2"), replayed.Payload);
        Assert.Equal(("book", 1, "v1"), (replayed.PersistenceId, replayed.SequenceNr, replayed.Manifest));
        Assert.Equal("guid", replayed.WriterGuid);
        Assert.InRange(replayed.Timestamp, start.Ticks, end.Ticks);
        Assert.Equal(2, (await probe.ExpectMsgAsync<ReplayedMessage>()).Persistent.SequenceNr);
        Assert.Equal(2, (await probe.ExpectMsgAsync<RecoverySuccess>()).HighestSequenceNr);
    }

    [Fact]
    public async Task A_sender_that_has_not_recovered_cannot_overwrite_an_event()
    {
        await (await Notebook.OpenAsync(App)).WriteAsync("a");
        var probe = CreateTestProbe(App);

        JournalOf(App).Tell(new WriteMessages([new AtomicWrite(new Persistent("x", 1, "book"))], probe, 1));

        await probe.ExpectMsgAsync<WriteMessagesFailed>();
        Assert.Equal(new Notes("a", 1), await Notebook.RecoverAsync(App));
    }

    [Fact]
    public async Task Snapshots_are_selected_and_deleted_by_both_bounds_of_numbers_and_timestamps()
    {
        var snapshots = AkkaPersistence.Instance.Apply(App).SnapshotStoreFor("");
        for (var number = 1; number <= 4; number++)
        {
            await snapshots.Ask<SaveSnapshotSuccess>(new SaveSnapshot(Metadata(number, number), "state"), MaxWait);
        }

        // A node whose clock is behind still replaces the snapshot.
        await snapshots.Ask<SaveSnapshotSuccess>(new SaveSnapshot(Metadata(4, day: 3), "state"), MaxWait);
        Assert.Equal(Metadata(4, day: 3), await LoadAsync(SnapshotSelectionCriteria.Latest));
        Assert.Equal(Metadata(2, day: 2), await LoadAsync(new(long.MaxValue, Day(2))));
        Assert.Null(await LoadAsync(new(long.MaxValue, Day(2), minSequenceNr: 3)));
        Assert.Null(await LoadAsync(new(2, DateTime.MaxValue, minTimestamp: Day(3))));

        var middle = new SnapshotSelectionCriteria(3, DateTime.MaxValue, minSequenceNr: 2);
        await snapshots.Ask<DeleteSnapshotsSuccess>(new DeleteSnapshots("book", middle), MaxWait);
        await snapshots.Ask<DeleteSnapshotSuccess>(new DeleteSnapshot(Metadata(4, day: 2)), MaxWait);
        Assert.Equal(Metadata(1, day: 1), await LoadAsync(new(3)));
        Assert.Equal(Metadata(4, day: 3), await LoadAsync(SnapshotSelectionCriteria.Latest));

        static DateTime Day(int day) => new(2030, 1, day, 0, 0, 0, DateTimeKind.Utc);

        static SnapshotMetadata Metadata(long sequenceNr, int day) => new("book", sequenceNr, Day(day));

        async Task<SnapshotMetadata?> LoadAsync(SnapshotSelectionCriteria criteria)
        {
            var load = new LoadSnapshot("book", criteria, long.MaxValue);
            return (await snapshots.Ask<LoadSnapshotResult>(load, MaxWait)).Snapshot?.Metadata;
        }
    }

    [Fact]
    public async Task The_hosting_method_selects_both_plug_ins_with_event_adapters_and_health_checks()
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddHealthChecks();
        builder.Services.AddAkka("shop", akka =>
            akka.AddHocon("akka.loglevel = OFF", HoconAddMode.Prepend)
                .AddSetup(new PaxosStoreSetup(Link))
                .WithPaxosPersistence(
                    journal => journal.AddEventAdapter<Splitter>("splitter", [typeof(Note)]).WithHealthCheck(),
                    snapshots => snapshots.WithHealthCheck()
                )
        );
        using var host = builder.Build();
        await host.StartAsync();
        var system = host.Services.GetRequiredService<ActorSystem>();
        var health = host.Services.GetRequiredService<HealthCheckService>();

        var notebook = await Notebook.OpenAsync(system);
        await notebook.SaveSnapshotAsync("start");
        await notebook.WriteAsync(new Note("a"));

        Assert.Equal(new Notes("start A v1", 1, Snapshot: 0), await Notebook.RecoverAsync(system));
        Assert.Equal(3, await Store.ListAsync(KeyRange.Prefix("akka/persistence/shop/book/")).CountAsync());
        Assert.Equal([HealthStatus.Healthy, HealthStatus.Healthy], await StatusesAsync());
        Link.Before = (_, _) => LoseReply();
        Assert.Equal([HealthStatus.Unhealthy, HealthStatus.Unhealthy], await StatusesAsync());
        await host.StopAsync();

        async Task<IEnumerable<HealthStatus>> StatusesAsync() =>
            (await health.CheckHealthAsync()).Entries.Values.Select(entry => entry.Status);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Sharding_can_remember_its_entities_in_the_store_while_another_journal_is_the_default()
    {
        var options = new ShardOptions
        {
            StateStoreMode = StateStoreMode.DData,
            RememberEntities = true,
            RememberEntitiesStore = RememberEntitiesStore.Eventsourced,
            JournalOptions = new PaxosJournalOptions(),
            SnapshotOptions = new PaxosSnapshotOptions(),
        };
        var extractor = HashCodeMessageExtractor.Create(maxNumberOfShards: 1, message => message as string);
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddAkka("shop", akka =>
            akka.AddHocon("akka.loglevel = OFF", HoconAddMode.Prepend)
                .WithRemoting("127.0.0.1", port: 0)
                .WithClustering()
                .WithPaxosStore(Server.Endpoint)
                .WithInMemorySnapshotStore()
                .WithShardRegion<Note>("notes", _ => Props.Empty, extractor, options)
        );
        using var host = builder.Build();
        await host.StartAsync();
        var system = host.Services.GetRequiredService<ActorSystem>();
        var cluster = Akka.Cluster.Cluster.Get(system);
        await cluster.JoinAsync(cluster.SelfAddress).WaitAsync(MaxWait);

        await (await Notebook.OpenAsync(system)).WriteAsync("a");
        await EventuallyAsync(async () =>
        {
            ActorRegistry.For(system).Get<Note>().Tell("entity");
            return await Store.GetAsync("akka/persistence/shop/%2Fsharding%2FnotesShard%2F0/head") is not null;
        });

        Assert.Null(await Store.GetAsync("akka/persistence/shop/book/head"));
        await host.StopAsync();
    }

    private static IActorRef JournalOf(ActorSystem system) => AkkaPersistence.Instance.Apply(system).JournalFor("");

    public sealed record Note(string Text);

    public sealed class NoteSerializer(ExtendedActorSystem system) : SerializerWithStringManifest(system)
    {
        public override int Identifier => 9001;

        public override string Manifest(object o) => "note-v2";

        public override byte[] ToBinary(object obj) => Encoding.UTF8.GetBytes(((Note)obj).Text);

        public override object FromBinary(byte[] bytes, string manifest) =>
            new Note($"{Encoding.UTF8.GetString(bytes)} as {manifest}");
    }

    public sealed class Splitter : IEventAdapter
    {
        public string Manifest(object evt) => "v1";

        public object ToJournal(object evt) => new Tagged(new Note(((Note)evt).Text.ToUpperInvariant()), ["note"]);

        public IEventSequence FromJournal(object evt, string manifest) =>
            EventSequence.Create(((Note)evt).Text, manifest);
    }
}
