using System.Buffers.Binary;

namespace PaxosStore.Api;

/// <summary>The types of HTTP/2 frames that change what a stream costs (RFC 9113, section 6).</summary>
internal enum FrameType : byte
{
    Data = 0,
    Headers = 1,
    Reset = 3,
    Continuation = 9,
}

/// <summary>
/// Follows the frames in one direction of an HTTP/2 connection, whose bytes may come in any pieces. It validates
/// nothing, because the web server closes a connection at its first malformed frame.
/// </summary>
internal sealed class FrameCursor
{
    private const int HeaderBytes = 9;
    private const int PriorityBytes = 5;
    private const byte EndStreamFlag = 0x01;
    private const byte PaddedFlag = 0x08;
    private const byte PriorityFlag = 0x20;

    private readonly byte[] _header = new byte[HeaderBytes];
    private int _headerLength;
    private int _remainingBytes;
    private int _paddingBytes;

    public FrameType Type => (FrameType)_header[3];

    public int StreamId => BinaryPrimitives.ReadInt32BigEndian(_header.AsSpan(5)) & int.MaxValue;

    /// <summary>Gets the length of the payload.</summary>
    public int Length => (int)(BinaryPrimitives.ReadUInt32BigEndian(_header) >> 8);

    /// <summary>Gets whether the frame is its sender's last one on the stream.</summary>
    public bool EndsStream =>
        Type == FrameType.Reset || (Type is FrameType.Data or FrameType.Headers && HasFlag(EndStreamFlag));

    /// <summary>Gets whether the next byte belongs to the payload of the current frame.</summary>
    public bool IsInPayload => _remainingBytes > 0;

    /// <summary>Gets the bytes of the payload that are still to come.</summary>
    public int RemainingBytes => _remainingBytes;

    /// <summary>Takes bytes of a frame's header from the input. Returns true if the header is now complete.</summary>
    public bool ReadHeader(ref ReadOnlySpan<byte> input)
    {
        var length = Math.Min(input.Length, HeaderBytes - _headerLength);
        input[..length].CopyTo(_header.AsSpan(_headerLength));
        input = input[length..];
        _headerLength += length;
        if (_headerLength < HeaderBytes)
        {
            return false;
        }

        _headerLength = 0;
        _remainingBytes = Length;
        return true;
    }

    /// <summary>Takes bytes of the payload from the input. Returns those that encode HTTP header fields.</summary>
    public ReadOnlySpan<byte> ReadPayload(scoped ref ReadOnlySpan<byte> input)
    {
        var offset = Length - _remainingBytes;
        var piece = input[..Math.Min(input.Length, _remainingBytes)];
        input = input[piece.Length..];
        _remainingBytes -= piece.Length;
        if (Type != FrameType.Headers)
        {
            return Type == FrameType.Continuation ? piece : [];
        }

        if (offset == 0)
        {
            _paddingBytes = HasFlag(PaddedFlag) ? piece[0] : 0;
        }

        var prefixBytes = (HasFlag(PaddedFlag) ? 1 : 0) + (HasFlag(PriorityFlag) ? PriorityBytes : 0);
        var start = Math.Clamp(prefixBytes - offset, 0, piece.Length);
        return piece[start..Math.Clamp(Length - _paddingBytes - offset, start, piece.Length)];
    }

    private bool HasFlag(byte flag) => (_header[4] & flag) != 0;
}
