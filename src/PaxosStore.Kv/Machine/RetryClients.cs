using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>
/// The application clients that may retry writes. They are separate from the members' <see cref="ClientSessions"/>, so
/// that no application can evict a member's session.
/// </summary>
internal sealed class RetryClients
{
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(Costs.RetryIdleSeconds);

    private readonly SortedSet<(TimeSpan LastUsed, long Id)> _byUse = [];
    private FairIndex<long> _byCaller = new(Comparer<long>.Default);
    private long _bytes;

    public ImmutableSortedDictionary<long, RetryClient> ById { get; private set; } =
        ImmutableSortedDictionary<long, RetryClient>.Empty;

    /// <summary>Adds or replaces a client, and evicts those of the largest caller above the given size.</summary>
    public void Set(RetryClient client, long maxBytes)
    {
        Remove(client.Id);
        while (_byUse.Count > 0 && _bytes + client.Bytes > maxBytes)
        {
            Remove(_byCaller.Victim);
        }

        ById = ById.Add(client.Id, client);
        _byCaller = _byCaller.Add(client.Caller, client.LastUsed, client.Id, client.Bytes);
        _byUse.Add((client.LastUsed, client.Id));
        _bytes += client.Bytes;
    }

    /// <summary>Forgets the results that hold stored records. A repeat still has no effect.</summary>
    public void ForgetRecords(WorkBudget budget)
    {
        foreach (var client in ById.Values)
        {
            budget.Record(Costs.UnitsPerRetryChange + client.Results.Count);
            var kept = client;
            foreach (var (number, _) in client.Results.Where(result => result.Value?.RecordCount > 0))
            {
                kept = kept.Forget(number);
            }

            Set(kept, long.MaxValue);
        }
    }

    /// <summary>Removes a bounded number of idle clients.</summary>
    public void Expire(TimeSpan now, WorkBudget budget)
    {
        for (
            var i = 0;
            i < Costs.MaxRetryExpiriesPerBatch && _byUse.Count > 0 && now - _byUse.Min.LastUsed >= IdleTime;
            i++
        )
        {
            budget.Record(Costs.UnitsPerRetryChange);
            Remove(_byUse.Min.Id);
        }
    }

    private void Remove(long id)
    {
        if (ById.TryGetValue(id, out var client))
        {
            ById = ById.Remove(id);
            _byCaller = _byCaller.Remove(client.Caller, client.LastUsed, id, client.Bytes);
            _byUse.Remove((client.LastUsed, id));
            _bytes -= client.Bytes;
        }
    }
}
