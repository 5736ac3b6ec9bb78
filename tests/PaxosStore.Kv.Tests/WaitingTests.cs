using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Kv.Tests;

/// <summary>Callers can wait for events and for a revision.</summary>
public class WaitingTests
{
    private readonly Machine _machine = new();

    private static CancellationToken Soon => new CancellationTokenSource(TimeSpan.FromSeconds(30)).Token;

    [Fact]
    public async Task A_reader_waits_for_events_and_gets_each_once()
    {
        using var watcher = _machine.State.Watches.Open(new WatchSpec(KeyRange.SingleKey("a"u8.ToArray()), 0));
        var first = watcher.ReadAsync(1_000, Soon).AsTask();
        _machine.Put("b", "0");
        Assert.False(first.IsCompleted);

        _machine.Put("a", "1");
        _machine.Put("a", "2");

        List<KvEvent> events = [.. (await first).Events];
        while (events.Count < 2)
        {
            events.AddRange((await watcher.ReadAsync(1_000, Soon)).Events);
        }

        Assert.Equal(["1", "2"], events.Select(e => Bytes.Text(e.Kv.Value)));
    }

    [Fact]
    public async Task A_reader_that_gave_up_loses_nothing()
    {
        using var watcher = _machine.State.Watches.Open(new WatchSpec(KeyRange.SingleKey("a"u8.ToArray()), 0));
        using var impatient = new CancellationTokenSource();
        var given = watcher.ReadAsync(1_000, impatient.Token).AsTask();
        await impatient.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => given);

        _machine.Put("a", "1");

        Assert.Single((await watcher.ReadAsync(1_000, Soon)).Events);
    }

    [Fact]
    public async Task A_reader_hears_that_its_events_are_compacted()
    {
        _machine.Put("a", "1");
        _machine.Put("a", "2");
        _machine.Run(new CompactCommand(3));
        using var watcher = _machine.State.Watches.Open(new WatchSpec(KeyRange.SingleKey("a"u8.ToArray()), 1));

        var error = await Assert.ThrowsAsync<KvException>(() => watcher.ReadAsync(1_000, Soon).AsTask());
        Assert.Equal(KvErrorCode.Compacted, error.Code);
    }

    [Fact]
    public async Task A_state_is_handed_out_once_it_has_reached_the_revision_asked_for()
    {
        var reached = _machine.State.Watches.WaitForRevisionAsync(3, Soon).AsTask();
        _machine.Put("a", "1");
        Assert.False(reached.IsCompleted);

        _machine.Put("a", "2");

        Assert.Equal(3, (await reached).Revision);
        Assert.Equal(3, (await _machine.State.Watches.WaitForRevisionAsync(2, Soon)).Revision);
    }
}
