namespace PaxosStore.Diagnostics;

/// <summary>Remembers the values that a quantity had during the last seconds. Not thread-safe.</summary>
/// <param name="window">How far back to look.</param>
/// <param name="initial">The value at time zero.</param>
public sealed class Lookback<T>(TimeSpan window, T initial)
{
    private readonly Queue<(TimeSpan At, T Value)> _newer = new();
    private (TimeSpan At, T Value) _past = (TimeSpan.Zero, initial);
    private TimeSpan _addedAt;

    /// <summary>Returns the newest value that is at least a window old, or else the initial one.</summary>
    /// <param name="now">A monotonic time.</param>
    /// <param name="value">The present value.</param>
    public (TimeSpan At, T Value) Advance(TimeSpan now, T value)
    {
        if (now - _addedAt >= window / 16)
        {
            _addedAt = now;
            _newer.Enqueue((now, value));
        }

        while (_newer.TryPeek(out var oldest) && now - oldest.At >= window)
        {
            _past = _newer.Dequeue();
        }

        return _past;
    }
}
