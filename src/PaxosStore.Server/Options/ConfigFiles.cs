using System.Text.RegularExpressions;
using Akka.Configuration;
using PaxosStore.Node;

namespace PaxosStore.Server.Options;

/// <summary>Reads a HOCON file. Error messages name the file and, if possible, the line.</summary>
internal static partial class ConfigFiles
{
    private const string Root = OptionFile.Root;

    /// <exception cref="MemberStartupException">The text is not HOCON.</exception>
    internal static Config Parse(string text, string path)
    {
        // The parser silently misreads some of these mistakes.
        if (FindSyntaxError(text) is { } error)
        {
            throw new MemberStartupException($"{path}{error}");
        }

        try
        {
            return ConfigurationFactory.ParseString(text);
        }
#pragma warning disable CA1031 // The parser throws exceptions of many types; each means that the text is not HOCON.
        catch (Exception e)
#pragma warning restore CA1031
        {
            throw new MemberStartupException($"{path}: not valid HOCON: {e.Message.ReplaceLineEndings(" ")}");
        }
    }

    /// <summary>Returns the validated options in the file.</summary>
    /// <exception cref="MemberStartupException">A key is unknown or a value is invalid.</exception>
    internal static OptionValues ReadValues(Config config, string path)
    {
        var values = new OptionValues();
        CheckTopLevel(config, path);
        if (!config.HasPath(Root))
        {
            return values;
        }

        var section = config.GetValue(Root);
        if (!section.IsObject())
        {
            throw new MemberStartupException($"{path}: '{Root}' must be a section: {Root} {{ ... }}");
        }

        foreach (var name in section.GetObject().Items.Keys)
        {
            var key = $"{Root}.{name}";
            var option = OptionTable.GetByFileKey(name, path, key);
            if (config.HasPath(key))
            {
                values.Read(option, config.GetValue(key), $"{path}: {key}");
            }
        }

        return values;
    }

    private static void CheckTopLevel(Config config, string path)
    {
        if (config.Root?.IsObject() != true)
        {
            return;
        }

        foreach (var key in config.Root.GetObject().Items.Keys)
        {
            if (key is Root or "akka")
            {
                continue;
            }

            throw new MemberStartupException(
                OptionTable.Find(key) is null
                    ? $"{path}: unknown section '{key}'; options belong in {Root} {{ ... }}"
                    : $"{path}: '{key}' must be inside {Root} {{ ... }}"
            );
        }
    }

    /// <summary>Finds mistakes that the HOCON parser ignores or reports without a line.</summary>
    private static string? FindSyntaxError(string text)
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

    [GeneratedRegex(@"https?:\s*$")]
    private static partial Regex SchemePattern();

    [GeneratedRegex(@"\$\{\??[A-Z_]{2,}[A-Z0-9_]*\}")]
    private static partial Regex EnvironmentPattern();

    [GeneratedRegex(@"^\s*include\s")]
    private static partial Regex IncludePattern();
}
