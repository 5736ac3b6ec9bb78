using System.Buffers;
using System.Collections.Concurrent;
using Microsoft.AspNetCore.Connections;

namespace PaxosStore.Api;

/// <summary>
/// The web server's buffers. Its own pool keeps its peak size long after the connections have released their charges,
/// so this one keeps only a fixed number of free blocks.
/// </summary>
internal sealed class BlockPool : MemoryPool<byte>, IMemoryPoolFactory<byte>
{
    /// <summary>
    /// The size of a block for bulk output, which is that of a full HTTP/2 frame. Each block is rented, linked under a
    /// lock and pinned for the socket. For a small block, that costs more than copying its bytes.
    /// </summary>
    public const int LargeBlockBytes = 16 << 10;

    public const int SmallBlockBytes = 4 << 10;

    private readonly FreeList _small = new(SmallBlockBytes, maxBlocks: 2_048);
    private readonly FreeList _large = new(LargeBlockBytes, maxBlocks: 128);

    public override int MaxBufferSize => LargeBlockBytes;

    /// <summary>Copies bytes to a response, into large blocks as far as they fill them.</summary>
    public static void Write(IBufferWriter<byte> output, ReadOnlySpan<byte> bytes)
    {
        for (; bytes.Length >= LargeBlockBytes; bytes = bytes[LargeBlockBytes..])
        {
            bytes[..LargeBlockBytes].CopyTo(output.GetSpan(LargeBlockBytes));
            output.Advance(LargeBlockBytes);
        }

        if (!bytes.IsEmpty)
        {
            output.Write(bytes);
        }
    }

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => this;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, LargeBlockBytes);
        return (minBufferSize > SmallBlockBytes ? _large : _small).Rent();
    }

    /// <summary>Does nothing, because all listeners share the pool.</summary>
    protected override void Dispose(bool disposing) { }

    private sealed class FreeList(int blockBytes, int maxBlocks)
    {
        private readonly ConcurrentQueue<Block> _free = new();
        private int _freeCount;

        public Block Rent()
        {
            if (!_free.TryDequeue(out var block))
            {
                return new Block(this, blockBytes);
            }

            Interlocked.Decrement(ref _freeCount);
            return block;
        }

        public void Return(Block block)
        {
            if (Volatile.Read(ref _freeCount) < maxBlocks)
            {
                Interlocked.Increment(ref _freeCount);
                _free.Enqueue(block);
            }
        }
    }

    private sealed class Block(FreeList list, int bytes) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory { get; } = GC.AllocateUninitializedArray<byte>(bytes);

        public void Dispose() => list.Return(this);
    }
}
