using System.Buffers.Binary;
using System.Numerics;

namespace PaxosStore.Consensus;

/// <summary>
/// A running hash over the values of a log. Two logs that differ in any slot have different hashes from there on. It
/// detects accidents, not attacks.
/// </summary>
/// <param name="Bits">The hash; 0 for the log of a new cluster.</param>
public readonly record struct LogHash(ulong Bits)
{
    /// <summary>Returns the hash after the value of the next slot.</summary>
    public LogHash After(Value value)
    {
        var hash = Add((ulong)value.Ballot.Round)
            .Add(value.Ballot.Member.Value)
            .Add((ulong)value.Stopwatch.Ticks)
            .Add((ulong)value.WallClock);
        if (value.Next is { } next)
        {
            hash = hash.Add((ulong)next.Version).Add(next.Change);
        }

        foreach (var command in value.Commands)
        {
            hash = hash.Add(((ulong)command.Length << 32) | ComputeCrc(command.Span));
        }

        return hash;
    }

    // For a given word, this step maps different hashes to different hashes (a bijection). So two logs that have
    // diverged keep different hashes, even if all their later values are equal.
    private LogHash Add(ulong word)
    {
        var product = unchecked(((Bits ^ word) + 1) * 0x9E3779B97F4A7C15);
        return new LogHash(product ^ (product >> 32));
    }

    private static uint ComputeCrc(ReadOnlySpan<byte> bytes)
    {
        var crc = uint.MaxValue;
        for (; bytes.Length >= sizeof(ulong); bytes = bytes[sizeof(ulong)..])
        {
            crc = BitOperations.Crc32C(crc, BinaryPrimitives.ReadUInt64LittleEndian(bytes));
        }

        foreach (var rest in bytes)
        {
            crc = BitOperations.Crc32C(crc, rest);
        }

        return crc;
    }
}
