using System.Text.Json;
using Akka.Persistence;
using Akka.Persistence.Journal;
using PaxosStore.Testing.Processes;

namespace PaxosStore.AkkaNet.Tests.Persistence;

/// <summary>
/// Recovers an actor from the keys that an earlier version has stored. A round trip misses a change that affects both
/// the writer and the reader, after which an upgraded application would find no events. Never replace the fixture.
/// </summary>
public sealed class RecordedStreamTests : PersistenceTestKit
{
    private const string Id = "orders/é 1%";

    internal static readonly string Fixture = Path.Combine(
        Repository.Root,
        "tests/PaxosStore.Akka.Tests/Fixtures/stream-1.json"
    );

    [Fact]
    public async Task An_actor_recovers_from_recorded_events_and_a_snapshot_and_goes_on()
    {
        if (!File.Exists(Fixture))
        {
            await RecordAsync();
            Assert.Fail($"There was no fixture. Commit {Fixture}.");
        }

        var keys = JsonSerializer.Deserialize<Dictionary<string, byte[]>>(await File.ReadAllTextAsync(Fixture))!;
        foreach (var (key, value) in keys)
        {
            await Store.PutAsync(key, value);
        }

        var withoutSnapshot = new Recovery(SnapshotSelectionCriteria.None);
        Assert.Equal(new Notes("b c 4 tagged", 5), await Notebook.RecoverAsync(App, Id, withoutSnapshot));
        await (await Notebook.OpenAsync(App, Id)).WriteAsync("new");
        Assert.Equal(new Notes("a b c 4 tagged new", 6, Snapshot: 3), await Notebook.RecoverAsync(App, Id));
    }

    private async Task RecordAsync()
    {
        var notebook = await Notebook.OpenAsync(App, Id);
        await notebook.WriteAsync("a", "b", "c");
        await notebook.SaveSnapshotAsync();
        await notebook.DeleteEventsAsync(1);
        await notebook.WriteAsync(4);
        await notebook.WriteAsync(new Tagged("tagged", ["tag"]));
        var stored = await Store.RangeAsync(new RangeOperation(KeyRange.Prefix("akka/persistence/")));
        var keys = stored.Entries.ToDictionary(entry => entry.Key.ToString(), entry => entry.Value.Memory.ToArray());
        Directory.CreateDirectory(Path.GetDirectoryName(Fixture)!);
        await File.WriteAllTextAsync(Fixture, JsonSerializer.Serialize(keys) + "\n");
    }
}
