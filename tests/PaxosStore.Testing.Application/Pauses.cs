using System.Diagnostics;

namespace PaxosStore.Testing.Application;

/// <summary>
/// Notices pauses of this process. After a pause, an actor can work before any timer has fired. Only a guard prevents
/// harm then, so plain work in the first moments does not count.
/// </summary>
internal static class Pauses
{
    // A node has at least this time to stop its actors, so a shorter pause is no excuse.
    private static readonly TimeSpan MinPause = TimeSpan.FromSeconds(0.5);

    private static long _lastTick = Stopwatch.GetTimestamp();
    private static volatile Task _waking = Task.CompletedTask;

    public static bool HasJustWoken => IsTickLate || !_waking.IsCompleted;

    private static bool IsTickLate => Stopwatch.GetElapsedTime(Volatile.Read(ref _lastTick)) > MinPause;

    /// <summary>Starts a thread of its own, so that a busy thread pool does not pass for a pause.</summary>
    public static void Watch() => new Thread(Tick) { IsBackground = true }.Start();

    private static void Tick()
    {
        while (true)
        {
            var now = Stopwatch.GetTimestamp();
            if (Stopwatch.GetElapsedTime(_lastTick, now) > MinPause)
            {
                _waking = WakeAsync();
            }

            Volatile.Write(ref _lastTick, now);
            Thread.Sleep(MinPause / 10);
        }
    }

    // This takes two seconds, and longer while the thread pool works off what has piled up. So does the stop of an
    // actor.
    private static async Task WakeAsync()
    {
        for (var turn = 0; turn < 10; turn++)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(200));
        }
    }
}
