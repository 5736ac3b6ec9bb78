using System.Text.RegularExpressions;

namespace PaxosStore.Api.Consul.Model;

/// <summary>Reads the URL of an HTTP check, or of a redirect, with the forms that Go takes and .NET refuses.</summary>
internal static partial class ProbeUrl
{
    /// <summary>Returns a URL that keeps the dot segments and escapes that <see cref="Uri"/> would rewrite.</summary>
    /// <exception cref="FormatException">The text is no URL of HTTP.</exception>
    internal static Uri Parse(string text)
    {
        var parts = Parts().Match(text.Trim());
        if (!parts.Success)
        {
            throw new FormatException($"\"{text}\" is no URL that starts with http:// or https://");
        }

        var target = UnsafeCharacters().Replace(parts.Groups["target"].Value, Escape);
        return new Uri(
            FormatOrigin(parts) + (target.StartsWith('/') ? target : "/" + target),
            new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true }
        );
    }

    /// <summary>Returns where a redirect leads.</summary>
    /// <exception cref="FormatException">The location is invalid.</exception>
    internal static Uri Follow(Uri from, string location)
    {
        var absolute = location.StartsWith("//", StringComparison.Ordinal) ? $"{from.Scheme}:{location}" : location;
        var next = Parts().IsMatch(absolute)
            ? new Uri(Parse(absolute).OriginalString)
            : new Uri(new Uri(from.OriginalString), location);
        return Parse(next.AbsoluteUri);
    }

    /// <summary>Go takes any host in brackets, as Fabio writes its own, and ends a password at the last @.</summary>
    private static string FormatOrigin(Match parts)
    {
        var login = parts.Groups["login"] is { Success: true } given
            ? UnsafeInLogin().Replace(given.Value, Escape) + "@"
            : "";
        var host = parts.Groups["host"].Value.Trim('[', ']').IfEmpty("localhost");
        var bracketed = host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host;
        return $"{parts.Groups["scheme"]}://{login}{bracketed}{parts.Groups["port"].Value.TrimEnd(':')}";
    }

    private static string Escape(Match match) => Uri.EscapeDataString(match.Value);

    [GeneratedRegex(
        @"^(?<scheme>https?)://(?>((?<login>[^/?#]*)@)?)(?<host>\[[^/?#\]]+\]|[^/?#:\\]+|(?=:))(?<port>:[0-9]*)?"
            + @"(?<target>[/?][^#]*)?(#|\z)",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.ExplicitCapture
    )]
    private static partial Regex Parts();

    // None of these may reach the request line: a space or a line break would end it.
    [GeneratedRegex("[^!-~]+")]
    private static partial Regex UnsafeCharacters();

    [GeneratedRegex("[^A-Za-z0-9:%]+")]
    private static partial Regex UnsafeInLogin();
}
