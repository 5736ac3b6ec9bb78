namespace PaxosStore.Server.Hosting;

/// <summary>
/// Switches the thread pool between one and two workers on machines with at most two cores. By default the runtime
/// wakes a second worker for almost every work item, which wastes CPU. This class adds the second worker temporarily,
/// when the first is blocked or the process uses most of a core.
/// </summary>
internal sealed class WorkerPace
{
    /// <summary>The sampling interval.</summary>
    internal static readonly TimeSpan Period = TimeSpan.FromMilliseconds(25);

    private const double Busy = 0.75;
    private static readonly TimeSpan Stretch = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan Relief = TimeSpan.FromSeconds(1);

    private long _completed = -1;
    private (TimeSpan Time, TimeSpan Cpu) _stretch;
    private TimeSpan _twoUntil;

    /// <summary>Records a sample and returns the number of workers to use until the next one: 1 or 2.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <param name="cpu">CPU time that the process has used.</param>
    /// <param name="completed">Completed work items since the start.</param>
    /// <param name="pending">Waiting work items.</param>
    public int Sample(TimeSpan now, TimeSpan cpu, long completed, long pending)
    {
        var stands = pending > 0 && completed == _completed;
        _completed = completed;
        if (now - _stretch.Time >= Stretch)
        {
            stands |= cpu - _stretch.Cpu > (now - _stretch.Time) * Busy;
            _stretch = (now, cpu);
        }

        if (stands)
        {
            _twoUntil = now + Relief;
        }

        return now < _twoUntil ? 2 : 1;
    }

    // On larger machines the runtime decides.
    private static bool Applies => Environment.ProcessorCount <= 2;

    /// <summary>
    /// Disables the runtime's hill-climbing algorithm. Call this before the thread pool is first used.
    /// </summary>
    public static void TakeOver()
    {
        if (Applies)
        {
            AppContext.SetSwitch("System.Threading.ThreadPool.HillClimbing.Disable", true);
        }
    }

    /// <summary>Starts tuning the thread pool. Dispose the result to stop.</summary>
    public static IDisposable? Keep() => Applies ? new Keeper() : null;

    private sealed class Keeper : IDisposable
    {
        private readonly ManualResetEvent _stop = new(false);
        private readonly Thread _thread;

        public Keeper()
        {
            _thread = new Thread(Run) { Name = "worker pace", IsBackground = true };
            _thread.UnsafeStart();
        }

        public void Dispose()
        {
            _stop.Set();
            _thread.Join();
            _stop.Dispose();
        }

        private void Run()
        {
            var pace = new WorkerPace();
            var start = TimeProvider.System.GetTimestamp();
            var workers = 0;
            while (!_stop.WaitOne(Period))
            {
                var wanted = pace.Sample(
                    TimeProvider.System.GetElapsedTime(start),
                    Environment.CpuUsage.TotalTime,
                    ThreadPool.CompletedWorkItemCount,
                    ThreadPool.PendingWorkItemCount
                );
                if (wanted != workers)
                {
                    Allow(wanted);
                }

                workers = wanted;
            }

            Allow(2);
        }

        /// <summary>
        /// Sets the number of workers. Raising the minimum wakes a worker immediately, and briefly lowering the maximum
        /// retires one.
        /// </summary>
        private static void Allow(int workers)
        {
            ThreadPool.GetMaxThreads(out var most, out var ports);
            ThreadPool.SetMinThreads(workers, 1);
            if (workers > 1)
            {
                return;
            }

            ThreadPool.SetMaxThreads(workers, ports);
            ThreadPool.SetMaxThreads(most, ports);
        }
    }
}
