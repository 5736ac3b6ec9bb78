using Akka.Actor;
using PaxosStore.AkkaNet.Messages;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet;

/// <summary>Typed requests to the facade actor.</summary>
public static class FacadeExtensions
{
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Sends a request and returns its reply. The default timeout is 30 seconds.</summary>
    /// <exception cref="PaxosStoreException">The request failed, or no reply arrived in time.</exception>
    public static async Task<TReply> AskAsync<TReply>(
        this ICanTell facade,
        StoreRequest<TReply> request,
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default
    )
        where TReply : StoreMessage
    {
        ArgumentNullException.ThrowIfNull(request);
        try
        {
            var reply = await facade
                .Ask<StoreMessage>(request, timeout ?? DefaultTimeout, cancellationToken)
                .ConfigureAwait(false);
            return reply is RequestFailed failure ? throw failure.ToException() : (TReply)reply;
        }
        catch (AskTimeoutException e)
        {
            throw new PaxosStoreException(
                StoreError.Unavailable,
                request.OutcomeWithoutResult,
                "The facade did not reply in time. Check that its node and the store are reachable.",
                e
            );
        }
    }
}
