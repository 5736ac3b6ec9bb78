using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>
/// Holds requests until a forming or starting member has its state. Some clients treat an early error as final, for
/// example when they sign in again to resume a watch. Each held request is a pending read of the store, which bounds
/// their number, and the memory account bounds their memory. A member that starts in a partition holds no request,
/// because its clients can be served elsewhere.
/// </summary>
internal sealed class StartupGate(IKvStore store, TimeProvider time)
{
    /// <summary>How long a request waits, unless its protocol needs an earlier answer.</summary>
    internal static readonly TimeSpan MaxHold = TimeSpan.FromMinutes(1);

    internal bool IsOpen => store.HasState;

    /// <summary>Waits until the member has its state.</summary>
    /// <exception cref="KvException">
    /// The limit has passed, too many requests wait, or the member is out of service or stops.
    /// </exception>
    internal ValueTask PassAsync(TimeSpan limit, CancellationToken cancellation) =>
        store.HasState ? ValueTask.CompletedTask : HoldAsync(limit, cancellation);

    /// <summary>Waits until the member has its state, however long it needs to catch up.</summary>
    /// <exception cref="KvException">Too many requests wait, or the member stops.</exception>
    internal async Task WaitUntilOpenAsync(CancellationToken cancellation)
    {
        while (!store.HasState)
        {
            try
            {
                cancellation.ThrowIfCancellationRequested();
                await store.ReadAsync(ReadConsistency.Serializable, cancellation);
            }
            catch (KvException e) when (e.Code is KvErrorCode.Timeout or KvErrorCode.OutOfService)
            {
                // A connection that got its answer now would receive a third of its client's calls, and fail them.
            }
        }
    }

    private async ValueTask HoldAsync(TimeSpan limit, CancellationToken cancellation)
    {
        using var timeout = new CancellationTokenSource(limit, time);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellation);
        while (!store.HasState)
        {
            if (store.Outage != Outage.None)
            {
                throw new KvException(KvErrorCode.OutOfService);
            }

            var hadLeader = store.Status.LeaderId != 0;
            try
            {
                end.Token.ThrowIfCancellationRequested();
                await store.ReadAsync(ReadConsistency.Serializable, end.Token);
            }
            catch (KvException e) when (e.Code == KvErrorCode.Timeout && (!hadLeader || store.Status.LeaderId == 0))
            {
                // Keep waiting: there is no leader, or it was elected so recently that the state may be milliseconds
                // away. If the member had a leader for the whole timeout, the client gets the error, and can try
                // another member.
            }
            catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
            {
                throw new KvException(KvErrorCode.NotReady);
            }
        }
    }
}
