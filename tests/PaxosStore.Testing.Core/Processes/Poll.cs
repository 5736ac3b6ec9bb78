using System.Diagnostics;

namespace PaxosStore.Testing.Processes;

/// <summary>Waits for a condition that no event announces.</summary>
internal static class Poll
{
    private static readonly TimeSpan DefaultLimit = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan DefaultInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>Waits until a condition holds.</summary>
    /// <param name="description">Completes the sentence "Timed out waiting until ...".</param>
    /// <param name="condition">The condition. An exception ends the wait.</param>
    /// <param name="limit">The longest wait. The default suits a busy machine.</param>
    /// <param name="details">Returns more text for the failure, such as logs.</param>
    /// <param name="interval">The pause between checks.</param>
    /// <exception cref="TimeoutException">The limit has passed.</exception>
    public static async Task UntilAsync(
        string description,
        Func<Task<bool>> condition,
        TimeSpan? limit = null,
        Func<string>? details = null,
        TimeSpan? interval = null
    )
    {
        if (!await TryUntilAsync(condition, limit, interval))
        {
            var seconds = (limit ?? DefaultLimit).TotalSeconds;
            throw new TimeoutException(
                $"Timed out after {seconds} s waiting until {description}.\n{details?.Invoke()}"
            );
        }
    }

    /// <summary>Waits until a condition holds, or throws <see cref="TimeoutException"/>.</summary>
    public static Task UntilAsync(
        string description,
        Func<bool> condition,
        TimeSpan? limit = null,
        Func<string>? details = null,
        TimeSpan? interval = null
    ) => UntilAsync(description, () => Task.FromResult(condition()), limit, details, interval);

    /// <summary>Returns whether a condition comes to hold within the limit.</summary>
    public static async Task<bool> TryUntilAsync(
        Func<Task<bool>> condition,
        TimeSpan? limit = null,
        TimeSpan? interval = null
    )
    {
        var stopwatch = Stopwatch.StartNew();
        while (!await condition())
        {
            if (stopwatch.Elapsed > (limit ?? DefaultLimit))
            {
                return false;
            }

            await Task.Delay(interval ?? DefaultInterval);
        }

        return true;
    }

    /// <summary>Returns whether a condition comes to hold within the limit.</summary>
    public static Task<bool> TryUntilAsync(Func<bool> condition, TimeSpan? limit = null, TimeSpan? interval = null) =>
        TryUntilAsync(() => Task.FromResult(condition()), limit, interval);

    /// <summary>Repeats an attempt after each transient error. Throws the last one after the limit.</summary>
    public static async Task<T> RetryAsync<T>(
        Func<Task<T>> attempt,
        Func<Exception, bool> isTransient,
        TimeSpan? limit = null
    )
    {
        var stopwatch = Stopwatch.StartNew();
        while (true)
        {
            try
            {
                return await attempt();
            }
            catch (Exception e) when (isTransient(e) && stopwatch.Elapsed < (limit ?? DefaultLimit))
            {
                await Task.Delay(DefaultInterval);
            }
        }
    }

    /// <summary>Repeats an attempt after each transient error. Throws the last one after the limit.</summary>
    public static Task RetryAsync(Func<Task> attempt, Func<Exception, bool> isTransient, TimeSpan? limit = null) =>
        RetryAsync(
            async () =>
            {
                await attempt();
                return true;
            },
            isTransient,
            limit
        );
}
