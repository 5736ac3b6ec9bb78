using Grpc.Core;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Etcd.Watching;

/// <summary>
/// Buffers the frames of a watch stream, so that many watchers share one flush. It is the stream's only writer. A slow
/// client delays the flush, which applies backpressure.
/// </summary>
internal sealed class FrameSink(
    IServerStreamWriter<WatchFrame> writer,
    StreamFlush flush,
    int flushBytes,
    CallerStore caller,
    bool isJson
)
{
    private static readonly WriteOptions Buffered = new(WriteFlags.BufferHint);

    private int _bufferedBytes;

    /// <summary>Returns the memory that sending an event takes.</summary>
    internal long GetSendingBytes(long eventBytes) =>
        isJson ? (MemoryFactors.PerJsonEventByte * eventBytes) + MemoryFactors.RecordBytes : eventBytes;

    internal async ValueTask WriteAsync(WatchFrame frame, CancellationToken cancellation)
    {
        var size = WatchFrameWriter.GetSize(frame);
        writer.WriteOptions = Buffered;
        await writer.WriteAsync(frame, cancellation);
        caller.Account.Memory.PauseSending();
        _bufferedBytes += size;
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

        CallRecorder.RecordEvents(caller, _bufferedBytes);
        _bufferedBytes = 0;
        caller.Account.Memory.BeginSending();
        await flush(cancellation);
        caller.Account.Memory.EndReply();
    }
}
