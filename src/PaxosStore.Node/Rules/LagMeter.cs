namespace PaxosStore.Node.Rules;

/// <summary>Measures a lag in time instead of slots, because only time tells what a client suffers.</summary>
internal sealed class LagMeter
{
    // Further goals are not needed until the member has reached some of these.
    private const int MaxGoals = 1024;

    private readonly Queue<(long Slot, TimeSpan At)> _goals = new();
    private long _highest;

    /// <summary>Gets when the member heard of the oldest slot that it still lacks, or null if it lacks none.</summary>
    public TimeSpan? BehindSince => _goals.TryPeek(out var oldest) ? oldest.At : null;

    /// <summary>Records the slot that the member should have applied by now, and the one that it has applied.</summary>
    public void Record(long goal, long applied, TimeSpan now)
    {
        while (_goals.TryPeek(out var oldest) && oldest.Slot <= applied)
        {
            _goals.Dequeue();
        }

        if (goal > Math.Max(applied, _highest) && _goals.Count < MaxGoals)
        {
            _goals.Enqueue((goal, now));
            _highest = goal;
        }
    }
}
