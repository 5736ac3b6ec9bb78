using System.Collections.Concurrent;

namespace PaxosStore.Testing.Blackbox;

/// <summary>Counts how often each kind of fault really happened.</summary>
internal sealed class FaultCounts
{
    private readonly ConcurrentDictionary<string, long> _counts = [];

    /// <summary>Adds to the count of a kind.</summary>
    public void Add(string kind, long times)
    {
        if (times > 0)
        {
            _counts.AddOrUpdate(kind, times, (_, before) => before + times);
        }
    }

    /// <summary>Returns the counts, ordered by name.</summary>
    public SortedDictionary<string, long> Snapshot() => new(_counts.ToDictionary(), StringComparer.Ordinal);
}
