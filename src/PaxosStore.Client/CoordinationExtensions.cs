using System.Runtime.CompilerServices;

namespace PaxosStore.Client;

/// <summary>Self-renewing leases, locks and elections.</summary>
/// <remarks>A lock or election owns the prefix <c>name/</c>. Do not use it for other keys or locks.</remarks>
public static class CoordinationExtensions
{
    /// <summary>Creates a lease that renews itself until it is disposed.</summary>
    public static Task<StoreLease> CreateLeaseAsync(
        this IPaxosStoreClient store,
        LeaseOptions? options = null,
        CancellationToken cancellationToken = default
    ) => StoreLease.CreateAsync(store, options ?? new LeaseOptions(), cancellationToken);

    /// <summary>Waits for a lock. Waiters get it in order of arrival. The lock is not reentrant.</summary>
    /// <exception cref="PaxosStoreException">
    /// <see cref="StoreError.LeaseNotFound"/> if the waiter lost its lease, for example in a long outage.
    /// </exception>
    public static Task<StoreLock> LockAsync(
        this IPaxosStoreClient store,
        string name,
        LeaseOptions? options = null,
        CancellationToken cancellationToken = default
    ) => store.CampaignAsync(name, value: default, options, cancellationToken);

    /// <summary>Takes a lock if it is free; otherwise returns null.</summary>
    public static Task<StoreLock?> TryLockAsync(
        this IPaxosStoreClient store,
        string name,
        LeaseOptions? options = null,
        CancellationToken cancellationToken = default
    ) => StoreLock.AcquireAsync(store, name, value: default, wait: false, options, cancellationToken);

    /// <summary>
    /// Waits until the caller is elected leader, and publishes the value to observers. Dispose the result to resign.
    /// </summary>
    /// <inheritdoc cref="LockAsync" path="/exception"/>
    public static async Task<StoreLock> CampaignAsync(
        this IPaxosStoreClient store,
        string name,
        Bytes value,
        LeaseOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        var leadership = await StoreLock
            .AcquireAsync(store, name, value, wait: true, options, cancellationToken)
            .ConfigureAwait(false);
        return leadership!;
    }

    /// <summary>
    /// Returns the entry of an election's leader, or null if there is none. Its <see cref="Entry.CreateRevision"/> is
    /// the leader's fencing token.
    /// </summary>
    public static async Task<Entry?> GetLeaderAsync(
        this IPaxosStoreClient store,
        string name,
        CancellationToken cancellationToken = default
    )
    {
        var result = await store.RangeAsync(CreateLeaderQuery(name), cancellationToken).ConfigureAwait(false);
        return result.Entries.SingleOrDefault();
    }

    /// <summary>
    /// Yields the current leader, and then the latest leader after each change. Yields null if there is no leader.
    /// </summary>
    public static async IAsyncEnumerable<Entry?> ObserveLeaderAsync(
        this IPaxosStoreClient store,
        string name,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        var leaderQuery = CreateLeaderQuery(name);
        var result = await ReadAsync().ConfigureAwait(false);
        while (true)
        {
            var leader = result.Entries.SingleOrDefault();
            yield return leader;

            var range = leader is null ? leaderQuery.Range : new KeyRange(leader.Key);
            while (result.Entries.SingleOrDefault() == leader)
            {
                await store.WaitForChangeAsync(range, result.Revision, cancellationToken).ConfigureAwait(false);
                result = await Outages.RetryAsync(ReadAsync, cancellationToken).ConfigureAwait(false);
            }
        }

        Task<RangeResult> ReadAsync() => store.RangeAsync(leaderQuery, cancellationToken);
    }

    private static RangeOperation CreateLeaderQuery(string name) =>
        new(StoreLock.Contenders(name)) { SortBy = SortBy.CreateRevision, Limit = 1 };
}
