using System.Buffers;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api;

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
}
