using System.Diagnostics;

namespace PaxosStore.Node.Storage;

/// <summary>
/// Slows background work down: it rests as long as it has worked, so that requests have the disk and a core to
/// themselves half of the time.
/// </summary>
internal sealed class DutyCycle
{
    // Timers are no finer than a millisecond, so short stretches of work add up first.
    private static readonly TimeSpan Stretch = TimeSpan.FromMilliseconds(2);

    private long _began = Stopwatch.GetTimestamp();

    /// <summary>Call after each piece of the work.</summary>
    public async ValueTask RestAsync(CancellationToken cancellation)
    {
        var worked = Stopwatch.GetElapsedTime(_began);
        if (worked < Stretch)
        {
            return;
        }

        await Task.Delay(worked, cancellation).ConfigureAwait(false);
        _began = Stopwatch.GetTimestamp();
    }
}
