namespace PaxosStore.Platform;

/// <summary>Keeps long or blocking work off the thread pool, which serves requests and applies the log.</summary>
public static class OwnThread
{
    /// <summary>Runs work on a new thread.</summary>
    public static Task RunAsync(Action work, CancellationToken cancellation) =>
        Task.Factory.StartNew(work, cancellation, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Runs work on a new thread, and returns its result.</summary>
    public static Task<T> RunAsync<T>(Func<T> work, CancellationToken cancellation) =>
        Task.Factory.StartNew(work, cancellation, TaskCreationOptions.LongRunning, TaskScheduler.Default);
}
