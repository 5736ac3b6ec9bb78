using System.Text;
using DiffPlex.DiffBuilder;
using DiffPlex.DiffBuilder.Model;

namespace PaxosStore.Dashboard.Trees;

/// <summary>The lines that differ between two values, with some context.</summary>
/// <param name="Lines">The lines. A line of the type <see cref="ChangeType.Imaginary"/> marks omitted lines.</param>
/// <param name="IsPartial">Whether the values were too large to compare completely.</param>
internal sealed record ValueDiff(IReadOnlyList<DiffPiece> Lines, bool IsPartial)
{
    private const int ContextLines = 4;

    // The cost of a diff grows with the square of the lines.
    private const int MaxLines = 1000;
    private const int MaxLineLength = 400;

    public static ValueDiff Of(ReadOnlyMemory<byte> before, ReadOnlyMemory<byte> after)
    {
        var (oldLines, newLines) = ToLines(before, after);
        var common = oldLines.AsSpan().CommonPrefixLength(newLines);
        var skipped = Math.Max(0, common - ContextLines - 1);
        var lines = InlineDiffBuilder.Diff(Window(oldLines), Window(newLines), ignoreWhiteSpace: false).Lines;
        return new ValueDiff(Collapse(lines), Math.Max(oldLines.Length, newLines.Length) - skipped > MaxLines);

        string Window(string[] all) => string.Join('\n', all.Skip(skipped).Take(MaxLines));
    }

    private static (string[] Before, string[] After) ToLines(ReadOnlyMemory<byte> before, ReadOnlyMemory<byte> after)
    {
        if (!ValueText.IsText(before.Span) || !ValueText.IsText(after.Span))
        {
            var commonLines = before.Span.CommonPrefixLength(after.Span) / ValueText.HexColumns;
            var offset = Math.Max(0, commonLines - ContextLines - 1) * ValueText.HexColumns;
            return (HexLines(before.Span, offset), HexLines(after.Span, offset));
        }

        // Indentation would hide a change that only affects the layout.
        if (ValueText.IndentJson(before) is { } oldJson && ValueText.IndentJson(after) is { } json && oldJson != json)
        {
            return (Split(oldJson), Split(json));
        }

        return (Split(Encoding.UTF8.GetString(before.Span)), Split(Encoding.UTF8.GetString(after.Span)));
    }

    /// <summary>Formats one line more than is compared, which tells that the comparison is partial.</summary>
    private static string[] HexLines(ReadOnlySpan<byte> value, int offset)
    {
        var length = Math.Min(value.Length - offset, (MaxLines + 1) * ValueText.HexColumns);
        return Split(ValueText.HexDump(value.Slice(offset, length), offset));
    }

    private static string[] Split(string text) => [.. text.Replace('\r', '␍').Split('\n').SelectMany(Wrap)];

    private static IEnumerable<string> Wrap(string line) =>
        line.Length <= MaxLineLength
            ? [line]
            : line.EnumerateRunes().Chunk(MaxLineLength).Select(runes => string.Concat(runes));

    private static List<DiffPiece> Collapse(List<DiffPiece> lines)
    {
        var shown = new List<DiffPiece>();
        for (var i = 0; i < lines.Count; i++)
        {
            var near = lines[Math.Max(0, i - ContextLines)..Math.Min(lines.Count, i + ContextLines + 1)];
            if (near.Exists(line => line.Type != ChangeType.Unchanged))
            {
                shown.Add(lines[i]);
            }
            else if (shown is not [.., { Type: ChangeType.Imaginary }])
            {
                shown.Add(new DiffPiece("⋯", ChangeType.Imaginary));
            }
        }

        return shown;
    }
}
