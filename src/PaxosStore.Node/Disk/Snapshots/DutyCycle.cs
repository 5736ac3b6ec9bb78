using System.Diagnostics;

namespace PaxosStore.Node.Disk.Snapshots;

/// <summary>
/// Throttles background work to a 50% duty cycle, leaving the disk and the CPU to requests half of the time.
/// </summary>
internal sealed class DutyCycle
{
    // Timers have millisecond resolution, so shorter periods of work accumulate before a pause.
    private static readonly TimeSpan MinWorkTime = TimeSpan.FromMilliseconds(2);

    private long _startedAt = Stopwatch.GetTimestamp();

    /// <summary>Blocks for as long as the work since the last pause took. Call it after each unit of work.</summary>
    public void Pause(CancellationToken cancellation)
    {
        var worked = Stopwatch.GetElapsedTime(_startedAt);
        if (worked < MinWorkTime)
        {
            return;
        }

        cancellation.WaitHandle.WaitOne(worked);
        cancellation.ThrowIfCancellationRequested();
        _startedAt = Stopwatch.GetTimestamp();
    }
}
