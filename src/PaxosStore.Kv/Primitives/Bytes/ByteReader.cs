using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Text;

namespace PaxosStore.Kv.Primitives;

/// <summary>
/// Decodes the output of <see cref="ByteWriter"/> and rejects non-canonical input. Byte strings are slices of the
/// input.
/// </summary>
internal ref struct ByteReader(ReadOnlyMemory<byte> input)
{
    private static readonly ImmutableSortedDictionary<string, string> NoNamedTexts = ImmutableSortedDictionary.Create<
        string,
        string
    >(StringComparer.Ordinal);

    private readonly ReadOnlyMemory<byte> _input = input;
    private readonly ReadOnlySpan<byte> _span = input.Span;
    private int _position;
    private int _nesting;

    /// <summary>Reads one item.</summary>
    public delegate T Item<out T>(ref ByteReader reader);

    /// <summary>The longest list to decode. A decoded item takes many times its encoded size.</summary>
    public int MaxItems { get; init; } = int.MaxValue;

    /// <summary>Receives the values that were written with <see cref="ByteWriter.Detached"/>; or null.</summary>
    public List<LargeValue>? Detached { get; set; }

    public readonly int Remaining => _span.Length - _position;

    public byte Byte()
    {
        if (_position == _span.Length)
        {
            throw Malformed("ends too early");
        }

        return _span[_position++];
    }

    /// <summary>
    /// Skips the next byte if it is <paramref name="expected"/>. Returns whether the byte was skipped.
    /// </summary>
    public bool Skip(byte expected)
    {
        if (_position == _span.Length || _span[_position] != expected)
        {
            return false;
        }

        _position++;
        return true;
    }

    public bool Flag() =>
        Byte() switch
        {
            0 => false,
            1 => true,
            _ => throw Malformed("flag is neither 0 nor 1"),
        };

    /// <summary>Reads a flags byte in which only the lowest <paramref name="count"/> bits may be set.</summary>
    public byte Flags(int count)
    {
        var flags = Byte();
        return flags >> count == 0 ? flags : throw Malformed("flag is unknown");
    }

    public ulong Unsigned()
    {
        var value = 0UL;
        for (var shift = 0; shift < 64; shift += 7)
        {
            var group = Byte();
            if (shift == 63 && group > 1)
            {
                throw Malformed("number is too large");
            }

            value |= (ulong)(group & 0x7F) << shift;
            if (group >= 0x80)
            {
                continue;
            }

            if (group == 0 && shift != 0)
            {
                throw Malformed("number has superfluous bytes");
            }

            return value;
        }

        throw Malformed("number is too long");
    }

    public long Signed()
    {
        var value = Unsigned();
        return (long)(value >> 1) ^ -(long)(value & 1);
    }

    public int Int() =>
        Signed() is >= int.MinValue and <= int.MaxValue and var value
            ? (int)value
            : throw Malformed("number is out of range");

    public ReadOnlyMemory<byte>? OptionalBytes() => Flag() ? Bytes() : default(ReadOnlyMemory<byte>?);

    public uint Fixed32() => BinaryPrimitives.ReadUInt32LittleEndian(Take(sizeof(uint)));

    public ulong Fixed64() => BinaryPrimitives.ReadUInt64LittleEndian(Take(sizeof(ulong)));

    /// <summary>Reads an item count, and checks that at least one byte per item remains.</summary>
    public int Count()
    {
        var count = Length();
        return count <= MaxItems ? count : throw Malformed($"list has more than {MaxItems} items");
    }

    private int Length()
    {
        var length = Unsigned();
        return length <= (uint)Remaining ? (int)length : throw Malformed("count exceeds the remaining input");
    }

    public static KeySpace Space(int number) =>
        System.Enum.IsDefined((KeySpace)number) ? (KeySpace)number : throw Malformed("key space is unknown");

    public KeyRange Range()
    {
        var start = Bytes();
        var kind = Byte();
        var space = Space(kind >> 2);
        kind &= 3;
        if (kind == 0)
        {
            return KeyRange.SingleKey(start) with { Space = space };
        }

        if (kind == 1)
        {
            return new KeyRange(start, ReadOnlyMemory<byte>.Empty) { Space = space };
        }

        var end = kind == 2 ? Bytes() : throw Malformed("kind of range is unknown");
        return end.IsEmpty ? throw Malformed("end of the range is empty") : new KeyRange(start, end) { Space = space };
    }

    public ImmutableArray<T> List<T>(Item<T> read)
    {
        // Grow the list gradually, so that a corrupt count cannot cause a large allocation.
        var count = Count();
        var items = ImmutableArray.CreateBuilder<T>(Math.Min(count, 16));
        for (var i = 0; i < count; i++)
        {
            items.Add(read(ref this));
        }

        return items.DrainToImmutable();
    }

    public ImmutableArray<long> Numbers() => List(static (ref reader) => reader.Signed());

    public ImmutableArray<string> Texts() => List(static (ref reader) => reader.Text());

    public ImmutableSortedDictionary<string, string> NamedTexts()
    {
        var remaining = Count();
        if (remaining == 0)
        {
            return NoNamedTexts;
        }

        var texts = NoNamedTexts.ToBuilder();
        var last = "";
        for (; remaining > 0; remaining--)
        {
            var name = Text();
            if (texts.Count > 0 && string.CompareOrdinal(name, last) <= 0)
            {
                throw Malformed("names are not in order");
            }

            texts.Add(name, Text());
            last = name;
        }

        return texts.ToImmutable();
    }

    /// <summary>Enters a nesting level. Call <see cref="Leave"/> to exit it.</summary>
    public void Enter()
    {
        if (++_nesting > ByteCodec.MaxNesting)
        {
            throw Malformed("transactions nest too deep");
        }
    }

    public void Leave() => _nesting--;

    public ReadOnlyMemory<byte> Bytes()
    {
        var length = Length();
        var bytes = _input.Slice(_position, length);
        _position += length;
        return bytes;
    }

    public StoredValue Value()
    {
        if (Detached is null || !Flag())
        {
            return Bytes();
        }

        Detached.Add(Reference());
        return new StoredValue(Detached[^1]);
    }

    /// <summary>Reads the length and the hash of a large value. It has no location yet.</summary>
    public LargeValue Reference()
    {
        var value = new LargeValue(Int(), Fixed64());
        return value.Length >= LargeValue.MinBytes ? value : throw new FormatException("a small value is detached");
    }

    /// <summary>Reads everything up to the end.</summary>
    public ReadOnlyMemory<byte> Rest()
    {
        var rest = _input[_position..];
        _position = _span.Length;
        return rest;
    }

    /// <summary>Gets the number of strings that the reader has created.</summary>
    public int TextCount { get; private set; }

    public string Text()
    {
        TextCount++;
        try
        {
            return ByteWriter.StrictUtf8.GetString(Bytes().Span);
        }
        catch (DecoderFallbackException e)
        {
            throw new FormatException("Malformed command: text is not UTF-8.", e);
        }
    }

    public T Enum<T>()
        where T : struct, Enum
    {
        var value = (int)Byte();
        var member = System.Runtime.CompilerServices.Unsafe.As<int, T>(ref value);
        return System.Enum.IsDefined(member) ? member : throw Malformed("value of an enumeration is unknown");
    }

    public readonly void End()
    {
        if (_position != _span.Length)
        {
            throw Malformed("bytes are left over");
        }
    }

    public static FormatException Malformed(string why) => new($"Malformed command: {why}.");

    private ReadOnlySpan<byte> Take(int count)
    {
        if (Remaining < count)
        {
            throw Malformed("ends too early");
        }

        _position += count;
        return _span.Slice(_position - count, count);
    }
}
