using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;

namespace PaxosStore.Platform;

/// <summary>Makes a user's text safe for shells, terminals and logs.</summary>
public static partial class SafeText
{
    /// <summary>
    /// Quotes a word of a command that a message shows. A message escapes control characters, and a shell reads such
    /// escapes only in <c>$'...'</c>.
    /// </summary>
    public static string Quote(string word) =>
        word.EnumerateRunes().Any(IsControl)
            ? $"$'{Escape(Encoding.UTF8.GetBytes(word), kept: "", reserved: @"'\")}'"
            : QuoteVerbatim(word);

    /// <summary>Quotes a word that a POSIX shell gets directly, if it needs quotes.</summary>
    public static string QuoteVerbatim(string word) =>
        PlainWordRegex().IsMatch(word) ? word : $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'";

    /// <inheritdoc cref="Escape(ReadOnlySpan{byte}, bool)"/>
    public static string Escape(string text, bool keepLines = false) => Escape(Encoding.UTF8.GetBytes(text), keepLines);

    /// <summary>Writes invalid UTF-8 and every character that could control a terminal as <c>\xNN</c>.</summary>
    /// <param name="text">The text.</param>
    /// <param name="keepLines">Whether line feeds and tabs remain.</param>
    public static string Escape(ReadOnlySpan<byte> text, bool keepLines = false) =>
        Escape(text, kept: keepLines ? "\n\t" : "", reserved: "");

    /// <summary>Also escapes what would end a text in quotation marks, or look like an escape there.</summary>
    public static string EscapeQuoted(ReadOnlySpan<byte> text) => Escape(text, kept: "", reserved: "\"\\\n");

    private static string Escape(ReadOnlySpan<byte> text, string kept, string reserved)
    {
        var escaped = new StringBuilder(text.Length);
        while (!text.IsEmpty)
        {
            var isValid = Rune.DecodeFromUtf8(text, out var rune, out var length) == OperationStatus.Done;
            var isReserved = reserved.Contains((char)text[0], StringComparison.Ordinal);
            if (isValid && !isReserved && (!IsControl(rune) || kept.Contains((char)text[0], StringComparison.Ordinal)))
            {
                escaped.Append(rune.ToString());
            }
            else if (text[0] == '\n' && !isReserved)
            {
                escaped.Append(@"\n");
            }
            else
            {
                foreach (var unit in text[..length])
                {
                    escaped.Append(CultureInfo.InvariantCulture, $@"\x{unit:x2}");
                }
            }

            text = text[length..];
        }

        return escaped.ToString();
    }

    // The two ranges hold the separators and the characters that reverse the direction of text.
    private static bool IsControl(Rune rune) =>
        Rune.IsControl(rune) || rune.Value is (>= 0x2028 and <= 0x202e) or (>= 0x2066 and <= 0x2069);

    [GeneratedRegex(@"\A[\w@%+=:,./-]+\z")]
    private static partial Regex PlainWordRegex();
}
