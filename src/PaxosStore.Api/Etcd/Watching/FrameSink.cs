using Grpc.Core;
using PaxosStore.Api.Etcd.Json;

namespace PaxosStore.Api.Etcd.Watching;

/// <summary>
/// Buffers the frames of a watch stream, so that many watchers share one flush. It is the stream's only writer. A slow
/// client delays the flush, which applies backpressure.
/// </summary>
internal sealed class FrameSink(
    IServerStreamWriter<WatchFrame> writer,
    StreamFlush flush,
    int flushBytes,
    RequestAccount? account
)
{
    private static readonly WriteOptions Buffered = new(WriteFlags.BufferHint);

    private int _bufferedBytes;

    internal async ValueTask WriteAsync(WatchFrame frame, CancellationToken cancellation)
    {
        writer.WriteOptions = Buffered;
        await writer.WriteAsync(frame, cancellation);
        _bufferedBytes += WatchFrameWriter.GetSize(frame);
        if (_bufferedBytes >= flushBytes)
        {
            await FlushAsync(cancellation);
        }
    }

    internal async ValueTask FlushAsync(CancellationToken cancellation)
    {
        if (_bufferedBytes == 0)
        {
            return;
        }

        _bufferedBytes = 0;
        await flush(cancellation);
        account?.EndReply();
    }
}
