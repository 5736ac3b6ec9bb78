using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Tests.Actors;

public class ApplyWatchdogTests
{
    private static readonly LogBatch Batch = new(
        1,
        1,
        default,
        0,
        [CommandCodec.Encode(1, 1, 0, new CompactCommand(1)), new byte[] { 255 }]
    );

    [Fact]
    public void A_batch_is_reported_as_stuck_after_one_minute_until_it_completes()
    {
        var watchdog = new ApplyWatchdog();
        watchdog.Begin(Batch, TimeSpan.FromSeconds(10));
        Assert.Null(watchdog.FindStuckSlot(TimeSpan.FromSeconds(69)));
        Assert.Equal(1, watchdog.FindStuckSlot(TimeSpan.FromSeconds(70)));

        watchdog.End(TimeSpan.FromSeconds(71), NullLogger.Instance);
        Assert.Null(watchdog.FindStuckSlot(TimeSpan.FromSeconds(72)));
    }

    [Fact]
    public void The_error_for_an_unknown_command_includes_the_slot_and_the_next_step()
    {
        var failure = Assert.Throws<ApplyFailedException>(() =>
            ApplyFailedException.ApplyOrThrow(new KvStateMachine(), Batch)
        );

        Assert.Matches(@"^slot 1 \(1 CompactCommand, 1 undecodable\).*offline export .* --slot 0", failure.Message);
    }

    [Fact]
    public void The_error_for_a_lack_of_memory_includes_the_slot_and_the_next_step()
    {
        var failure = new ApplyFailedException(Batch, new InsufficientMemoryException());

        Assert.Matches("^slot 1 .*Raise the memory limit.*--slot 0", failure.Message);
    }
}
