using PaxosStore.Consensus;

namespace PaxosStore.Simulator.Files;

/// <summary>A file with two contents: the one in the page cache, and the one that survives a power failure.</summary>
internal sealed class SimulatedFile
{
    /// <summary>The unit that a power failure can tear.</summary>
    public const int BlockBytes = 64;

    private readonly SortedSet<int> _dirtyBlocks = [];

    // The faults lie beside the content, so that a check can still see what the member has written. A mask of 0 stands
    // for a sector that can't be read.
    private readonly List<(int Offset, byte Mask)> _faults = [];
    private byte[] _cached = [];
    private byte[] _durable = [];
    private int _durableLength;

    public int Length { get; private set; }

    /// <summary>Gets what the page cache holds, without any injected fault.</summary>
    public ReadOnlySpan<byte> Content => _cached.AsSpan(0, Length);

    public void SetLength(int length)
    {
        if (length > _cached.Length)
        {
            Array.Resize(ref _cached, 2 * length);
            Array.Resize(ref _durable, 2 * length);
        }

        _cached.AsSpan(length).Clear();
        Length = length;
    }

    public void Write(int offset, ReadOnlySpan<byte> bytes)
    {
        var end = offset + bytes.Length;
        if (end > Length)
        {
            SetLength(end);
        }

        bytes.CopyTo(_cached.AsSpan(offset));
        _faults.RemoveAll(fault => fault.Offset >= offset && fault.Offset < end);
        for (var block = offset / BlockBytes; block * BlockBytes < end; block++)
        {
            _dirtyBlocks.Add(block);
        }
    }

    /// <summary>Reads past the page cache. The kernel first hands the dirty blocks to the disk.</summary>
    public void ReadUncached(int offset, Span<byte> into)
    {
        for (var at = offset; at < offset + into.Length; )
        {
            var count = Math.Min(BlockBytes - (at % BlockBytes), offset + into.Length - at);
            (_dirtyBlocks.Contains(at / BlockBytes) ? _cached : _durable)
                .AsSpan(at, count)
                .CopyTo(into[(at - offset)..]);
            at += count;
        }
    }

    public void FlipBit(int offset, int bit)
    {
        // A second flip would restore the bit. The checks would then wait for the repair of a value that is intact.
        var fault = (offset, (byte)(1 << bit));
        if (!_faults.Contains(fault))
        {
            _faults.Add(fault);
        }
    }

    public void BreakSector(int offset) => _faults.Add((offset, 0));

    public bool HasFault(long offset, int length) =>
        _faults.Exists(fault => fault.Offset >= offset && fault.Offset < offset + length);

    /// <summary>Applies the injected faults to bytes that were read at an offset.</summary>
    /// <exception cref="IOException">They include a broken sector.</exception>
    public void ApplyFaults(int offset, Span<byte> bytes)
    {
        foreach (var (at, mask) in _faults)
        {
            if (at >= offset && at < offset + bytes.Length)
            {
                bytes[at - offset] ^= mask != 0 ? mask : throw new IOException("a sector can't be read");
            }
        }
    }

    public void Flush()
    {
        foreach (var block in _dirtyBlocks)
        {
            GetBlock(_cached, block).CopyTo(GetBlock(_durable, block));
        }

        _dirtyBlocks.Clear();
        _durableLength = Length;
    }

    /// <summary>
    /// Does what Linux does when an fsync fails: the blocks stay readable, but no later fsync writes them.
    /// </summary>
    public void FailFlush() => _dirtyBlocks.Clear();

    /// <summary>Keeps, loses or garbles each block that is not flushed. Returns the number of garbled ones.</summary>
    public int LosePower(SplitMix random)
    {
        var garbled = 0;
        Length =
            Length <= _durableLength || random.Below(2) == 0
                ? Length
                : _durableLength + random.Below(Length - _durableLength + 1);
        foreach (var block in _dirtyBlocks)
        {
            switch (random.Below(8))
            {
                case < 4:
                    GetBlock(_cached, block).CopyTo(GetBlock(_durable, block));
                    break;
                case 4:
                    GetBlock(_durable, block).Fill((byte)random.Next());
                    garbled++;
                    break;
            }
        }

        _durable.AsSpan(Length).Clear();
        _durable.CopyTo(_cached, 0);
        _durableLength = Length;
        _dirtyBlocks.Clear();
        return garbled;
    }

    private Span<byte> GetBlock(byte[] content, int block) =>
        content.AsSpan(Math.Min(Length, block * BlockBytes)..Math.Min(Length, (block + 1) * BlockBytes));
}
