using System.Net;
using System.Text.RegularExpressions;

namespace PaxosStore.Platform.Options;

/// <summary>Parses durations, URLs and lists as operators write them.</summary>
public static partial class OptionValue
{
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

    /// <summary>
    /// Parses a duration in the form of Go or HOCON; a bare number means milliseconds. Null if it is invalid.
    /// </summary>
    public static TimeSpan? ParseDuration(string text)
    {
        var inGoUnits = HoconUnitPattern()
            .Replace(text, unit => unit.Groups["milli"].Success ? "ms" : unit.Groups["unit"].Value[..1]);
        var withUnit = text.Any(char.IsLetter) ? inGoUnits : text + "ms";
        return text is [>= '0' and <= '9', ..]
            ? GoSyntax.ParseDuration(BlankBeforeUnitPattern().Replace(withUnit, ""))
            : null;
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

    /// <summary>Returns whether a server can listen on the URL without looking up a name.</summary>
    public static bool HasAddress(Uri url) =>
        url.DnsSafeHost == "localhost" || IPAddress.TryParse(url.DnsSafeHost, out _);

    /// <summary>Returns whether the host is 0.0.0.0 or [::].</summary>
    public static bool IsWildcard(Uri url) =>
        IPAddress.TryParse(url.DnsSafeHost, out var address)
        && (address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any));

    /// <summary>Reads the file that an option names.</summary>
    /// <exception cref="MemberStartupException">The file can't be read.</exception>
    public static string ReadFile(string path, string source)
    {
        try
        {
            return File.ReadAllText(path);
        }
        catch (Exception e)
            when (e is IOException or UnauthorizedAccessException or ArgumentException or NotSupportedException)
        {
            throw new MemberStartupException($"{source}: can't read {path}: {e.Message}");
        }
    }

    [GeneratedRegex("(?<milli>milli(seconds?|s)?)|(?<unit>seconds?|min(utes?)?|hours?)")]
    private static partial Regex HoconUnitPattern();

    [GeneratedRegex(@"\s+(?=\p{L})")]
    private static partial Regex BlankBeforeUnitPattern();

    // The port is mandatory, because HTTP's default, 80, is hardly ever meant. A host has the limit of a DNS name,
    // because each promise carries the URLs of all members.
    [GeneratedRegex(@"^https?://([^/\s@:?#\[\]]{1,254}|\[[0-9a-fA-F:.]{2,45}\]):\d{1,5}$", RegexOptions.IgnoreCase)]
    private static partial Regex UrlPattern();
}
