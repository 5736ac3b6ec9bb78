using Google.Protobuf;

namespace PaxosStore.Testing.Processes;

/// <summary>Shows encoded messages as text without their schema: field numbers and values.</summary>
internal static class WireText
{
    /// <summary>Numbers from here on are ids; the tests use only smaller ones.</summary>
    private const ulong SmallestId = 1UL << 40;

    /// <summary>
    /// The text, or null if the bytes are no message. Nested messages appear as text too, and ids as <c>&lt;id&gt;</c>.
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
