namespace PaxosStore.Server.Hosting;

/// <summary>
/// Switches the thread pool between one and two workers on machines with at most two cores. By default the runtime
/// wakes a second worker for almost every work item, which wastes CPU. This class adds the second worker temporarily,
/// when the first is blocked or the process uses most of a core.
/// </summary>
internal sealed class ThreadPoolTuner
{
    /// <summary>The sampling interval.</summary>
    internal static readonly TimeSpan Period = TimeSpan.FromMilliseconds(25);

    private const double BusyCpuShare = 0.75;
    private static readonly TimeSpan CpuWindow = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan SecondWorkerDuration = TimeSpan.FromSeconds(1);

    private long _completed = -1;
    private (TimeSpan Time, TimeSpan Cpu) _windowStart;
    private TimeSpan _secondWorkerUntil;

    /// <summary>Records a sample and returns the number of workers to use until the next one: 1 or 2.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <param name="cpu">CPU time that the process has used.</param>
    /// <param name="completed">Completed work items since the start.</param>
    /// <param name="pending">Waiting work items.</param>
    public int Sample(TimeSpan now, TimeSpan cpu, long completed, long pending)
    {
        var needsSecondWorker = pending > 0 && completed == _completed;
        _completed = completed;
        if (now - _windowStart.Time >= CpuWindow)
        {
            needsSecondWorker |= cpu - _windowStart.Cpu > (now - _windowStart.Time) * BusyCpuShare;
            _windowStart = (now, cpu);
        }

        if (needsSecondWorker)
        {
            _secondWorkerUntil = now + SecondWorkerDuration;
        }

        return now < _secondWorkerUntil ? 2 : 1;
    }

    // On larger machines the runtime decides.
    private static bool Applies => Environment.ProcessorCount <= 2;

    /// <summary>
    /// Disables the runtime's hill-climbing algorithm. Call this before the thread pool is first used.
    /// </summary>
    public static void DisableHillClimbing()
    {
        if (Applies)
        {
            AppContext.SetSwitch("System.Threading.ThreadPool.HillClimbing.Disable", true);
        }
    }

    /// <summary>Starts tuning the thread pool. Dispose the result to stop.</summary>
    public static IDisposable? Start() => Applies ? new SamplingThread() : null;

    private sealed class SamplingThread : IDisposable
    {
        private readonly ManualResetEvent _stop = new(false);
        private readonly Thread _thread;

        public SamplingThread()
        {
            _thread = new Thread(Run) { Name = "pool tuner", IsBackground = true };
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
            var tuner = new ThreadPoolTuner();
            var start = TimeProvider.System.GetTimestamp();
            var workers = 0;
            while (!_stop.WaitOne(Period))
            {
                var wanted = tuner.Sample(
                    TimeProvider.System.GetElapsedTime(start),
                    Environment.CpuUsage.TotalTime,
                    ThreadPool.CompletedWorkItemCount,
                    ThreadPool.PendingWorkItemCount
                );
                if (wanted != workers)
                {
                    SetWorkerCount(wanted);
                }

                workers = wanted;
            }

            SetWorkerCount(2);
        }

        /// <summary>
        /// Sets the number of workers. Raising the minimum wakes a worker immediately, and briefly lowering the maximum
        /// retires one.
        /// </summary>
        private static void SetWorkerCount(int workers)
        {
            ThreadPool.GetMaxThreads(out var maxWorkers, out var ports);
            ThreadPool.SetMinThreads(workers, 1);
            if (workers > 1)
            {
                return;
            }

            ThreadPool.SetMaxThreads(workers, ports);
            ThreadPool.SetMaxThreads(maxWorkers, ports);
        }
    }
}
