namespace PaxosStore.Api;

/// <summary>
/// The threads that wait for the disk on behalf of requests, so that no thread that computes does. Callers take turns,
/// and so do the requests of one caller. A turn is one step, which is about one read of the disk.
/// </summary>
/// <remarks>
/// A request gets several threads only while half of all are free. Otherwise one list could have every thread in a
/// slow read, and a get of one key would wait for the list. Each waiting request is charged to the memory account,
/// which bounds the queue.
/// </remarks>
internal sealed class DiskThreads
{
    public const int MaxThreads = 32;

    private static readonly TimeSpan MaxIdleTime = TimeSpan.FromSeconds(10);

    private readonly object _gate = new();
    private readonly Dictionary<string, Queue<Job>> _byCaller = [];
    private readonly Queue<string> _turns = new();
    private int _threads;
    private int _idleThreads;
    private int _runningSteps;

    /// <summary>Runs steps side by side, and begins them in their order.</summary>
    /// <param name="caller">The name under which the request takes turns.</param>
    /// <param name="steps">The number of steps, at least one.</param>
    /// <param name="run">Runs the step with a number. After an exception, no further step begins.</param>
    /// <param name="cancellation">After it, no further step begins.</param>
    /// <returns>A task that completes when no step runs any more, so that their buffers may be released.</returns>
    public Task RunAsync(string caller, int steps, Action<int> run, CancellationToken cancellation)
    {
        var job = new Job(caller, steps, run, cancellation);
        lock (_gate)
        {
            Enqueue(job);
            WakeThread();
        }

        return job.Done.Task;
    }

    private void Enqueue(Job job)
    {
        if (!_byCaller.TryGetValue(job.Caller, out var jobs))
        {
            _byCaller.Add(job.Caller, jobs = []);
            _turns.Enqueue(job.Caller);
        }

        jobs.Enqueue(job);
        job.IsQueued = true;
    }

    /// <summary>Gets one more thread to work. That thread wakes the next one if it leaves steps behind.</summary>
    private void WakeThread()
    {
        if (_idleThreads > 0)
        {
            Monitor.Pulse(_gate);
        }
        else if (_threads < MaxThreads)
        {
            _threads++;

            // Thread.Start blocks until the thread runs, so start it from the pool instead of under this lock.
            ThreadPool.UnsafeQueueUserWorkItem(static self => self.StartThread(), this, preferLocal: false);
        }
    }

    private void StartThread() => new Thread(Serve) { IsBackground = true, Name = "disk reads" }.UnsafeStart();

    private void Serve()
    {
        while (RunNextStep())
        {
            // The step is a method of its own, so that an idle thread refers to no buffer of its last request.
        }
    }

    /// <summary>Returns false if the thread must end.</summary>
    private bool RunNextStep()
    {
        if (WaitForStep() is not var (job, step))
        {
            return false;
        }

        Exception? error = null;
        try
        {
            job.Run(step);
        }
        catch (Exception e)
        {
            error = e;
        }

        EndStep(job, error);
        return true;
    }

    private (Job Job, int Step)? WaitForStep()
    {
        lock (_gate)
        {
            for (var hasTimedOut = false; ; )
            {
                if (TakeTurn() is { } job)
                {
                    return (job, BeginStep(job));
                }

                if (hasTimedOut)
                {
                    _threads--;
                    return null;
                }

                _idleThreads++;
                hasTimedOut = !Monitor.Wait(_gate, MaxIdleTime);
                _idleThreads--;
            }
        }
    }

    /// <summary>A job that may not begin a step leaves the queue, and returns when one of its steps ends.</summary>
    private Job? TakeTurn()
    {
        while (_turns.TryDequeue(out var caller))
        {
            var jobs = _byCaller[caller];
            var job = jobs.Dequeue();
            job.IsQueued = false;
            if (jobs.Count > 0)
            {
                _turns.Enqueue(caller);
            }
            else
            {
                _byCaller.Remove(caller);
            }

            if (job.HasSteps && (job.RunningSteps == 0 || _runningSteps < MaxThreads / 2))
            {
                return job;
            }
        }

        return null;
    }

    private int BeginStep(Job job)
    {
        var step = job.NextStep++;
        job.RunningSteps++;
        _runningSteps++;
        if (job.HasSteps && _runningSteps < MaxThreads / 2)
        {
            Enqueue(job);
        }

        if (_turns.Count > 0)
        {
            WakeThread();
        }

        return step;
    }

    private void EndStep(Job job, Exception? error)
    {
        lock (_gate)
        {
            job.RunningSteps--;
            _runningSteps--;
            job.Error ??= error;
            if (job.HasSteps && !job.IsQueued)
            {
                Enqueue(job);
            }
            else if (!job.HasSteps && job.RunningSteps == 0)
            {
                job.Complete();
            }
        }
    }

    private sealed class Job(string caller, int steps, Action<int> run, CancellationToken cancellation)
    {
        public string Caller => caller;

        // The request must continue on the thread pool, and not compute on a thread of the disk.
        public TaskCompletionSource Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public int NextStep { get; set; }

        public int RunningSteps { get; set; }

        public bool IsQueued { get; set; }

        public Exception? Error { get; set; }

        public bool HasSteps => NextStep < steps && Error is null;

        public void Run(int step)
        {
            cancellation.ThrowIfCancellationRequested();
            run(step);
        }

        public void Complete()
        {
            if (Error is null)
            {
                Done.SetResult();
            }
            else
            {
                Done.SetException(Error);
            }
        }
    }
}
