using Grpc.Core;
using PaxosStore.Api.Etcd.Json;

namespace PaxosStore.Api.Etcd.Watching;

/// <summary>
/// Buffers the frames of a watch stream, so that many watchers share one flush. It is the stream's only writer. A slow
/// client delays the flush, which applies backpressure.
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
