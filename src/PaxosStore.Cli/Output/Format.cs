using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;

namespace PaxosStore.Cli.Output;

/// <summary>Makes text safe for shells and terminals.</summary>
internal static partial class Format
{
    /// <summary>Quotes a word for a POSIX shell, if it needs quotes.</summary>
    internal static string Quote(string word) =>
        PlainWordRegex().IsMatch(word) ? word : $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'";

    /// <inheritdoc cref="Escape(ReadOnlySpan{byte}, bool)"/>
    internal static string Escape(string text, bool keepLines = false) =>
        Escape(Encoding.UTF8.GetBytes(text), keepLines);

    /// <summary>Writes invalid UTF-8 and every character that could control a terminal as <c>\xNN</c>.</summary>
    /// <param name="text">The text.</param>
    /// <param name="keepLines">Whether line feeds and tabs remain.</param>
    internal static string Escape(ReadOnlySpan<byte> text, bool keepLines = false)
    {
        var escaped = new StringBuilder(text.Length);
        while (!text.IsEmpty)
        {
            var isValid = Rune.DecodeFromUtf8(text, out var rune, out var length) == OperationStatus.Done;
            if (isValid && (!IsControl(rune) || (keepLines && rune.Value is '\n' or '\t')))
            {
                escaped.Append(rune.ToString());
            }
            else if (text[0] == '\n')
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
