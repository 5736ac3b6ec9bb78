using Microsoft.Extensions.Hosting;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>
/// Cancels long-lived streams when the server stops or goes out of service, or when a stream requires a leader and this
/// member has none.
/// </summary>
internal sealed class StreamCancellation(OutageMonitor outages, IHostApplicationLifetime? lifetime = null)
{
    /// <summary>Creates the cancellation scope for a new stream.</summary>
    /// <param name="need">What the stream needs.</param>
    /// <param name="disconnected">Cancelled when the client disconnects.</param>
    /// <param name="stopping">Replaces the signal that the server stops.</param>
    internal StreamEnd Begin(StreamNeed need, CancellationToken disconnected, CancellationToken? stopping = null) =>
        new(
            disconnected,
            stopping ?? lifetime?.ApplicationStopping ?? CancellationToken.None,
            need >= StreamNeed.Service ? outages.OutOfService : CancellationToken.None,
            need >= StreamNeed.Leader ? outages.LeaderLost : CancellationToken.None
        );
}

/// <summary>What a stream needs in order to go on. Each value includes those before it.</summary>
internal enum StreamNeed
{
    /// <summary>The member runs. That is enough for a backup of its own state.</summary>
    Process,

    /// <summary>The member is not out of service.</summary>
    Service,

    /// <summary>The member has a leader.</summary>
    Leader,
}

/// <summary>The cancellation scope of one stream.</summary>
internal sealed class StreamEnd(
    CancellationToken disconnected,
    CancellationToken stopping,
    CancellationToken outOfService,
    CancellationToken leaderLost
) : IDisposable
{
    private readonly CancellationTokenSource _any = CancellationTokenSource.CreateLinkedTokenSource(
        disconnected,
        stopping,
        outOfService,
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

        if (outOfService.IsCancellationRequested)
        {
            return new KvException(KvErrorCode.OutOfService);
        }

        return stopping.IsCancellationRequested ? new KvException(KvErrorCode.Stopped) : null;
    }

    /// <summary>Cancels everything that still waits on <see cref="Token"/>.</summary>
    internal void Cancel() => _any.Cancel();

    public void Dispose() => _any.Dispose();
}
