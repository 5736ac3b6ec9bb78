using Microsoft.Extensions.Logging;
using PaxosStore.Kv;

namespace PaxosStore.Node.Facts;

/// <summary>Tracks the batch that the learner is applying, so that other threads can report a hang.</summary>
internal sealed class ApplyWatchdog
{
    private static readonly TimeSpan SlowAfter = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan StuckAfter = TimeSpan.FromMinutes(1);

    private volatile Running? _running;

    public void Begin(in LogBatch batch, TimeSpan now) => _running = new Running(batch, now);

    public void End(TimeSpan now, ILogger log)
    {
        LogIfSlow(now, log);
        _running = null;
    }

    public void LogIfSlow(TimeSpan now, ILogger log)
    {
        if (_running is { } running && now - running.Since >= SlowAfter)
        {
            log.SlowApply(running.Batch.Slot, running.Batch.Describe(), (long)(now - running.Since).TotalMilliseconds);
        }
    }

    /// <summary>Returns the slot that has been applying for too long; null if there is none.</summary>
    public long? FindStuckSlot(TimeSpan now) =>
        _running is { } running && now - running.Since >= StuckAfter ? running.Batch.Slot : null;

    private sealed record Running(LogBatch Batch, TimeSpan Since);
}
