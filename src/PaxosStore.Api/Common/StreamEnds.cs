using Microsoft.Extensions.Hosting;
using PaxosStore.Kv;

namespace PaxosStore.Api.Common;

/// <summary>
/// Ends long streams before their clients do: when the server stops, or when a stream requires a leader and this node
/// has lost it.
/// </summary>
internal sealed class StreamEnds(LeaderMonitor leaders, IHostApplicationLifetime? lifetime = null)
{
    /// <summary>Returns the end of a new stream.</summary>
    /// <param name="requiresLeader">
    /// Whether the client wants an error instead of silence when there is no leader.
    /// </param>
    /// <param name="gone">Fires when the client is gone.</param>
    internal StreamEnd Begin(bool requiresLeader, CancellationToken gone) =>
        new(
            gone,
            lifetime?.ApplicationStopping ?? CancellationToken.None,
            requiresLeader ? leaders.LeaderLost : CancellationToken.None
        );
}

/// <summary>The end of one stream.</summary>
internal sealed class StreamEnd(CancellationToken gone, CancellationToken stopping, CancellationToken leaderLost)
    : IDisposable
{
    private readonly CancellationTokenSource _any = CancellationTokenSource.CreateLinkedTokenSource(
        gone,
        stopping,
        leaderLost
    );

    /// <summary>Fires when the stream must end, for whatever reason.</summary>
    internal CancellationToken Token => _any.Token;

    /// <summary>
    /// Returns the error for the client; null when the client left by itself or the stream has not ended.
    /// </summary>
    internal KvException? Reason()
    {
        if (gone.IsCancellationRequested)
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
