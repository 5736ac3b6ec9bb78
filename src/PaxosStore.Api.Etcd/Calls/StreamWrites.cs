using Microsoft.AspNetCore.Connections.Features;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>
/// Lets a stream end with its status while a write waits for the client. Only the client may cancel a write: the web
/// server then resets the stream, and after a reset etcd's Go client gives up its watches instead of resuming them.
/// </summary>
internal static class StreamWrites
{
    private static readonly TimeSpan StopGrace = TimeSpan.FromMilliseconds(500);

    /// <summary>Waits for a write. A cancellation ends only the wait, and the handler must write no more.</summary>
    internal static Task WaitForWriteAsync(this EtcdCall call, Task writing, CancellationToken cancellation)
    {
        if (!writing.IsCompleted)
        {
            call.WaitingWrite = writing;
        }

        return writing.WaitAsync(cancellation);
    }

    /// <summary>
    /// Waits for the write that a handler has left behind, whose reply stays charged meanwhile. If its client holds up
    /// a stop, this closes the connection, which clients also report as Unavailable.
    /// </summary>
    internal static async Task FinishWriteAsync(this EtcdCall call, CancellationToken stopping)
    {
        if (call.WaitingWrite is not { } writing)
        {
            return;
        }

        // The call has failed already, and an error of this write must not replace its status.
        const ConfigureAwaitOptions quietly = ConfigureAwaitOptions.SuppressThrowing;
        var time = call.Account.Connection.Time;
        await writing.WaitAsync(stopping).ConfigureAwait(quietly);
        await writing.WaitAsync(StopGrace, time, CancellationToken.None).ConfigureAwait(quietly);
        if (!writing.IsCompleted)
        {
            call.Features.Get<IConnectionLifetimeFeature>()?.Abort();
        }

        await writing.ConfigureAwait(quietly);
    }
}
