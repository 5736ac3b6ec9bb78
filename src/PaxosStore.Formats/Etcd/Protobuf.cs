using PaxosStore.Kv.Primitives;

namespace PaxosStore.Formats.Etcd;

/// <summary>
/// A minimal protobuf codec for etcd's database. It supports only varint and length-delimited fields.
/// </summary>
internal static class Protobuf
{
    private const int Varint = 0;
    private const int Fixed64 = 1;
    private const int LengthDelimited = 2;
    private const int Fixed32 = 5;

    /// <summary>Writes a varint field unless it is 0.</summary>
    public static void WriteVarintField(ByteWriter writer, int field, long value)
    {
        if (value == 0)
        {
            return;
        }

        writer.Unsigned((ulong)((field << 3) | Varint));
        writer.Unsigned((ulong)value);
    }

    /// <summary>Writes a bytes field unless it is empty.</summary>
    public static void WriteBytesField(ByteWriter writer, int field, ReadOnlySpan<byte> value)
    {
        if (!value.IsEmpty)
        {
            WriteMessageField(writer, field, value);
        }
    }

    /// <summary>Writes a message or an element of a list, even an empty one.</summary>
    public static void WriteMessageField(ByteWriter writer, int field, ReadOnlySpan<byte> value)
    {
        writer.Unsigned((ulong)((field << 3) | LengthDelimited));
        writer.Bytes(value);
    }

    /// <summary>
    /// Writes the tag and length of a bytes field. The caller must append <paramref name="length"/> bytes.
    /// </summary>
    public static void WriteBytesFieldHeader(ByteWriter writer, int field, int length)
    {
        if (length == 0)
        {
            return;
        }

        writer.Unsigned((ulong)((field << 3) | LengthDelimited));
        writer.Unsigned((uint)length);
    }

    /// <summary>Enumerates the varint and length-delimited fields of a message, and skips fixed-size fields.</summary>
    /// <exception cref="FormatException">Thrown during enumeration if the message is malformed.</exception>
    public static IEnumerable<(int Field, long Number, ReadOnlyMemory<byte> Bytes)> Read(ReadOnlyMemory<byte> message)
    {
        for (var rest = message; !rest.IsEmpty; )
        {
            var tag = TakeVarint(ref rest);
            var field =
                tag <= uint.MaxValue
                    ? (int)(tag >> 3)
                    : throw new FormatException("a message has an invalid field number");
            switch ((int)(tag & 7))
            {
                case Varint:
                    yield return (field, (long)TakeVarint(ref rest), default);
                    break;
                case LengthDelimited:
                    var length = TakeVarint(ref rest);
                    if (length > (ulong)rest.Length)
                    {
                        throw new FormatException("a message ends too early");
                    }

                    yield return (field, 0, rest[..(int)length]);
                    rest = rest[(int)length..];
                    break;
                case var kind and (Fixed64 or Fixed32):
                    var bytes = kind == Fixed64 ? sizeof(ulong) : sizeof(uint);
                    if (rest.Length < bytes)
                    {
                        throw new FormatException("a message ends too early");
                    }

                    rest = rest[bytes..];
                    break;
                default:
                    throw new FormatException("a message has a field of an unknown kind");
            }
        }
    }

    private static ulong TakeVarint(ref ReadOnlyMemory<byte> from)
    {
        var value = 0UL;
        var span = from.Span;
        for (var i = 0; i < span.Length && i < 10; i++)
        {
            value |= (ulong)(span[i] & 0x7F) << (7 * i);
            if (span[i] >= 0x80)
            {
                continue;
            }

            from = from[(i + 1)..];
            return value;
        }

        throw new FormatException("a message has an unterminated varint");
    }
}
