using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Kv.Tests;

/// <summary>Callers can wait for events and for a revision.</summary>
public class WaitingTests
{
    private readonly StateMachineHarness _machine = new();

    private static CancellationToken TimeoutToken => new CancellationTokenSource(TimeSpan.FromSeconds(30)).Token;

    [Fact]
    public async Task A_reader_waits_for_events_and_gets_each_once()
    {
        using var watcher = _machine.State.Watches.Open(new WatchSpec(KeyRange.SingleKey("a"u8.ToArray()), 0));
        var first = watcher.ReadAsync(1_000, TimeoutToken).AsTask();
        _machine.Put("b", "0");
        Assert.False(first.IsCompleted);

        _machine.Put("a", "1");
        _machine.Put("a", "2");

        List<KvEvent> events = [.. (await first).Events];
        while (events.Count < 2)
        {
            events.AddRange((await watcher.ReadAsync(1_000, TimeoutToken)).Events);
        }

        Assert.Equal(["1", "2"], events.Select(e => Bytes.Text(e.Kv.Value)));
    }

    [Fact]
    public async Task A_canceled_read_loses_no_events()
    {
        using var watcher = _machine.State.Watches.Open(new WatchSpec(KeyRange.SingleKey("a"u8.ToArray()), 0));
        using var cancellation = new CancellationTokenSource();
        var canceledRead = watcher.ReadAsync(1_000, cancellation.Token).AsTask();
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => canceledRead);

        _machine.Put("a", "1");

        Assert.Single((await watcher.ReadAsync(1_000, TimeoutToken)).Events);
    }

    [Fact]
    public async Task Reading_compacted_events_fails_with_Compacted()
    {
        _machine.Put("a", "1");
        _machine.Put("a", "2");
        _machine.Run(new CompactCommand(3));
        using var watcher = _machine.State.Watches.Open(new WatchSpec(KeyRange.SingleKey("a"u8.ToArray()), 1));

        var error = await Assert.ThrowsAsync<KvException>(() => watcher.ReadAsync(1_000, TimeoutToken).AsTask());
        Assert.Equal(KvErrorCode.Compacted, error.Code);
    }

    [Fact]
    public async Task WaitForRevision_completes_when_the_revision_is_reached()
    {
        var reached = _machine.State.Watches.WaitForRevisionAsync(3, TimeoutToken).AsTask();
        _machine.Put("a", "1");
        Assert.False(reached.IsCompleted);

        _machine.Put("a", "2");

        Assert.Equal(3, (await reached).Revision);
        Assert.Equal(3, (await _machine.State.Watches.WaitForRevisionAsync(2, TimeoutToken)).Revision);
    }
}
