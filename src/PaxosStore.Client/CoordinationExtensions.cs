using System.Runtime.CompilerServices;

namespace PaxosStore.Client;

/// <summary>Self-renewing leases, locks and elections.</summary>
/// <remarks>A lock or election owns all keys below <c>name/</c>. Keep other keys and locks out of there.</remarks>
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
    /// Waits until the caller leads an election. Observers see the value. Dispose the result to resign.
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
        var result = await store.RangeAsync(FindLeader(name), cancellationToken).ConfigureAwait(false);
        return result.Entries.SingleOrDefault();
    }

    /// <summary>
    /// Reports the current leader, and then the latest one after each change. Null means that there is none.
    /// </summary>
    public static async IAsyncEnumerable<Entry?> ObserveLeaderAsync(
        this IPaxosStoreClient store,
        string name,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        var find = FindLeader(name);
        var result = await ReadAsync().ConfigureAwait(false);
        while (true)
        {
            var leader = result.Entries.SingleOrDefault();
            yield return leader;

            var range = leader is null ? find.Range : new KeyRange(leader.Key);
            while (result.Entries.SingleOrDefault() == leader)
            {
                await store.WaitForChangeAsync(range, result.Revision, cancellationToken).ConfigureAwait(false);
                result = await Outages.RetryAsync(ReadAsync, cancellationToken).ConfigureAwait(false);
            }
        }

        Task<RangeResult> ReadAsync() => store.RangeAsync(find, cancellationToken);
    }

    private static RangeOperation FindLeader(string name) =>
        new(StoreLock.Contenders(name)) { SortBy = SortBy.CreateRevision, Limit = 1 };
}
