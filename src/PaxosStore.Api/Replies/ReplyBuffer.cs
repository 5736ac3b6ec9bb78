using System.Buffers;
using System.IO.Pipelines;

namespace PaxosStore.Api;

/// <summary>
/// Collects a reply in segments, each charged before it is allocated, and sends it at the client's pace.
/// </summary>
/// <param name="account">The account of the request; null for a short error, which must never be refused.</param>
internal sealed class ReplyBuffer(RequestAccount? account) : IBufferWriter<byte>
{
    private const int MinSegmentBytes = 1 << 10;
    private const int MaxSegmentBytes = 64 << 10;

    // Null after the member has closed the connection.
    private volatile List<ReadOnlyMemory<byte>>? _written = [];
    private Memory<byte> _segment;
    private int _used;

    public long Length { get; private set; }

    public void Advance(int count)
    {
        _used += count;
        Length += count;
    }

    /// <exception cref="Kv.Primitives.KvException">The member has no memory for the reply.</exception>
    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        if (_segment.Length - _used < Math.Max(sizeHint, 1))
        {
            var size = Math.Max(sizeHint, (int)Math.Clamp(2 * Length, MinSegmentBytes, MaxSegmentBytes));
            account?.Memory.ChargeReply(size);
            CloseSegment();
            _segment = GC.AllocateUninitializedArray<byte>(size);
        }

        return _segment[_used..];
    }

    public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    /// <summary>Adds bytes that never change, without a copy.</summary>
    /// <exception cref="Kv.Primitives.KvException">The member has no memory for the reply.</exception>
    public void Keep(ReadOnlyMemory<byte> bytes)
    {
        account?.Memory.ChargeReply(bytes.Length);
        CloseSegment();
        _written?.Add(bytes);
        Length += bytes.Length;
    }

    /// <summary>Sends and forgets all that was written. Returns false if the client has stopped reading.</summary>
    public async ValueTask<bool> SendAsync(PipeWriter output, CancellationToken cancellation)
    {
        CloseSegment();
        account?.Memory.BeginSending();
        var connection = account is { Memory.IsSending: true } ? account.Connection : null;
        connection?.Cancelled += Drop;
        try
        {
            var unflushed = 0;
            for (var index = 0; GetSegment(index) is { } segment; index++)
            {
                for (var offset = 0; offset < segment.Length; offset += MaxSegmentBytes)
                {
                    var piece = segment.Slice(offset, Math.Min(MaxSegmentBytes, segment.Length - offset));
                    BlockPool.Write(output, piece.Span);
                    unflushed += piece.Length;
                    if (unflushed < MaxSegmentBytes)
                    {
                        continue;
                    }

                    unflushed = 0;
                    if ((await output.FlushAsync(cancellation)).IsCompleted)
                    {
                        return false;
                    }
                }
            }

            return _written is not null && !(await output.FlushAsync(cancellation)).IsCompleted;
        }
        finally
        {
            connection?.Cancelled -= Drop;
            Discard();
        }
    }

    /// <summary>Forgets all that was written.</summary>
    public void Discard()
    {
        CloseSegment();
        _written?.Clear();
        Length = 0;
        account?.Memory.EndReply();
    }

    /// <summary>
    /// Frees the reply at once. Others already use its charge, and the sender may wait long for a thread.
    /// </summary>
    private void Drop() => _written = null;

    private ReadOnlyMemory<byte>? GetSegment(int index) =>
        _written is { } written && index < written.Count ? written[index] : default(ReadOnlyMemory<byte>?);

    private void CloseSegment()
    {
        if (_used > 0)
        {
            _written?.Add(_segment[.._used]);
        }

        _segment = default;
        _used = 0;
    }
}
