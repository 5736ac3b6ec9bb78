using System.Net;
using System.Text.RegularExpressions;

namespace PaxosStore.Api.Consul;

/// <summary>Parses values the way Go's standard library does.</summary>
internal static class GoSyntax
{
    private const int MaxPatternLength = 1_024;
    private const int MaxPatternSets = 80;
    private const long MinRegexBytes = 128 << 10;
    private const long RegexBytesPerSetPair = 3 << 10;

    /// <summary>Returns null if the text is not a Boolean.</summary>
    internal static bool? ParseBool(string text) =>
        text switch
        {
            "1" or "t" or "T" or "true" or "TRUE" or "True" => true,
            "0" or "f" or "F" or "false" or "FALSE" or "False" => false,
            _ => null,
        };

    /// <summary>
    /// Returns null if the text is not an IP address. Unlike .NET, Go rejects short forms such as "1".
    /// </summary>
    internal static IPAddress? ParseIP(string text)
    {
        var isComplete = text.Contains(':', StringComparison.Ordinal) || text.AsSpan().Count('.') == 3;
        return isComplete && IPAddress.TryParse(text, out var address) ? address : null;
    }

    /// <summary>Compiles a pattern without backtracking, so that matching takes linear time.</summary>
    /// <exception cref="ConsulException">The pattern is invalid or too complex.</exception>
    internal static Regex ParseRegex(string pattern, string errorPrefix)
    {
        // Compiling recurses into nested sets, and its cost grows steeply with the number of different sets.
        var sets = pattern.Distinct().Count() + pattern.Count(character => character is '[' or '\\');
        if (pattern.Length > MaxPatternLength || sets > MaxPatternSets)
        {
            throw ConsulException.ServerError(
                $"{errorPrefix}: the pattern is too complex; use at most {MaxPatternLength} characters, "
                    + $"and at most {MaxPatternSets} different characters, classes and escapes"
            );
        }

        RequestAccount.Current?.ChargeCompilation(MinRegexBytes + (RegexBytesPerSetPair * sets * sets));
        try
        {
            return new Regex(pattern, RegexOptions.NonBacktracking | RegexOptions.CultureInvariant);
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            throw ConsulException.ServerError($"{errorPrefix}: {e.Message}");
        }
    }
}
