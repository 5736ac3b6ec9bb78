using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.RegularExpressions;
using System.Text.Unicode;

namespace PaxosStore.Dashboard.Trees;

/// <summary>Converts a value to the texts that the dashboard shows.</summary>
internal static partial class ValueText
{
    public const int HexColumns = 16;

    private const int MaxJsonBytes = 256 << 10;

    // Each token becomes an element of the page, which the member keeps while the page is open.
    private const int MaxTokens = 4_000;

    private static readonly SearchValues<byte> ControlBytes = SearchValues.Create([
        .. Enumerable.Range(0, 32).Where(code => code is not ('\t' or '\n' or '\r')).Select(code => (byte)code),
        0x7F,
    ]);

    // Blazor shows the result as text, so it needs no escaping for HTML.
    private static readonly JsonWriterOptions Indented = new()
    {
        Indented = true,
        NewLine = "\n",
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    /// <summary>Returns whether a value is UTF-8 without control characters other than tabs and line ends.</summary>
    public static bool IsText(ReadOnlySpan<byte> value) => Utf8.IsValid(value) && !value.ContainsAny(ControlBytes);

    /// <summary>
    /// Returns a JSON object or array with indentation, or null for any other or a very large value. Indentation can
    /// multiply the size by the depth, so the text ends after the token that exceeds <paramref name="maxBytes"/>.
    /// </summary>
    public static string? IndentJson(ReadOnlyMemory<byte> value, int maxBytes)
    {
        if (value.Length > MaxJsonBytes || value.Span.TrimStart(" \t\r\n"u8) is not [(byte)'{' or (byte)'[', ..])
        {
            return null;
        }

        try
        {
            var output = new ArrayBufferWriter<byte>();
            using var writer = new Utf8JsonWriter(output, Indented);

            // The reader goes on to the end, which proves that the value is JSON.
            for (var reader = new Utf8JsonReader(value.Span); reader.Read(); )
            {
                if (writer.BytesCommitted + writer.BytesPending <= maxBytes)
                {
                    CopyToken(ref reader, writer);
                }
            }

            writer.Flush();
            return Encoding.UTF8.GetString(output.WrittenSpan);
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException or ArgumentException)
        {
            // The value only begins like JSON, or one of its strings is not valid Unicode.
            return null;
        }
    }

    /// <summary>
    /// Splits indented JSON, which may be cut off, into tokens for syntax colouring. The rest is plain.
    /// </summary>
    public static IEnumerable<(string Kind, string Text)> Tokenize(string json)
    {
        var token = JsonToken().Match(json);
        for (var count = 0; token.Success && count < MaxTokens; count++, token = token.NextMatch())
        {
            yield return (token.Groups.Values.Last(group => group.Success).Name, token.Value);
        }

        if (token.Success)
        {
            yield return ("plain", json[token.Index..]);
        }
    }

    /// <summary>Returns lines with an offset, 16 bytes in hex, and the same bytes in ASCII.</summary>
    public static string HexDump(ReadOnlySpan<byte> value, int offset = 0) =>
        string.Join(
            '\n',
            value
                .ToArray()
                .Chunk(HexColumns)
                .Select((row, i) => $"{offset + (i * HexColumns):x6}  {Hex(row), -47}  {Ascii(row)}")
        );

    /// <summary>Returns lines of 16 bytes in hex.</summary>
    public static string HexLines(ReadOnlySpan<byte> value) =>
        string.Create(Math.Max(0, (3 * value.Length) - 1), value, static (text, bytes) =>
        {
            for (var i = 0; i < bytes.Length; i++)
            {
                Convert.TryToHexStringLower(bytes.Slice(i, 1), text[(3 * i)..], out _);
                if (i > 0)
                {
                    text[(3 * i) - 1] = i % HexColumns == 0 ? '\n' : ' ';
                }
            }
        });

    private static void CopyToken(ref Utf8JsonReader reader, Utf8JsonWriter writer)
    {
        switch (reader.TokenType)
        {
            case JsonTokenType.StartObject:
                writer.WriteStartObject();
                break;
            case JsonTokenType.EndObject:
                writer.WriteEndObject();
                break;
            case JsonTokenType.StartArray:
                writer.WriteStartArray();
                break;
            case JsonTokenType.EndArray:
                writer.WriteEndArray();
                break;
            case JsonTokenType.PropertyName:
                writer.WritePropertyName(reader.GetString()!);
                break;
            default:
                JsonElement.ParseValue(ref reader).WriteTo(writer);
                break;
        }
    }

    private static string Hex(byte[] row) => BitConverter.ToString(row).Replace('-', ' ').ToLowerInvariant();

    private static string Ascii(byte[] row) => string.Concat(row.Select(b => b is >= 32 and < 127 ? (char)b : '.'));

    [GeneratedRegex(
        """(?<name>"(?>[^"\\]|\\.)*":)|(?<string>"(?>[^"\\]|\\.)*"?)|(?<literal>[\w.+-]+)|(?<plain>[^"\w.+-]+)"""
    )]
    private static partial Regex JsonToken();
}
