using System.Buffers;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>The <see cref="DecodingCost"/> of a protobuf message.</summary>
internal static class ProtobufCost
{
    // Even the worst message of this size needs no more than a request may use without a charge.
    private const int MaxUnscannedBytes = 64;
    private const int MaxDepth = 100;

    /// <param name="empty">A message of the type. Its descriptor is slow to load at first.</param>
    public static long Of(in ReadOnlySequence<byte> message, IMessage empty) =>
        message.Length <= MaxUnscannedBytes
            ? MemoryFactors.PerShortMessageByte * message.Length
            : (MemoryFactors.PerCopiedByte * message.Length)
                + (CountFields(message, empty.Descriptor, depth: 0) * MemoryFactors.FieldBytes);

    /// <summary>Counts the fields at all depths. The parser reports what is malformed.</summary>
    private static long CountFields(in ReadOnlySequence<byte> message, MessageDescriptor type, int depth)
    {
        var reader = new SequenceReader<byte>(message);
        var fields = 0L;
        while (!reader.End)
        {
            fields++;
            var tag = (uint)ReadVarint(ref reader);
            var wireType = WireFormat.GetTagWireType(tag);
            var number = wireType is WireFormat.WireType.Varint or WireFormat.WireType.LengthDelimited
                ? ReadVarint(ref reader)
                : 0;
            var length = wireType switch
            {
                WireFormat.WireType.LengthDelimited => (uint)number,
                WireFormat.WireType.Fixed32 => 4,
                WireFormat.WireType.Fixed64 => 8,
                _ => 0L,
            };
            length = Math.Min(length, reader.Remaining);
            if (
                wireType == WireFormat.WireType.LengthDelimited
                && depth < MaxDepth
                && type.FindFieldByNumber(WireFormat.GetTagFieldNumber(tag)) is { FieldType: FieldType.Message } field
            )
            {
                fields += CountFields(reader.UnreadSequence.Slice(0, length), field.MessageType, depth + 1);
            }

            reader.Advance(length);
        }

        return fields;
    }

    private static ulong ReadVarint(ref SequenceReader<byte> reader)
    {
        var value = 0UL;
        for (var shift = 0; shift < 70 && reader.TryRead(out var next); shift += 7)
        {
            value |= (ulong)(next & 0x7F) << shift;
            if (next < 0x80)
            {
                break;
            }
        }

        return value;
    }
}
