using System.Buffers;
using System.Buffers.Text;
using System.Text;

namespace PaxosStore.Api;

/// <summary>
/// Rewrites the HTTP/1 requests that Go's server accepts and Kestrel refuses: it escapes non-ASCII bytes in the request
/// line, and adds the missing length to an HTTP/1.0 request. It follows the framing only to find the next request. At
/// anything that it does not understand, it copies the rest of the connection unchanged, and Kestrel decides.
/// </summary>
internal sealed class RequestRepair
{
    private const int MaxKeptBytes = 64;

    // The start of the current line, or the end of a request line.
    private readonly byte[] _line = new byte[MaxKeptBytes];
    private long _lineLength;
    private Part _part = Part.RequestLine;
    private bool _isHttp10;
    private bool _isChunked;
    private bool _isUpgrade;
    private long? _contentLength;
    private long _remainingBytes;

    private enum Part
    {
        RequestLine,
        Header,
        Body,
        ChunkSize,
        Trailer,
        Unknown,
    }

    /// <summary>Gets how many of the copied bytes are known to belong to bodies, with their chunk sizes.</summary>
    public long BodyBytes { get; private set; }

    /// <summary>Copies the next bytes of the connection. It holds none back, so Kestrel's timeouts apply.</summary>
    public void Copy(ReadOnlySpan<byte> input, IBufferWriter<byte> output)
    {
        while (!input.IsEmpty)
        {
            var isBody = _part is Part.Body or Part.ChunkSize;
            var length = _part switch
            {
                Part.Unknown => CopyAll(input, output),
                Part.Body => CopyBody(input, output),
                _ => CopyLine(input, output),
            };
            BodyBytes += isBody ? length : 0;
            input = input[length..];
        }
    }

    private static int CopyAll(ReadOnlySpan<byte> input, IBufferWriter<byte> output)
    {
        output.Write(input);
        return input.Length;
    }

    private static void CopyEscaped(ReadOnlySpan<byte> input, IBufferWriter<byte> output)
    {
        var digits = "0123456789ABCDEF"u8;
        while (input.IndexOfAnyInRange((byte)0x80, byte.MaxValue) is >= 0 and var index)
        {
            output.Write(input[..index]);
            output.Write([(byte)'%', digits[input[index] >> 4], digits[input[index] & 0xF]]);
            input = input[(index + 1)..];
        }

        output.Write(input);
    }

    private static bool IsHeader(ReadOnlySpan<byte> line, ReadOnlySpan<byte> name) =>
        line.Length >= name.Length && Ascii.EqualsIgnoreCase(line[..name.Length], name);

    private static long? ParseNumber(ReadOnlySpan<byte> text, char format) =>
        Utf8Parser.TryParse(text, out long number, out var length, format) && length == text.Length && number >= 0
            ? number
            : null;

    private int CopyBody(ReadOnlySpan<byte> input, IBufferWriter<byte> output)
    {
        var length = CopyAll(input[..(int)Math.Min(input.Length, _remainingBytes)], output);
        _remainingBytes -= length;
        if (_remainingBytes == 0)
        {
            _part = _isChunked ? Part.ChunkSize : Part.RequestLine;
        }

        return length;
    }

    private int CopyLine(ReadOnlySpan<byte> input, IBufferWriter<byte> output)
    {
        var end = input.IndexOf((byte)'\n');
        var piece = end < 0 ? input : input[..(end + 1)];
        var endsHead = _part == Part.Header && _lineLength == 0 && piece[0] is (byte)'\r' or (byte)'\n';
        if (endsHead && _isHttp10 && _contentLength is null && !_isChunked)
        {
            output.Write("Content-Length: 0\r\n"u8);
        }

        if (_part == Part.RequestLine)
        {
            CopyEscaped(piece, output);
            KeepEnd(piece);
        }
        else
        {
            output.Write(piece);
            KeepStart(piece);
        }

        _lineLength += piece.Length;
        if (end >= 0)
        {
            _part = EndLine(_line.AsSpan(0, (int)Math.Min(_lineLength, MaxKeptBytes)).TrimEnd("\r\n"u8));
            _lineLength = 0;
        }

        return piece.Length;
    }

    private void KeepStart(ReadOnlySpan<byte> piece)
    {
        var free = _line.AsSpan((int)Math.Min(_lineLength, MaxKeptBytes));
        piece[..Math.Min(piece.Length, free.Length)].CopyTo(free);
    }

    private void KeepEnd(ReadOnlySpan<byte> piece)
    {
        var added = piece[Math.Max(0, piece.Length - MaxKeptBytes)..];
        var old = _line.AsSpan(0, (int)Math.Min(_lineLength, MaxKeptBytes));
        var kept = Math.Min(old.Length, MaxKeptBytes - added.Length);
        old[^kept..].CopyTo(_line);
        added.CopyTo(_line.AsSpan(kept));
    }

    /// <summary>Returns the part that follows a line.</summary>
    private Part EndLine(ReadOnlySpan<byte> line) =>
        _part switch
        {
            Part.RequestLine => line.IsEmpty ? Part.RequestLine : BeginRequest(line),
            Part.Header => line.IsEmpty ? EndHead() : ReadHeader(line),
            Part.ChunkSize => BeginChunk(line),
            _ => line.IsEmpty ? Part.RequestLine : Part.Trailer,
        };

    private Part BeginRequest(ReadOnlySpan<byte> line)
    {
        _isHttp10 = line.EndsWith(" HTTP/1.0"u8);
        _isChunked = false;
        _isUpgrade = false;
        _contentLength = null;
        return _isHttp10 || line.EndsWith(" HTTP/1.1"u8) ? Part.Header : Part.Unknown;
    }

    private Part ReadHeader(ReadOnlySpan<byte> line)
    {
        var isLength = IsHeader(line, "Content-Length:"u8);
        if (!isLength && !IsHeader(line, "Transfer-Encoding:"u8))
        {
            _isUpgrade |= IsHeader(line, "Upgrade:"u8);
            return Part.Header;
        }

        var isFirst = _contentLength is null && !_isChunked;
        var value = line[(line.IndexOf((byte)':') + 1)..].Trim(" \t"u8);
        _contentLength = isLength ? ParseNumber(value, 'D') : null;
        _isChunked = !isLength && Ascii.EqualsIgnoreCase(value, "chunked"u8);
        var isUnderstood = _lineLength <= MaxKeptBytes && (_contentLength is not null || _isChunked);
        return isFirst && isUnderstood ? Part.Header : Part.Unknown;
    }

    private Part EndHead()
    {
        _remainingBytes = _contentLength ?? 0;
        return this switch
        {
            { _isUpgrade: true } => Part.Unknown,
            { _isChunked: true } => Part.ChunkSize,
            { _remainingBytes: > 0 } => Part.Body,
            _ => Part.RequestLine,
        };
    }

    private Part BeginChunk(ReadOnlySpan<byte> line)
    {
        if (_lineLength > MaxKeptBytes || ParseNumber(line, 'X') is not ({ } size and <= int.MaxValue))
        {
            return Part.Unknown;
        }

        _remainingBytes = size + "\r\n".Length;
        return size == 0 ? Part.Trailer : Part.Body;
    }
}
