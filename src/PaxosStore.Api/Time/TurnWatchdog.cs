namespace PaxosStore.Api;

/// <summary>
/// Finds the turns that don't end. A measurement comes too late for the first slow requests of a flow:
/// <list type="number">
/// <item>The flow has no debt, so its requests begin on the thread pool, which has one thread for each core.</item>
/// <item>Two of them compute for ten seconds on a member with two cores.</item>
/// <item>No other request runs meanwhile, and no heartbeat leaves.</item>
/// </list>
/// So this thread charges such a turn while it runs, tells it to pause, and gives the pool another thread in its place.
/// There is one watchdog in a process, as there is one pool. It sleeps while no request runs.
/// </summary>
internal static class TurnWatchdog
{
    private const int IdleRoundsBeforeSleep = 3;

    // The pool would otherwise grow without a bound if many flows turned slow at once.
    private const int MaxAddedThreads = 64;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(25);
    private static readonly Lock Gate = new();
    private static readonly List<ThreadTurn> Threads = [];
    private static readonly AutoResetEvent Woken = new(initialState: false);
    private static bool _isStarted;
    private static bool _isAsleep;
    private static int _addedThreads;
    private static volatile bool _isGuest;

    /// <summary>Stops adding threads, because the pool belongs to an application that embeds the member.</summary>
    public static void LeaveThreadPoolAlone() => _isGuest = true;

    public static void Watch(ThreadTurn thread)
    {
        lock (Gate)
        {
            Threads.RemoveAll(static known => !known.Thread.IsAlive);
            Threads.Add(thread);
        }

        if (!Interlocked.Exchange(ref _isStarted, true))
        {
            new Thread(Run) { IsBackground = true, Name = "turn watchdog" }.UnsafeStart();
        }
    }

    /// <summary>Reports that a turn has begun.</summary>
    public static void Wake()
    {
        if (Volatile.Read(ref _isAsleep) && Interlocked.Exchange(ref _isAsleep, false))
        {
            Woken.Set();
        }
    }

    /// <summary>
    /// It counts rounds and reads no clock, so a pause of the whole process makes a turn overdue by one round at most.
    /// </summary>
    private static void Run()
    {
        for (var idleRounds = 0; ; )
        {
            // The flag comes before the inspection, so a turn that begins now is either seen or sets the event.
            Interlocked.Exchange(ref _isAsleep, idleRounds >= IdleRoundsBeforeSleep);
            idleRounds = Inspect() ? 0 : idleRounds + 1;
            if (Woken.WaitOne(idleRounds > IdleRoundsBeforeSleep ? Timeout.InfiniteTimeSpan : Interval))
            {
                idleRounds = 0;
            }
        }
    }

    /// <summary>Returns whether any request has run.</summary>
    private static bool Inspect()
    {
        var wasActive = false;
        var blockedThreads = 0;
        lock (Gate)
        {
            foreach (var thread in Threads)
            {
                var found = thread.Inspect(Interval);
                wasActive |= found.WasActive;
                blockedThreads += found.IsOverdue && thread.IsPoolThread ? 1 : 0;
            }
        }

        SetAddedThreads(_isGuest ? 0 : Math.Min(blockedThreads, MaxAddedThreads));
        return wasActive;
    }

    /// <summary>The runtime refuses the change if the host has configured a fixed minimum.</summary>
    private static void SetAddedThreads(int count)
    {
        ThreadPool.GetMinThreads(out var workers, out var completionThreads);
        if (count != _addedThreads && ThreadPool.SetMinThreads(workers - _addedThreads + count, completionThreads))
        {
            _addedThreads = count;
        }
    }
}
