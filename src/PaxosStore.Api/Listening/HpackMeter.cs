using PaxosStore.Kv.Memory;

namespace PaxosStore.Api;

/// <summary>
/// Tells how much memory the header fields of an HTTP/2 connection take at most, before the web server decodes them.
/// Their size on the wire says nothing: in HPACK (RFC 7541), one byte repeats a stored field of 4 KB, and four bytes
/// announce a string for which the decoder allocates 256 KB. The meter reads only lengths, and skips all text.
/// </summary>
internal sealed class HpackMeter
{
    private const int StaticEntries = 61;
    private const int MaxStaticNameLength = 27;
    private const int MaxStaticValueLength = 13;

    // Section 4.1: the decoder's table counts at least 32 bytes for an entry.
    private const int TableBytes = 4 << 10;
    private const int MaxEntries = TableBytes / 32;

    // The lengths of the newest entries. The meter need not evict any: an index counts back from the newest entry, and
    // the decoder closes a connection that names an evicted one.
    private readonly (short Name, short Value)[] _entries = new (short, short)[MaxEntries];
    private uint _newest;

    private Number _kind;
    private long _number;
    private int _shift;
    private bool _isInNumber;
    private bool _isHuffman;
    private bool _isStored;
    private int _nameLength;
    private int _bytesToSkip;

    /// <summary>The meaning of a number. Apart from text, HPACK consists only of numbers.</summary>
    private enum Number
    {
        Unknown,
        FieldIndex,
        NameIndex,
        TableSize,
        NameLength,
        ValueLength,
    }

    /// <summary>Gets the most characters that one name or value on this connection may have had.</summary>
    public int LongestText { get; private set; }

    /// <summary>Returns the memory for the next encoded bytes. A text counts as soon as its length is known.</summary>
    public long Measure(ReadOnlySpan<byte> encoded)
    {
        var bytes = 0L;
        while (_bytesToSkip < encoded.Length)
        {
            var next = encoded[_bytesToSkip];
            encoded = encoded[(_bytesToSkip + 1)..];
            _bytesToSkip = 0;
            _isInNumber = _isInNumber ? ContinueNumber(next) : BeginNumber(next);
            bytes += _isInNumber ? 0 : EndNumber();
        }

        _bytesToSkip -= encoded.Length;
        return bytes;
    }

    /// <summary>Reads the first byte of a number (sections 5.1 and 6). Returns whether more bytes follow.</summary>
    private bool BeginNumber(byte first)
    {
        var mask = 0x7F;
        if (_kind == Number.Unknown)
        {
            (_kind, mask, _isStored) = first switch
            {
                >= 0x80 => (Number.FieldIndex, 0x7F, false),
                >= 0x40 => (Number.NameIndex, 0x3F, true),
                >= 0x20 => (Number.TableSize, 0x1F, false),
                _ => (Number.NameIndex, 0x0F, false),
            };
        }

        _isHuffman = first >= 0x80;
        _number = first & mask;
        _shift = 0;
        return _number == mask;
    }

    /// <summary>The number saturates where the decoder would refuse it.</summary>
    private bool ContinueNumber(byte next)
    {
        _number = Math.Min(_number + ((long)(next & 0x7F) << _shift), ConnectionAccount.MaxHeaderBytes);
        _shift = Math.Min(_shift + 7, 32);
        return next >= 0x80;
    }

    /// <summary>Acts on a complete number, and returns the memory that it adds.</summary>
    private int EndNumber()
    {
        var kind = _kind;
        _kind = Number.Unknown;
        switch (kind)
        {
            case Number.FieldIndex:
                var (name, value) = LookUp();
                return MemoryFactors.HeaderFieldBytes + (sizeof(char) * (name + value));
            case Number.NameIndex when _number == 0:
                _kind = Number.NameLength;
                return 0;
            case Number.NameIndex or Number.NameLength:
                _nameLength = kind == Number.NameIndex ? LookUp().Name : BeginText();
                _kind = Number.ValueLength;
                return MemoryFactors.HeaderFieldBytes + (sizeof(char) * _nameLength);
            case Number.ValueLength:
                var length = BeginText();
                if (_isStored)
                {
                    _newest++;
                    _entries[_newest % MaxEntries] = (
                        short.CreateSaturating(_nameLength),
                        short.CreateSaturating(length)
                    );
                }

                return sizeof(char) * length;
            default:
                return 0;
        }
    }

    private (int Name, int Value) LookUp() =>
        _number <= StaticEntries
            ? (MaxStaticNameLength, MaxStaticValueLength)
            : _entries[(_newest - (uint)(_number - StaticEntries - 1)) % MaxEntries];

    /// <summary>Returns the most characters that the text can have. The shortest Huffman code has five bits.</summary>
    private int BeginText()
    {
        _bytesToSkip = (int)_number;
        var length = _isHuffman ? _bytesToSkip * 8 / 5 : _bytesToSkip;
        LongestText = Math.Max(LongestText, length);
        return length;
    }
}
