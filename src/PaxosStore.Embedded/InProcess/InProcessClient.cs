using System.Diagnostics;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Common;
using PaxosStore.Api.Etcd;
using PaxosStore.Client;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Embedded.InProcess;

/// <summary>
/// Sends requests to this member's facade actor, through the access checks that all APIs share. The facade retries
/// across leader changes and applies each write once.
/// </summary>
internal sealed class InProcessClient(
    GuardedStore guarded,
    IOptions<EtcdApiOptions> api,
    IHostApplicationLifetime lifetime,
    EmbeddedOptions options
) : IPaxosStoreClient
{
    private const int WatchBatchBytes = 256 * 1024;

    private static readonly ActivitySource Tracing = new(PaxosStoreClient.ActivitySourceName);

    private readonly EtcdApiOptions _limits = api.Value;
    private readonly CancellationToken _stopped = lifetime.ApplicationStopping;

    // Treat an empty user name as no user. The store would take it for the node itself and grant full access.
    private readonly Credentials _credentials = new(CertifiedUser: options.User is "" ? null : options.User);

    public async Task<Client.RangeResult> RangeAsync(RangeOperation operation, CancellationToken cancellationToken) =>
        (Client.RangeResult)await RunSingleOperationAsync("Range", operation, cancellationToken).ConfigureAwait(false);

    public async Task<Client.PutResult> PutAsync(PutOperation operation, CancellationToken cancellationToken) =>
        (Client.PutResult)await RunSingleOperationAsync("Put", operation, cancellationToken).ConfigureAwait(false);

    public async Task<DeleteResult> DeleteAsync(DeleteOperation operation, CancellationToken cancellationToken) =>
        (DeleteResult)await RunSingleOperationAsync("DeleteRange", operation, cancellationToken).ConfigureAwait(false);

    public async Task<TransactionResult> CommitAsync(Transaction transaction, CancellationToken cancellationToken)
    {
        RequestLimits.Check(transaction, _limits);
        var op = ToStore.Transaction(transaction);
        Operation[] steps = [.. transaction.OnSuccess, .. transaction.OnFailure];
        var (result, revision) = await RunAsync(
                "Txn",
                store => EvaluateAsync(store, op, steps, cancellationToken),
                cancellationToken
            )
            .ConfigureAwait(false);
        return FromStore.Transaction((TxnResult)result, revision);
    }

    public async Task<LeaseGrant> GrantLeaseAsync(TimeSpan timeToLive, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(timeToLive, TimeSpan.Zero);
        var command = new LeaseGrantCommand(Id: 0, RequestLimits.LeaseSeconds(timeToLive, _limits));
        var result = (LeaseGrantResult)
            await ExecuteAsync("LeaseGrant", command, cancellationToken).ConfigureAwait(false);
        return new LeaseGrant(result.Id, TimeSpan.FromSeconds(result.TtlSeconds));
    }

    public async Task<bool> RenewLeaseAsync(long leaseId, CancellationToken cancellationToken)
    {
        var result = await ExecuteAsync("LeaseKeepAlive", new LeaseKeepAliveCommand([leaseId]), cancellationToken)
            .ConfigureAwait(false);
        var seconds = ((LeaseKeepAliveResult)result).TtlSeconds[0];
        return seconds == LeaseKeepAliveResult.Denied
            ? throw FromStore.Error(new KvException(KvErrorCode.PermissionDenied))
            : seconds > 0;
    }

    public async Task RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken)
    {
        try
        {
            await ExecuteAsync("LeaseRevoke", new LeaseRevokeCommand(leaseId), cancellationToken).ConfigureAwait(false);
        }
        catch (PaxosStoreException e) when (e.Error == StoreError.LeaseNotFound)
        {
            // The lease has ended, which is what the caller asked for.
        }
    }

    public async IAsyncEnumerable<Client.WatchBatch> WatchAsync(
        WatchRequest request,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        RequestLimits.Check(request);
        var spec = new WatchSpec(ToStore.Range(request.Range), request.FromRevision) { Progress = true };
        using var watchCancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _stopped);
        using var watcher = await RunAsync("Watch", OpenAsync, cancellationToken).ConfigureAwait(false);
        yield return new Client.WatchBatch(watcher.DeliveredThrough, []);
        while (true)
        {
            yield return await RunAsync(spanName: null, ReadAsync, cancellationToken).ConfigureAwait(false);
        }

        async Task<IKvWatcher> OpenAsync(CallerStore store)
        {
            var callerView = await store.ReadAsync(ReadConsistency.Serializable, watchCancellation.Token);
            GuardedStore.ThrowIfError(callerView.Check(spec.Range));
            return store.Watch(spec);
        }

        async Task<Client.WatchBatch> ReadAsync(CallerStore store)
        {
            var batch = await watcher.ReadAsync(WatchBatchBytes, watchCancellation.Token);
            if (batch.Auth is { } auth)
            {
                GuardedStore.ThrowIfError(await store.CheckReadAsync(auth, spec.Range));
            }

            var events = batch.Events.Select(change => FromStore.Event(change, request.ReturnPrevious));
            return new Client.WatchBatch(watcher.DeliveredThrough, [.. events]);
        }
    }

    private static async Task<(KvOpResult Result, long Revision)> EvaluateAsync(
        CallerStore store,
        KvOp op,
        Operation[] steps,
        CancellationToken cancellationToken
    )
    {
        if (steps.Any(step => step is not RangeOperation))
        {
            var written = (WriteResult)await store.ExecuteAsync(new WriteCommand(op), cancellationToken);
            return (written.Op, written.Revision);
        }

        var isSerializable = steps.Length > 0 && steps.All(step => step is RangeOperation { Serializable: true });
        var view = await store.ReadKeysAsync(op, isSerializable, cancellationToken);
        KvOpResult result = op is RangeOp range ? view.Range(range) : view.Evaluate((TxnOp)op);
        return (result, view.Revision);
    }

    private async Task<OperationResult> RunSingleOperationAsync(
        string spanName,
        Operation operation,
        CancellationToken cancellationToken
    )
    {
        RequestLimits.Check(Transaction.Of(operation), _limits);
        var op = ToStore.Operation(operation);
        var (result, revision) = await RunAsync(
                spanName,
                store => EvaluateAsync(store, op, [operation], cancellationToken),
                cancellationToken
            )
            .ConfigureAwait(false);
        return FromStore.Result(result, revision);
    }

    private Task<KvResult> ExecuteAsync(string spanName, KvCommand command, CancellationToken cancellationToken) =>
        RunAsync(spanName, store => store.ExecuteAsync(command, cancellationToken).AsTask(), cancellationToken);

    private async Task<T> RunAsync<T>(
        string? spanName,
        Func<CallerStore, Task<T>> request,
        CancellationToken cancellationToken
    )
    {
        ObjectDisposedException.ThrowIf(_stopped.IsCancellationRequested, typeof(EmbeddedMember));
        using var activity = spanName is null ? null : Tracing.StartActivity(spanName);
        var store = guarded.For(() => _credentials, isLong: true, connection: null, cancellationToken);
        try
        {
            // Use the thread pool, so that store code never runs on the caller's scheduler, which may belong to an
            // actor.
            return await Task.Run(() => request(store), cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e)
        {
            activity?.SetStatus(ActivityStatusCode.Error, e.Message);
            throw FromStore.Error(e);
        }
        catch (OperationCanceledException)
            when (_stopped.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw new ObjectDisposedException(typeof(EmbeddedMember).FullName);
        }
    }
}
