using System.Buffers.Binary;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Network.Transport;

/// <summary>
/// Writes or checks the headers of the frames in one direction of a connection. A header has three little-endian words:
/// the length with its flags, the CRC-32C of the payload, and the CRC-32C of those two words.
/// </summary>
/// <remarks>
/// TCP's own checksum misses two swapped words, and all damage within a router or a proxy. One such packet could make a
/// member vote for another value than the leader has sent.
/// <para>
/// The header has its own checksum, so that a reader never waits or allocates for a damaged length. The checksum of a
/// payload continues that of the one before, so that a lost or repeated frame is noticed too.
/// </para>
/// </remarks>
/// <param name="preface">The bytes that precede the first frame, which its checksum covers too.</param>
internal sealed class FrameChecksum(ReadOnlySpan<byte> preface = default)
{
    public const int HeaderBytes = 12;

    private const int PayloadChecksumAt = 4;
    private const int HeaderChecksumAt = 8;

    private uint _previous = Crc32C.Compute(preface);

    /// <summary>Returns the length with its flags.</summary>
    /// <exception cref="DamagedFrameException">The header fails its checksum.</exception>
    public static int ReadLength(ReadOnlySpan<byte> header) =>
        Crc32C.Compute(header[..HeaderChecksumAt])
        == BinaryPrimitives.ReadUInt32LittleEndian(header[HeaderChecksumAt..])
            ? BinaryPrimitives.ReadInt32LittleEndian(header)
            : throw new DamagedFrameException();

    /// <summary>Writes the header and the payload of the next frame.</summary>
    public void Write(Span<byte> frame, ReadOnlySpan<byte> payload, int flags = 0)
    {
        _previous = Crc32C.Compute(payload, _previous);
        BinaryPrimitives.WriteInt32LittleEndian(frame, payload.Length | flags);
        BinaryPrimitives.WriteUInt32LittleEndian(frame[PayloadChecksumAt..], _previous);
        BinaryPrimitives.WriteUInt32LittleEndian(frame[HeaderChecksumAt..], Crc32C.Compute(frame[..HeaderChecksumAt]));
        payload.CopyTo(frame[HeaderBytes..]);
    }

    /// <summary>Checks the payload of the next frame.</summary>
    /// <exception cref="DamagedFrameException">The payload fails its checksum.</exception>
    public void Check(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload)
    {
        _previous = Crc32C.Compute(payload, _previous);
        if (_previous != BinaryPrimitives.ReadUInt32LittleEndian(header[PayloadChecksumAt..]))
        {
            throw new DamagedFrameException();
        }
    }
}

/// <summary>A frame from a peer fails its checksum. Its connection must be closed.</summary>
internal sealed class DamagedFrameException() : IOException("the network has damaged its message");
