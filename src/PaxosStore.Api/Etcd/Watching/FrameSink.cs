using Grpc.Core;
using PaxosStore.Api.Etcd.Json;

namespace PaxosStore.Api.Etcd.Watching;

/// <summary>
/// The only writer of a watch stream. It gathers frames and flushes them together, so that many ready watchers cost one
/// flush. The wait for the flush is the back-pressure of a slow client.
/// </summary>
internal sealed class FrameSink(IServerStreamWriter<WatchFrame> writer, StreamFlush flush, int flushBytes)
{
    private static readonly WriteOptions Gather = new(WriteFlags.BufferHint);

    private int _gathered;

    internal async ValueTask WriteAsync(WatchFrame frame, CancellationToken cancellation)
    {
        writer.WriteOptions = Gather;
        await writer.WriteAsync(frame, cancellation);
        _gathered += WatchFrameWriter.Size(frame);
        if (_gathered >= flushBytes)
        {
            await FlushAsync(cancellation);
        }
    }

    internal async ValueTask FlushAsync(CancellationToken cancellation)
    {
        if (_gathered == 0)
        {
            return;
        }

        _gathered = 0;
        await flush(cancellation);
    }
}
