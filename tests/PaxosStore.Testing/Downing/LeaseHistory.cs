using System.Collections.Concurrent;
using PaxosStore.Client;

namespace PaxosStore.Testing.Downing;

/// <summary>
/// Follows the store's keys, and notes which nodes have held leases together. It watches during the run, because a
/// restore discards the history before it.
/// </summary>
internal sealed class LeaseHistory
{
    private const string SessionPrefix = "akka/clusters/blackbox/sessions/";
    private const string LeasePrefix = "akka/leases/";

    private readonly Dictionary<long, (string Node, long CreatedAt)> _sessions = [];
    private readonly ConcurrentQueue<(long Revision, HashSet<string> Nodes)> _holders = new();

    /// <summary>Gets the nodes that hold leases now.</summary>
    public IReadOnlySet<string> Holders => _holders.LastOrDefault().Nodes ?? [];

    /// <summary>Gets the number of times that the holders have changed.</summary>
    public int Changes => _holders.Count;

    /// <summary>Runs until it is cancelled.</summary>
    public async Task FollowAsync(IPaxosStoreClient store, CancellationToken stop)
    {
        while (true)
        {
            try
            {
                await foreach (var state in store.ObserveAsync(KeyRange.Prefix("akka/"), stop))
                {
                    Add(state);
                }
            }
            catch (PaxosStoreException e) when (e.Error == StoreError.Unavailable)
            {
                // The members are starting.
            }
        }
    }

    /// <summary>Describes each revision at which the holders were not all of one cluster.</summary>
    public IEnumerable<string> FindRivals(IReadOnlyList<HashSet<string>> clusters) =>
        from state in _holders
        where state.Nodes.Count > 1 && !clusters.Any(state.Nodes.IsSubsetOf)
        select $"two clusters held leases at revision {state.Revision}: {string.Join(", ", state.Nodes)}";

    private static IEnumerable<Entry> Below(string prefix, RangeState state) =>
        state.Entries.Values.Where(entry => entry.Key.ToString().StartsWith(prefix, StringComparison.Ordinal));

    private void Add(RangeState state)
    {
        // A session's key can go before its leases, so the names stay.
        foreach (var session in Below(SessionPrefix, state))
        {
            _sessions.TryAdd(session.LeaseId, (session.Key.ToString()[SessionPrefix.Length..], session.CreateRevision));
        }

        // A node announces its session before it takes a lease. A restore brings both keys back in one revision, or the
        // lease alone, on a session that no node knows. Nobody holds such a lease, and it soon expires.
        var nodes = Below(LeasePrefix, state)
            .Where(lease => _sessions.TryGetValue(lease.LeaseId, out var own) && own.CreatedAt < lease.CreateRevision)
            .Select(lease => _sessions[lease.LeaseId].Node)
            .ToHashSet();
        if (!Holders.SetEquals(nodes))
        {
            _holders.Enqueue((state.Revision, nodes));
        }
    }
}
