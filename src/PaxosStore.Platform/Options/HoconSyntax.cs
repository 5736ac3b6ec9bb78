using System.Text.RegularExpressions;

namespace PaxosStore.Platform.Options;

/// <summary>Checks a configuration file before the HOCON parser reads it.</summary>
public static partial class HoconSyntax
{
    /// <summary>Finds mistakes that the HOCON parser ignores or reports without a line.</summary>
    /// <returns>The text that follows the file's name in an error, or null.</returns>
    public static string? FindError(string text)
    {
        var braces = 0;
        var brackets = 0;
        var number = 0;
        foreach (var raw in text.ReplaceLineEndings("\n").Split('\n'))
        {
            number++;
            if (raw.Contains("\"\"\"", StringComparison.Ordinal))
            {
                return null;
            }

            var line = QuotedPattern().Replace(raw, "\"\"");
            line = CommentPattern().Replace(line, "");
            if (line.Count(c => c == '"') % 2 != 0)
            {
                return $", line {number}: a quotation mark is not closed";
            }

            if (HasUrlWithoutQuotes(line))
            {
                return $", line {number}: put the address in quotation marks";
            }

            if (line.Contains("${", StringComparison.Ordinal) && EnvironmentPattern().IsMatch(line))
            {
                return $", line {number}: environment variables are not substituted in the file; set "
                    + "PAXOSSTORE_<OPTION> instead";
            }

            if (IncludePattern().IsMatch(line))
            {
                return $", line {number}: 'include' is not supported";
            }

            braces += Balance(line, '{', '}');
            brackets += Balance(line, '[', ']');
            if (braces < 0 || brackets < 0)
            {
                return $", line {number}: this closing {(braces < 0 ? "brace" : "bracket")} is unmatched";
            }
        }

        if (braces > 0)
        {
            return $": {braces} closing brace(s) missing";
        }

        return brackets > 0 ? $": {brackets} closing bracket(s) missing" : null;
    }

    private static int Balance(string line, char opening, char closing) =>
        line.Count(c => c == opening) - line.Count(c => c == closing);

    // HOCON treats the "//" of an unquoted URL as a comment, so only the scheme remains.
    private static bool HasUrlWithoutQuotes(string line) => SchemePattern().IsMatch(line);

    [GeneratedRegex("\"(\\\\.|[^\"\\\\])*\"")]
    private static partial Regex QuotedPattern();

    [GeneratedRegex("(#|//).*$")]
    private static partial Regex CommentPattern();

    [GeneratedRegex(@"(https?|s3):\s*$")]
    private static partial Regex SchemePattern();

    [GeneratedRegex(@"\$\{\??[A-Z_]{2,}[A-Z0-9_]*\}")]
    private static partial Regex EnvironmentPattern();

    [GeneratedRegex(@"^\s*include\s")]
    private static partial Regex IncludePattern();
}
