using System.Buffers.Binary;
using System.Numerics;

namespace PaxosStore.Kv.Primitives;

/// <summary>The CRC-32C (Castagnoli) checksum.</summary>
public static class Crc32C
{
    /// <summary>Computes the checksum of a byte sequence.</summary>
    /// <param name="bytes">The bytes.</param>
    /// <param name="previous">The checksum of the preceding bytes, or 0 at the start.</param>
    public static uint Compute(ReadOnlySpan<byte> bytes, uint previous = 0)
    {
        var crc = ~previous;
        for (; bytes.Length >= sizeof(ulong); bytes = bytes[sizeof(ulong)..])
        {
            crc = BitOperations.Crc32C(crc, BinaryPrimitives.ReadUInt64LittleEndian(bytes));
        }

        foreach (var value in bytes)
        {
            crc = BitOperations.Crc32C(crc, value);
        }

        return ~crc;
    }
}
