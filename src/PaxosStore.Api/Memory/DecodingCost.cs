using System.Buffers;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Common;

/// <summary>
/// Bounds the memory of a decoded request from its bytes. Two bytes can encode an empty object, so the number of fields
/// counts more than the size.
/// </summary>
internal static class DecodingCost
{
    public static long OfJson(in ReadOnlySequence<byte> json)
    {
        var fields = 0L;
        foreach (var segment in json)
        {
            fields += segment.Span.Count((byte)',') + segment.Span.Count((byte)'{') + segment.Span.Count((byte)'[');
        }

        return (MemoryFactors.PerJsonByte * json.Length) + (fields * MemoryFactors.FieldBytes);
    }

    /// <summary>Any byte with its two high bits set may begin a pointer to a whole name (RFC 1035, 4.1.4).</summary>
    public static long OfDns(ReadOnlySpan<byte> message)
    {
        var pointers = 0L;
        foreach (var next in message)
        {
            pointers += next >= 0xC0 ? 1 : 0;
        }

        return (MemoryFactors.PerDnsByte * message.Length) + (pointers * MemoryFactors.DnsNameBytes);
    }
}
