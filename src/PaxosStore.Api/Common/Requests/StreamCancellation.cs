using Microsoft.Extensions.Hosting;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Common;

/// <summary>
/// Cancels long-lived streams when the server stops, or when a stream requires a leader and this member has none.
/// </summary>
internal sealed class StreamCancellation(LeaderMonitor leaders, IHostApplicationLifetime? lifetime = null)
{
    /// <summary>Creates the cancellation scope for a new stream.</summary>
    /// <param name="requiresLeader">Whether the stream should fail when there is no leader.</param>
    /// <param name="disconnected">Cancelled when the client disconnects.</param>
    internal StreamEnd Begin(bool requiresLeader, CancellationToken disconnected) =>
        new(
            disconnected,
            lifetime?.ApplicationStopping ?? CancellationToken.None,
            requiresLeader ? leaders.LeaderLost : CancellationToken.None
        );
}

/// <summary>The cancellation scope of one stream.</summary>
internal sealed class StreamEnd(
    CancellationToken disconnected,
    CancellationToken stopping,
    CancellationToken leaderLost
) : IDisposable
{
    private readonly CancellationTokenSource _any = CancellationTokenSource.CreateLinkedTokenSource(
        disconnected,
        stopping,
        leaderLost
    );

    /// <summary>Gets a token that is cancelled when the stream must end.</summary>
    internal CancellationToken Token => _any.Token;

    /// <summary>
    /// Returns the error for the client, or null if the client disconnected or the stream is still open.
    /// </summary>
    internal KvException? Reason()
    {
        if (disconnected.IsCancellationRequested)
        {
            return null;
        }

        if (leaderLost.IsCancellationRequested)
        {
            return new KvException(KvErrorCode.NoLeader);
        }

        return stopping.IsCancellationRequested ? new KvException(KvErrorCode.Stopped) : null;
    }

    /// <summary>Cancels everything that still waits on <see cref="Token"/>.</summary>
    internal void Cancel() => _any.Cancel();

    public void Dispose() => _any.Dispose();
}
