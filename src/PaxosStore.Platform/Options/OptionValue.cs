using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;

namespace PaxosStore.Platform.Options;

/// <summary>Parses durations, sizes, URLs and lists as operators write them.</summary>
public static partial class OptionValue
{
    /// <summary>Stands for a value that an error does not show.</summary>
    internal const string Hidden = "the value, which may have a password,";

    private static readonly string[] GoUnits = ["ns", "us", "ms", "s", "m", "h"];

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

    /// <summary>Quotes an invalid address for an error, unless it may have the form user:password@host.</summary>
    public static string QuoteAddress(string text) => MayHavePassword(text) ? Hidden : $"'{text}'";

    internal static bool MayHavePassword(string text) => text.Contains('@', StringComparison.Ordinal);

    /// <summary>Splits a list at its commas.</summary>
    public static string[] Split(string text) =>
        text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    /// <summary>Parses a Boolean in the form of Go or HOCON. Null if it is invalid.</summary>
    public static bool? ParseSwitch(string text) =>
        text.ToLowerInvariant() switch
        {
            "on" or "yes" => true,
            "off" or "no" => false,
            _ => GoSyntax.ParseBool(text),
        };

    /// <summary>Parses a whole decimal number, which may have the form 80.0 or 8e3. Null if it is invalid.</summary>
    public static Int128? ParseDecimal(string text) =>
        decimal.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number)
        && decimal.IsInteger(number)
            ? (Int128)number
            : null;

    /// <summary>Parses a number of bytes, which may have a unit of HOCON. Null if it is invalid.</summary>
    public static Int128? ParseSize(string text)
    {
        if (SizePattern().Match(text) is not { Success: true, Groups: var parts })
        {
            return GoSyntax.ParseInteger(text);
        }

        var prefix = parts["decimal"].Value + parts["binary"].Value;
        var power =
            prefix.Length == 0 ? 0 : "kmgt".IndexOf(char.ToLowerInvariant(prefix[0]), StringComparison.Ordinal) + 1;
        var unit = (long)Math.Pow(parts["decimal"].Success ? 1000 : 1024, power);
        return (Int128)(decimal.Parse(parts["count"].ValueSpan, CultureInfo.InvariantCulture) * unit);
    }

    /// <summary>
    /// Parses a duration in the form of Go or HOCON. Null if it is invalid or negative. Every value except zero needs a
    /// unit, because 30 may mean seconds as well as milliseconds, and 20270102 may be a date.
    /// </summary>
    public static TimeSpan? ParseDuration(string text)
    {
        var inGoUnits = DurationPartPattern()
            .Replace(text, part =>
                part.Groups["day"].Success
                    ? FormattableString.Invariant(
                        $"{decimal.Parse(part.Groups["count"].ValueSpan, CultureInfo.InvariantCulture) * 24}h"
                    )
                    : part.Groups["count"].Value + GoUnits.First(unit => part.Groups[unit].Success)
            );
        return text is ['-', ..] ? null : GoSyntax.ParseDuration(inGoUnits);
    }

    /// <summary>Parses an IP address as Go does, and keeps the zone of an IPv6 address. Null if it is invalid.</summary>
    public static IPAddress? ParseAddress(string text) =>
        GoSyntax.ParseIP(text.Trim('[', ']').Split('%')[0]) is not null && IPAddress.TryParse(text, out var address)
            ? address
            : null;

    /// <summary>Parses <c>http://host:port</c> or <c>https://host:port</c>; null for anything else.</summary>
    public static Uri? ParseUrl(string text) => ParseTcpUrl(text) is { Port: > 0 } url ? url : null;

    /// <summary>Parses a URL as etcd does, which also allows port 0 and Unix sockets. Null if it is invalid.</summary>
    public static Uri? ParseEtcdUrl(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url)
        && IsUnix(url)
        && text.Contains("://", StringComparison.Ordinal)
            ? url
            : ParseTcpUrl(text);

    /// <summary>Returns whether the URL names a Unix socket.</summary>
    public static bool IsUnix(Uri url) => url.Scheme is "unix" or "unixs";

    /// <summary>Returns whether the URL names a TCP port other than 0.</summary>
    public static bool HasFixedPort(Uri url) => !IsUnix(url) && url.Port > 0;

    /// <summary>Returns whether a server can listen on the URL without looking up a name.</summary>
    public static bool HasAddress(Uri url) =>
        url.DnsSafeHost == "localhost" || IPAddress.TryParse(url.DnsSafeHost, out _);

    /// <summary>Returns whether the host is 0.0.0.0 or [::].</summary>
    public static bool IsWildcard(Uri url) =>
        IPAddress.TryParse(url.DnsSafeHost, out var address)
        && (address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any));

    /// <summary>Reads the file that an option names.</summary>
    /// <exception cref="MemberStartupException">The file can't be read.</exception>
    public static string ReadFile(string path, string source, int maxBytes = TextFile.MaxBytes)
    {
        try
        {
            return TextFile.Read(path, maxBytes);
        }
        catch (Exception e)
            when (e is IOException or UnauthorizedAccessException or ArgumentException or NotSupportedException)
        {
            throw new MemberStartupException($"{source}: can't read {path}: {e.Message}");
        }
    }

    /// <summary>Refuses a host such as 010.0.0.1, which <see cref="Uri"/> turns into 8.0.0.1.</summary>
    private static Uri? ParseTcpUrl(string text) =>
        UrlPattern().Match(text) is { Success: true } match
        && Uri.TryCreate(text, UriKind.Absolute, out var url)
        && (url.HostNameType != UriHostNameType.IPv4 || url.Host == match.Groups[1].Value)
            ? url
            : null;

    [GeneratedRegex(
        """
            (?<![0-9.])(?<count>[0-9]{1,19}(\.[0-9]{1,19})?)\s*
            ( (?<ns>ns|nano(second)?s?) | (?<us>us|micro(second)?s?) | (?<ms>ms|milli(second)?s?) | (?<s>s|seconds?)
            | (?<m>m|min(utes?)?) | (?<h>h|hours?) | (?<day>d|days?) ) (?![a-z])
            """,
        RegexOptions.ExplicitCapture | RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex DurationPartPattern();

    [GeneratedRegex(
        """
            ^(?<count>[0-9]{1,15}(\.[0-9]{1,9})?)\s*
            ( [bB] | bytes? | (?<decimal>[kKMGT]B | (kilo|mega|giga|tera)bytes?)
            | (?<binary>[kmgt] | [KMGT](iB?)? | (kibi|mebi|gibi|tebi)bytes?) )\z
            """,
        RegexOptions.ExplicitCapture | RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex SizePattern();

    // The port is mandatory, because HTTP's default, 80, is hardly ever meant. A host has the limit of a DNS name,
    // because each promise carries the URLs of all members.
    [GeneratedRegex(@"^https?://([^/\s@:?#\[\]]{1,254}|\[[0-9a-fA-F:.]{2,45}\]):\d{1,5}$", RegexOptions.IgnoreCase)]
    private static partial Regex UrlPattern();
}
