using Google.Protobuf;

namespace PaxosStore.Testing.Processes;

/// <summary>Formats protobuf messages as field numbers and values, without a schema.</summary>
internal static class WireText
{
    /// <summary>The smallest number that is treated as an ID. All other numbers in the tests are smaller.</summary>
    private const ulong SmallestId = 1UL << 40;

    /// <summary>
    /// Formats a message, or returns null if the bytes are not a valid message. Nested messages are expanded, and IDs
    /// appear as <c>&lt;ID&gt;</c>.
    /// </summary>
    public static string? Of(byte[] message)
    {
        var input = new CodedInputStream(message);
        var fields = new List<string>();
        try
        {
            while (input.ReadTag() is var tag and not 0)
            {
                var value = WireFormat.GetTagWireType(tag) switch
                {
                    WireFormat.WireType.Varint => Number(input.ReadUInt64()),
                    WireFormat.WireType.LengthDelimited => Bytes(input.ReadBytes()),
                    _ => null,
                };
                if (value is null)
                {
                    return null;
                }

                fields.Add($"{WireFormat.GetTagFieldNumber(tag)}:{value}");
            }
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }

        return string.Join(' ', fields);
    }

    private static string Number(ulong number) =>
        number < SmallestId || (long)number < 0 && (long)number > -(long)SmallestId ? $"{(long)number}" : "<id>";

    private static string Bytes(ByteString bytes) =>
        Of(bytes.ToByteArray()) is { } message ? $"{{{message}}}" : $"\"{bytes.ToStringUtf8()}\"";
}
