using Akka.Persistence;

namespace PaxosStore.AkkaNet.Tests.Persistence;

/// <summary>Two actors with one persistence ID, as during a partition of the application's cluster.</summary>
public sealed class SecondWriterTests : PersistenceTestKit
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_stale_writer_can_neither_write_nor_delete_nor_save_a_snapshot(bool isOnTheSameNode)
    {
        var stale = await Notebook.OpenAsync(App);
        await stale.WriteAsync("a");
        var current = await Notebook.OpenAsync(isOnTheSameNode ? App : StartSystem(Plugins));
        await current.SaveSnapshotAsync();
        await current.WriteAsync("b");
        var revision = await RevisionAsync();

        await AssertStaleAsync(stale.SaveSnapshotAsync("stale"));
        await AssertStaleAsync(stale.DeleteEventsAsync(1));
        await AssertStaleAsync(stale.DeleteSnapshotAsync(1));
        await AssertStaleAsync(stale.DeleteSnapshotsAsync(SnapshotSelectionCriteria.Latest));
        await AssertStaleAsync(stale.WriteAsync("x", "y"));

        Assert.Equal(revision, await RevisionAsync());
        Assert.Empty(await current.WriteAsync("c"));
        Assert.Equal(new Notes("a b c", 3, Snapshot: 1), await Notebook.RecoverAsync(App));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Of_fifty_writers_one_wins_and_the_failures_of_the_others_stop_nobody()
    {
        var writers = await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => Notebook.OpenAsync(App)));
        var writes = writers.Select((writer, index) => writer.WriteAsync($"{index}", $"{index}")).ToList();
        await Assert.ThrowsAsync<InvalidOperationException>(() => Task.WhenAll(writes));

        var winner = writes.IndexOf(Assert.Single(writes, write => write.IsCompletedSuccessfully));
        Assert.Empty(await writers[winner].WriteAsync("next"));
        Assert.Equal(new Notes($"{winner} {winner} next", 3), await Notebook.RecoverAsync(App));
    }

    [Fact]
    public async Task A_rejected_write_does_not_let_a_stale_writer_pass_the_current_one()
    {
        var stale = await Notebook.OpenAsync(App);
        await (await Notebook.OpenAsync(App)).WriteAsync("a");
        Assert.Single(await stale.WriteAsync(new Unserializable()));

        await AssertStaleAsync(stale.WriteAsync("x"));

        Assert.Equal(new Notes("a", 1), await Notebook.RecoverAsync(App));
    }

    [Fact]
    public async Task A_snapshot_after_a_rejected_write_hides_no_event_of_another_writer()
    {
        var first = await Notebook.OpenAsync(App);
        await first.WriteAsync("a");
        var second = await Notebook.OpenAsync(App);
        Assert.Single(await first.WriteAsync(new Unserializable()));
        await first.SaveSnapshotAsync();

        await AssertStaleAsync(second.WriteAsync("would be event 2"));
    }

    [Fact]
    public async Task A_snapshot_between_the_reads_of_a_recovery_fences_the_recovered_actor()
    {
        var first = await Notebook.OpenAsync(StartSystem(Plugins, Store));
        await first.SaveSnapshotAsync("old");
        Link.After = AtRequest(2, () => first.SaveSnapshotAsync("new"));
        var second = await Notebook.OpenAsync(App);
        Assert.Equal("old", (await second.ReadAsync()).Text);

        await AssertStaleAsync(second.SaveSnapshotAsync());
    }

    [Fact]
    public async Task Deleting_all_events_keeps_the_sequence_number_and_the_fence()
    {
        var stale = await Notebook.OpenAsync(App);
        var current = await Notebook.OpenAsync(App);
        await current.WriteAsync("a", "b");
        await current.DeleteEventsAsync(long.MaxValue);

        await AssertStaleAsync(stale.WriteAsync("x"));

        Assert.Equal(new Notes("", 2), await Notebook.RecoverAsync(App));
    }

    [Fact]
    public async Task After_a_restore_an_actor_that_is_ahead_of_the_store_fails_and_its_successor_continues()
    {
        var notebook = await Notebook.OpenAsync(App);
        await notebook.WriteAsync("a");
        var keys = KeyRange.Prefix("akka/");
        var backup = await Store.ListAsync(keys).ToListAsync();
        await notebook.WriteAsync("lost");
        await Store.DeleteAsync(keys);
        await Task.WhenAll(backup.Select(entry => Store.PutAsync(entry.Key, entry.Value)));

        await AssertStaleAsync(notebook.SaveSnapshotAsync());
        await AssertStaleAsync(notebook.WriteAsync("x"));

        await (await Notebook.OpenAsync(App)).WriteAsync("b");
        Assert.Equal(new Notes("a b", 2), await Notebook.RecoverAsync(App));
    }

    [Fact]
    public async Task A_snapshot_and_an_event_of_one_actor_do_not_fence_each_other()
    {
        var notebook = await Notebook.OpenAsync(App);

        for (var round = 0; round < 20; round++)
        {
            await Task.WhenAll(notebook.SaveSnapshotAsync(), notebook.WriteAsync("a"));
        }

        Assert.Equal(20, (await Notebook.RecoverAsync(App)).Text.Split(' ').Length);
    }

    private static async Task AssertStaleAsync(Task request)
    {
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() => request);
        Assert.StartsWith("A second writer has changed the persistence ID 'book'", error.Message);
    }

    private async Task<long> RevisionAsync() => (await Store.RangeAsync(Operation.Get("any"))).Revision;
}
