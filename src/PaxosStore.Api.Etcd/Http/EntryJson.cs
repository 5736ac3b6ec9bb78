using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Http;

/// <summary>
/// Writes keys and values as JSON. Bytes that are UTF-8 become a string in <c>key</c> or <c>value</c>. Other bytes
/// would be damaged that way, so they go into <c>keyBase64</c> or <c>valueBase64</c> instead.
/// </summary>
internal static class EntryJson
{
    // The writer reserves six times the size of a string that it must escape, so a long one is written in pieces.
    private const int PieceBytes = 6 << 10;

    // The default encoder would make all non-ASCII text unreadable. No reply is ever interpreted as HTML.
    private static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    internal static Utf8JsonWriter CreateWriter(IBufferWriter<byte> output) => new(output, Options);

    internal static void WriteKey(this Utf8JsonWriter json, KeyValue entry) =>
        WriteBytes(json, "key"u8, "keyBase64"u8, entry.Key.Span);

    internal static void WriteKeyAndValue(this Utf8JsonWriter json, KeyValue entry)
    {
        json.WriteKey(entry);
        WriteBytes(json, "value"u8, "valueBase64"u8, entry.Value.Span);
    }

    private static void WriteBytes(
        Utf8JsonWriter json,
        ReadOnlySpan<byte> textName,
        ReadOnlySpan<byte> base64Name,
        ReadOnlySpan<byte> bytes
    )
    {
        var isText = Utf8.IsValid(bytes);
        json.WritePropertyName(isText ? textName : base64Name);
        do
        {
            var piece = bytes[..Math.Min(bytes.Length, PieceBytes)];
            bytes = bytes[piece.Length..];
            if (isText)
            {
                json.WriteStringValueSegment(piece, isFinalSegment: bytes.IsEmpty);
            }
            else
            {
                json.WriteBase64StringSegment(piece, isFinalSegment: bytes.IsEmpty);
            }
        } while (!bytes.IsEmpty);
    }
}
