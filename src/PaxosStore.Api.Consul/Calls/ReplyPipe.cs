using System.IO.Pipelines;

namespace PaxosStore.Api.Consul.Calls;

/// <summary>Lets the JSON serializer write into a reply, and makes it pause whenever a piece is full.</summary>
internal sealed class ReplyPipe(ReplyStream body) : PipeWriter
{
    public override bool CanGetUnflushedBytes => true;

    public override long UnflushedBytes => body.IsFull ? ReplyStream.PieceBytes : 0;

    public override void Advance(int bytes) => body.Advance(bytes);

    public override Memory<byte> GetMemory(int sizeHint = 0) => body.GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint = 0) => body.GetSpan(sizeHint);

    public override async ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        if (body.IsFull)
        {
            await body.FlushAsync();
        }

        return default;
    }

    public override void CancelPendingFlush() => throw new NotSupportedException();

    public override void Complete(Exception? exception = null) => throw new NotSupportedException();
}
