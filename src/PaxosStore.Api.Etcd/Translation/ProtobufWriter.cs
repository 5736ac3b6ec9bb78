using System.Buffers;
using Google.Protobuf;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Translation;

/// <summary>
/// Writes protobuf fields whose tags take one byte, and leaves out default values. It asks only for small buffers,
/// because the shared array pool would keep large ones after the reply.
/// </summary>
/// <param name="target">The output.</param>
/// <param name="length">The size of all fields, if it is known. A long message then gets large blocks.</param>
internal ref struct ProtobufWriter(IBufferWriter<byte> target, int length = 0)
{
    private int _remaining = length;
    private Span<byte> _span;
    private int _position;

    internal static int GetFieldSize(ulong value) => value == 0 ? 0 : 1 + CodedOutputStream.ComputeUInt64Size(value);

    /// <summary>Returns the size of a field with a content of some length.</summary>
    internal static int GetBytesFieldSize(int length) => 1 + CodedOutputStream.ComputeLengthSize(length) + length;

    internal void Commit()
    {
        if (_position > 0)
        {
            target.Advance(_position);
            _remaining -= _position;
        }

        _span = default;
        _position = 0;
    }

    internal void Byte(byte value)
    {
        if (_position == _span.Length)
        {
            NextBlock();
        }

        _span[_position++] = value;
    }

    internal void Varint(ulong value)
    {
        for (; value >= 0x80; value >>= 7)
        {
            Byte((byte)(value | 0x80));
        }

        Byte((byte)value);
    }

    internal void Field(byte tag, ulong value)
    {
        if (value == 0)
        {
            return;
        }

        Byte(tag);
        Varint(value);
    }

    internal void Bytes(byte tag, ReadOnlySpan<byte> value)
    {
        if (value.IsEmpty)
        {
            return;
        }

        Byte(tag);
        Varint((ulong)value.Length);
        while (!value.TryCopyTo(_span[_position..]))
        {
            var free = _span[_position..];
            value[..free.Length].CopyTo(free);
            value = value[free.Length..];
            _position = _span.Length;
            NextBlock();
        }

        _position += value.Length;
    }

    /// <summary>Writes a value. A <see cref="ReplyStream"/> reads a large one later, into its buffer.</summary>
    internal void Value(byte tag, StoredValue value)
    {
        if (value.Large is null || target is not ReplyStream stream)
        {
            Bytes(tag, value.Read().Span);
            return;
        }

        Byte(tag);
        Varint((ulong)value.Length);
        Commit();
        stream.WriteValue(value);
    }

    private void NextBlock()
    {
        Commit();
        _span = target.GetSpan(_remaining >= BlockPool.LargeBlockBytes ? BlockPool.LargeBlockBytes : 0);
    }
}
