using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;

namespace PaxosStore.Api.Consul.Json;

/// <summary>
/// Escapes what Go's <c>encoding/json</c> escapes, so that a script finds the same text in a reply as with Consul. The
/// runtime's strict encoder also escapes <c>+</c> and accents, and its relaxed one escapes emoji but not HTML.
/// </summary>
internal sealed class GoJsonEncoder : JavaScriptEncoder
{
    private const string Plain =
        " !#$%'()*+,-./0123456789:;=?@ABCDEFGHIJKLMNOPQRSTUVWXYZ[]^_`abcdefghijklmnopqrstuvwxyz{|}~";

    private static readonly SearchValues<char> PlainCharacters = SearchValues.Create(Plain);
    private static readonly SearchValues<byte> PlainBytes = SearchValues.Create(Encoding.ASCII.GetBytes(Plain));

    internal static GoJsonEncoder Instance { get; } = new();

    public override int MaxOutputCharactersPerInputCharacter => @"\u0000".Length;

    public override bool WillEncode(int unicodeScalar) =>
        unicodeScalar is < ' ' or '"' or '\\' or '<' or '>' or '&' or '\u2028' or '\u2029';

    // Both searches may stop too early: the base class then asks WillEncode for each character from there on.
    public override unsafe int FindFirstCharacterToEncode(char* text, int textLength) =>
        new ReadOnlySpan<char>(text, textLength).IndexOfAnyExcept(PlainCharacters);

    public override int FindFirstCharacterToEncodeUtf8(ReadOnlySpan<byte> utf8Text) =>
        utf8Text.IndexOfAnyExcept(PlainBytes);

    public override unsafe bool TryEncodeUnicodeScalar(
        int unicodeScalar,
        char* buffer,
        int bufferLength,
        out int numberOfCharactersWritten
    )
    {
        var output = new Span<char>(buffer, bufferLength);
        var letter = "\"\\\b\f\n\r\t".IndexOf((char)unicodeScalar, StringComparison.Ordinal);
        return letter >= 0
            ? output.TryWrite(CultureInfo.InvariantCulture, $@"\{"\"\\bfnrt"[letter]}", out numberOfCharactersWritten)
            : output.TryWrite(CultureInfo.InvariantCulture, $@"\u{unicodeScalar:x4}", out numberOfCharactersWritten);
    }
}
