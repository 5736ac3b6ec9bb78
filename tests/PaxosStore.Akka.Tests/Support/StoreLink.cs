using System.Collections.Concurrent;
using System.Runtime.CompilerServices;

namespace PaxosStore.AkkaNet.Tests.Support;

/// <summary>Wraps a client to inject faults between an application and the store.</summary>
public sealed class StoreLink(IPaxosStoreClient store) : IPaxosStoreClient
{
    private int _openWatches;
    private long _keysRead;
    private long _bytesRead;
    private TaskCompletionSource? _healed;

    /// <summary>Runs before each request, with the name of the method.</summary>
    public Func<string, CancellationToken, Task> Before { get; set; } = NoFault;

    /// <summary>Runs after the store has applied a request.</summary>
    public Func<string, CancellationToken, Task> After { get; set; } = NoFault;

    /// <summary>The replies to all reads outside of transactions.</summary>
    public ConcurrentQueue<RangeResult> Reads { get; } = [];

    /// <summary>The number of keys in the replies to all reads, also those of transactions.</summary>
    public long KeysRead => Interlocked.Read(ref _keysRead);

    /// <summary>The bytes of the values of those keys.</summary>
    public long BytesRead => Interlocked.Read(ref _bytesRead);

    public int OpenWatches => Volatile.Read(ref _openWatches);

    /// <summary>Holds all further requests back until the link heals.</summary>
    public void Cut()
    {
        var healed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _healed = healed;
        Before = (_, cancellationToken) => healed.Task.WaitAsync(cancellationToken);
    }

    public void Heal()
    {
        Before = NoFault;
        After = NoFault;
        _healed?.TrySetResult();
    }

    public Task<RangeResult> RangeAsync(RangeOperation operation, CancellationToken cancellationToken = default) =>
        SendAsync(() => store.RangeAsync(operation, cancellationToken), cancellationToken);

    public Task<PutResult> PutAsync(PutOperation operation, CancellationToken cancellationToken = default) =>
        SendAsync(() => store.PutAsync(operation, cancellationToken), cancellationToken);

    public Task<DeleteResult> DeleteAsync(DeleteOperation operation, CancellationToken cancellationToken = default) =>
        SendAsync(() => store.DeleteAsync(operation, cancellationToken), cancellationToken);

    public Task<TransactionResult> CommitAsync(
        Transaction transaction,
        CancellationToken cancellationToken = default
    ) => SendAsync(() => store.CommitAsync(transaction, cancellationToken), cancellationToken);

    public Task<LeaseGrant> GrantLeaseAsync(TimeSpan timeToLive, CancellationToken cancellationToken = default) =>
        SendAsync(() => store.GrantLeaseAsync(timeToLive, cancellationToken), cancellationToken);

    public Task<bool> RenewLeaseAsync(long leaseId, CancellationToken cancellationToken = default) =>
        SendAsync(() => store.RenewLeaseAsync(leaseId, cancellationToken), cancellationToken);

    public async Task RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken = default)
    {
        await Before(nameof(RevokeLeaseAsync), cancellationToken);
        await store.RevokeLeaseAsync(leaseId, cancellationToken);
        await After(nameof(RevokeLeaseAsync), cancellationToken);
    }

    public async IAsyncEnumerable<WatchBatch> WatchAsync(
        WatchRequest request,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        await Before(nameof(WatchAsync), cancellationToken);
        Interlocked.Increment(ref _openWatches);
        try
        {
            await foreach (var batch in store.WatchAsync(request, cancellationToken))
            {
                yield return batch;
            }
        }
        finally
        {
            Interlocked.Decrement(ref _openWatches);
        }
    }

    private static Task NoFault(string method, CancellationToken cancellationToken) => Task.CompletedTask;

    private async Task<T> SendAsync<T>(
        Func<Task<T>> send,
        CancellationToken cancellationToken,
        [CallerMemberName] string method = ""
    )
    {
        await Before(method, cancellationToken);
        var result = await send();
        if (result is RangeResult read)
        {
            Reads.Enqueue(read);
        }

        IEnumerable<object?> parts = result is TransactionResult transaction ? transaction.Results : [result];
        foreach (var entry in parts.OfType<RangeResult>().SelectMany(part => part.Entries))
        {
            Interlocked.Increment(ref _keysRead);
            Interlocked.Add(ref _bytesRead, entry.Value.Length);
        }

        await After(method, cancellationToken);
        return result;
    }
}
