using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;

namespace PaxosStore.Node.Options;

/// <summary>Parses durations, switches, URLs and lists as operators write them.</summary>
public static partial class OptionValue
{
    private const double MaxMilliseconds = 1e14;

    /// <summary>
    /// Removes surrounding blanks and quotation marks, which compose files and environment files leave around a value.
    /// </summary>
    public static string Unquote(string text)
    {
        var trimmed = text.Trim();
        return trimmed.Length > 1 && trimmed[0] is '"' or '\'' && trimmed[^1] == trimmed[0]
            ? trimmed[1..^1].Trim()
            : trimmed;
    }

    /// <summary>Splits a list at its commas.</summary>
    public static string[] Split(string text) =>
        text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Parses a Boolean like Go's <c>strconv.ParseBool</c>. Returns null if it is invalid.</summary>
    public static bool? ParseSwitch(string text) =>
        text switch
        {
            "1" or "t" or "T" or "true" or "TRUE" or "True" => true,
            "0" or "f" or "F" or "false" or "FALSE" or "False" => false,
            _ => null,
        };

    /// <summary>
    /// Parses a duration in the form of Go or HOCON; a bare number means milliseconds. Null if it is invalid.
    /// </summary>
    public static TimeSpan? ParseDuration(string text)
    {
        var match = DurationPattern().Match(text);
        if (!match.Success)
        {
            return null;
        }

        var numbers = match
            .Groups["number"]
            .Captures.Select(number => double.Parse(number.Value, CultureInfo.InvariantCulture));
        var units = match.Groups["unit"].Captures.Select(unit => Milliseconds(unit.Value)).DefaultIfEmpty(1);
        return TimeSpan.FromMilliseconds(
            Math.Min(numbers.Zip(units, (number, unit) => number * unit).Sum(), MaxMilliseconds)
        );
    }

    /// <summary>Parses <c>http://host:port</c> or <c>https://host:port</c>; null for anything else.</summary>
    public static Uri? ParseUrl(string text) =>
        UrlPattern().IsMatch(text) && Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Port > 0 ? url : null;

    /// <summary>Parses a URL as etcd does, which also allows port 0 and Unix sockets. Null if it is invalid.</summary>
    public static Uri? ParseEtcdUrl(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url)
        && (UrlPattern().IsMatch(text) || (IsUnix(url) && text.Contains("://", StringComparison.Ordinal)))
            ? url
            : null;

    /// <summary>Returns whether the URL names a Unix socket.</summary>
    public static bool IsUnix(Uri url) => url.Scheme is "unix" or "unixs";

    /// <summary>Returns whether the URL names a TCP port other than 0.</summary>
    public static bool HasFixedPort(Uri url) => !IsUnix(url) && url.Port > 0;

    /// <summary>Returns whether the host is 0.0.0.0 or [::].</summary>
    public static bool IsWildcard(Uri url) =>
        IPAddress.TryParse(url.DnsSafeHost, out var address)
        && (address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any));

    private static double Milliseconds(string unit) =>
        unit switch
        {
            "ns" => 1e-6,
            "us" or "µs" => 1e-3,
            "ms" or ['m', 'i', 'l', ..] => 1,
            ['s', ..] => 1_000,
            ['m', ..] => 60_000,
            _ => 3_600_000,
        };

    [GeneratedRegex(
        @"^(?:(?<number>\d{1,12}(?:\.\d{1,9})?)\s*"
            + @"(?<unit>ns|us|µs|ms|milli(?:s|seconds?)?|s|seconds?|m|min|minutes?|h|hours?))+$"
            + @"|^(?<number>\d{1,12}(?:\.\d{1,6})?)$"
    )]
    private static partial Regex DurationPattern();

    // The port is mandatory, because HTTP's default, 80, is hardly ever meant.
    [GeneratedRegex(@"^https?://([^/\s@:?#\[\]]+|\[[0-9a-fA-F:.]+\]):\d{1,5}$", RegexOptions.IgnoreCase)]
    private static partial Regex UrlPattern();
}
