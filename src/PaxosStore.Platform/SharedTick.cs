using System.Collections.Immutable;

namespace PaxosStore.Platform;

/// <summary>
/// A clock whose frequent periodic timers all run on one tick. A timer of its own wakes two threads each time, which
/// costs an idle member more than the check that the timer starts.
/// </summary>
/// <remarks>
/// A timer shares the tick if its period is a small multiple of the interval. Its first call may then come up to one
/// interval early. The timers of one tick run in turn, the most frequent first, so that housekeeping does not delay a
/// heartbeat. A callback that blocks does not delay the next tick.
/// </remarks>
public sealed class SharedTick : TimeProvider, IDisposable
{
    // Each tick visits all shared timers. Slower ones seldom wake the member, and each stream of a client may have one.
    private static readonly TimeSpan MaxPeriod = TimeSpan.FromSeconds(3);

    private readonly TimeProvider _time;
    private readonly TimeSpan _interval;
    private readonly ITimer _timer;
    private ImmutableArray<SharedTimer> _shared = [];

    /// <summary>Starts the tick.</summary>
    /// <param name="time">The underlying clock.</param>
    /// <param name="interval">The time between two ticks.</param>
    public SharedTick(TimeProvider time, TimeSpan interval)
    {
        _time = time;
        _interval = interval;
        _timer = time.CreateTimer(_ => Tick(), null, interval, interval);
    }

    /// <inheritdoc/>
    public override long TimestampFrequency => _time.TimestampFrequency;

    /// <inheritdoc/>
    public override long GetTimestamp() => _time.GetTimestamp();

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow() => _time.GetUtcNow();

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var (ticks, remainder) = Math.DivRem(period.Ticks, _interval.Ticks);
        if (dueTime != period || period > MaxPeriod || ticks < 1 || remainder != 0)
        {
            return _time.CreateTimer(callback, state, dueTime, period);
        }

        var own = _time.CreateTimer(callback, state, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        var timer = new SharedTimer(this, () => callback(state), ticks, own);
        ImmutableInterlocked.Update(ref _shared, all => all.Insert(all.Count(other => other.Period <= ticks), timer));
        return timer;
    }

    /// <summary>Stops the tick, and with it all timers that share it.</summary>
    public void Dispose() => _timer.Dispose();

    private void Tick()
    {
        foreach (var timer in _shared)
        {
            timer.Tick();
        }
    }

    /// <summary>A timer on the tick. If its schedule is changed, the stopped timer <c>own</c> takes over.</summary>
    private sealed class SharedTimer(SharedTick owner, Action callback, long period, ITimer own) : ITimer
    {
        private long _ticks;
        private volatile bool _hasLeft;

        /// <summary>Gets the number of ticks between two calls.</summary>
        public long Period { get; } = period;

        public void Tick()
        {
            if (Interlocked.Increment(ref _ticks) % Period == 0 && !_hasLeft)
            {
                callback();
            }
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            Leave();
            return own.Change(dueTime, period);
        }

        public void Dispose()
        {
            Leave();
            own.Dispose();
        }

        public ValueTask DisposeAsync()
        {
            Leave();
            return own.DisposeAsync();
        }

        private void Leave()
        {
            _hasLeft = true;
            ImmutableInterlocked.Update(ref owner._shared, all => all.Remove(this));
        }
    }
}
