using System.Diagnostics;

namespace PaxosStore.Client;

/// <summary>Tells a timeout in the application's thread pool from a failure of the store.</summary>
/// <remarks>
/// <list type="number">
/// <item>A hundred work items block in a synchronous <c>Acquire</c>. The pool adds four threads a second.</item>
/// <item>The store answers at once, but each reply waits in the pool's queue behind those work items.</item>
/// <item>The first requests time out meanwhile, although their callers would wait longer.</item>
/// </list>
/// </remarks>
internal static class BusyPool
{
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MinStall = TimeSpan.FromSeconds(5);

    /// <summary>Repeats a request that is safe to repeat, if the pool stalled while the request failed.</summary>
    internal static async Task<T> RetryAsync<T>(Func<Task<T>> send)
    {
        while (true)
        {
            var request = send();
            var stalled = StallsAsync(request);
            try
            {
                return await request.ConfigureAwait(false);
            }
            catch (PaxosStoreException e) when (e.Error == StoreError.Unavailable)
            {
                if (!await stalled.ConfigureAwait(false))
                {
                    throw;
                }
            }
        }
    }

    /// <summary>Returns whether a work item waits for long in the pool's queue before the request ends.</summary>
    private static async Task<bool> StallsAsync(Task request)
    {
        while (!request.IsCompleted)
        {
            var start = Stopwatch.GetTimestamp();
            await Task.WhenAny(request, Task.Delay(ProbeInterval)).ConfigureAwait(false);

            // A timer can overtake the pool's queue, and this work item can't.
            await Task
                .Factory.StartNew(
                    () => { },
                    CancellationToken.None,
                    TaskCreationOptions.PreferFairness,
                    TaskScheduler.Default
                )
                .ConfigureAwait(false);
            if (Stopwatch.GetElapsedTime(start) >= MinStall)
            {
                return true;
            }
        }

        return false;
    }
}
