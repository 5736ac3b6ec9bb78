using System.Buffers;
using System.Collections.Concurrent;
using Microsoft.AspNetCore.Connections;

namespace PaxosStore.Api.Common;

/// <summary>
/// The web server's buffers. Its own pool keeps its peak size long after the connections have released their charges,
/// so this one keeps only a fixed number of free blocks.
/// </summary>
internal sealed class BlockPool : MemoryPool<byte>, IMemoryPoolFactory<byte>
{
    private const int BlockBytes = 4 << 10;
    private const int MaxFreeBlocks = 2_048;

    private readonly ConcurrentQueue<Block> _free = new();
    private int _freeCount;

    public override int MaxBufferSize => BlockBytes;

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => this;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, BlockBytes);
        if (!_free.TryDequeue(out var block))
        {
            return new Block(this);
        }

        Interlocked.Decrement(ref _freeCount);
        return block;
    }

    /// <summary>Does nothing, because all listeners share the pool.</summary>
    protected override void Dispose(bool disposing) { }

    private void Return(Block block)
    {
        if (Volatile.Read(ref _freeCount) < MaxFreeBlocks)
        {
            Interlocked.Increment(ref _freeCount);
            _free.Enqueue(block);
        }
    }

    private sealed class Block(BlockPool pool) : IMemoryOwner<byte>
    {
        public Memory<byte> Memory { get; } = GC.AllocateUninitializedArray<byte>(BlockBytes);

        public void Dispose() => pool.Return(this);
    }
}
