using System.Text;
using System.Text.RegularExpressions;

namespace PaxosStore.Api.Consul;

/// <summary>
/// Rewrites the parts of Go's syntax that .NET reads otherwise. In Go, classes cover ASCII only, and <c>$</c> does not
/// match before a final line break. Selectors grant access, so a pattern must not match more than in Consul.
/// </summary>
internal static partial class GoPatternSyntax
{
    /// <exception cref="ArgumentException">The pattern has a class that can't be rewritten.</exception>
    internal static string ToDotNet(string pattern)
    {
        var isMultiline = MultilineFlagRegex().IsMatch(pattern);
        return TokenRegex()
            .Replace(pattern, token => token.Value switch
                {
                    "$" => isMultiline ? "$" : @"\z",
                    "(?P<" => "(?<",
                    ['\\', 'Q', ..] => Regex.Escape(token.Groups["text"].Value),
                    ['\\', var letter] when FindPerlClass(letter) is { } ranges => $"[{ranges}]",
                    ['[', ..] => RewriteSet(token),
                    var other => other,
                });
    }

    private static string RewriteSet(Match set)
    {
        var result = new StringBuilder(set.Groups["open"].Value);
        foreach (var item in set.Groups["item"].Captures.Select(capture => capture.Value))
        {
            result.Append(
                item switch
                {
                    ['[', ':', .. var name, ':', ']'] => GetPosixClass(name),
                    ['\\', var letter] => FindPerlClass(letter) ?? item,

                    // Inside a character class, "[" is a literal in Go, but can begin a class subtraction in .NET.
                    "[" => @"\[",
                    _ => item,
                }
            );
        }

        return result.Append(']').ToString();
    }

    private static string? FindPerlClass(char letter) =>
        letter switch
        {
            'd' => "0-9",
            'D' => @"\x00-/:-\uFFFF",
            'w' => "0-9A-Z_a-z",
            'W' => @"\x00-/:-@\[-^`{-\uFFFF",
            's' => @"\t\n\f\r ",
            'S' => @"\x00-\x08\v\x0E-\x1F!-\uFFFF",
            _ => null,
        };

    private static string GetPosixClass(string name) =>
        name switch
        {
            "alnum" => "0-9A-Za-z",
            "alpha" => "A-Za-z",
            "ascii" => @"\x00-\x7F",
            "blank" => @"\t ",
            "cntrl" => @"\x00-\x1F\x7F",
            "digit" => "0-9",
            "graph" => "!-~",
            "lower" => "a-z",
            "print" => " -~",
            "punct" => @"!-/:-@\[-`{-~",
            "space" => @"\t-\r ",
            "upper" => "A-Z",
            "word" => "0-9A-Z_a-z",
            "xdigit" => "0-9A-Fa-f",
            _ => throw new ArgumentException($"the class [:{name}:] is not supported; write its characters"),
        };

    [GeneratedRegex(@"\(\?[isU]*m[isU]*[-:)]")]
    private static partial Regex MultilineFlagRegex();

    [GeneratedRegex(
        @"\\Q(?<text>.*?)(?:\\E|\z)|\\.|(?<open>\[\^?\]?)(?>(?<item>\[:\^?[a-z]+:\]|\\.|[^\]\\]))*\]|\$|\(\?P<",
        RegexOptions.Singleline
    )]
    private static partial Regex TokenRegex();
}
