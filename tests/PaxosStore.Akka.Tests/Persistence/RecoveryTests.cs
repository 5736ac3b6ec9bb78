using Akka.Persistence;

namespace PaxosStore.AkkaNet.Tests.Persistence;

public sealed class RecoveryTests : PersistenceTestKit
{
    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_recovery_reads_many_pages_while_the_store_compacts_after_each()
    {
        var notebook = await Notebook.OpenAsync(App);
        await notebook.WriteBatchAsync(SingleWrites(2500));
        await notebook.WriteAsync([.. Enumerable.Range(2501, 500).Select(number => $"{number}")]);
        Link.After = async (_, token) =>
            await Store.Maintenance.CompactAsync((await Store.PutAsync("other", "", token)).Revision, token);

        Assert.Equal(new Notes(Numbers(3000), 3000), await Notebook.RecoverAsync(App));
        Assert.Equal(Numbers(2600), await RecoverTextAsync(new Recovery(SnapshotSelectionCriteria.None, 2600)));
        Assert.Equal(Numbers(1001), await RecoverTextAsync(new Recovery(SnapshotSelectionCriteria.None, 3000, 1001)));
        Assert.Equal(1000, Link.Reads.Max(read => read.Entries.Count));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_page_of_large_events_stays_below_one_mebibyte()
    {
        var notebook = await Notebook.OpenAsync(App);
        await notebook.WriteBatchAsync(SingleWrites(12, suffix: new string('x', 300_000)));

        Assert.Equal(await notebook.ReadAsync(), await Notebook.RecoverAsync(App));
        Assert.InRange(Link.Reads.Max(read => read.Entries.Sum(entry => entry.Value.Length)), 900_000, 1 << 20);
    }

    /// <summary>A recovery reads the snapshots, the head, the first keys, their events, and so on.</summary>
    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(1, true)]
    [InlineData(2, true)]
    [InlineData(3, false)]
    [InlineData(4, false)]
    public async Task A_recovery_fails_if_another_actor_deletes_events_that_it_needs(int request, bool savesSnapshot)
    {
        var other = await Notebook.OpenAsync(StartSystem(Plugins, Store));
        await other.WriteBatchAsync(SingleWrites(1200));
        Link.After = AtRequest(request, async () =>
        {
            await (savesSnapshot ? other.SaveSnapshotAsync() : Task.CompletedTask);
            await other.DeleteEventsAsync(1100);
        });

        var error = await Assert.ThrowsAsync<InvalidOperationException>(() => Notebook.OpenAsync(App));

        Assert.Contains("during this recovery", error.Message);
    }

    [Fact]
    public async Task Persistence_IDs_and_applications_do_not_share_keys()
    {
        string[] ids = ["a", "a/", "a%2F", "a/events", "a/head", "ab", "/", "é 😀", "\ud800", "\ud801", "a\0"];
        var otherApp = StartSystem(Plugins + "akka.paxos-store.persistence.application-name = \"My-Shop/a\"");
        var books = ids.SelectMany(id => (ActorSystem[])[App, otherApp], (id, system) => (system, id)).Index().ToList();
        foreach (var (index, (system, id)) in books)
        {
            var notebook = await Notebook.OpenAsync(system, id);
            await notebook.DeleteSnapshotsAsync(SnapshotSelectionCriteria.Latest);
            await notebook.SaveSnapshotAsync($"s{index}");
            await notebook.WriteAsync("deleted", $"e{index}");
            await notebook.DeleteEventsAsync(1);
        }

        foreach (var (index, (system, id)) in books)
        {
            Assert.Equal(new Notes($"s{index} e{index}", 2, Snapshot: 0), await Notebook.RecoverAsync(system, id));
        }
    }

    [Fact]
    public async Task A_key_that_the_plug_in_did_not_write_fails_the_recovery_and_is_named()
    {
        await (await Notebook.OpenAsync(App)).WriteAsync("a");
        var events = await Store.ListAsync(KeyRange.Prefix("akka/persistence/My-Shop/book/events/")).SingleAsync();
        await Store.PutAsync(events.Key, "edited");

        var error = await Assert.ThrowsAsync<InvalidDataException>(() => Notebook.OpenAsync(App));

        Assert.Contains(events.Key.ToString(), error.Message);
    }

    private static string Numbers(int count) => string.Join(' ', Enumerable.Range(1, count));

    private async Task<string> RecoverTextAsync(Recovery recovery) =>
        (await Notebook.RecoverAsync(App, recovery: recovery)).Text;
}
