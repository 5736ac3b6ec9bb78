using System.Text;

namespace PaxosStore.Api.Consul.Calls;

/// <summary>
/// Decodes paths and queries the way Go's web server does. ASP.NET Core keeps <c>%2F</c> encoded and loses bytes that
/// are not UTF-8, but keys may contain both.
/// </summary>
internal static class RequestTarget
{
    /// <summary>Decodes percent escapes. Each character of the result stands for one byte.</summary>
    internal static string Unescape(string text)
    {
        if (!text.Contains('%', StringComparison.Ordinal))
        {
            return text;
        }

        var bytes = new StringBuilder(text.Length);
        var position = 0;
        while (position < text.Length)
        {
            if (text[position] == '%' && !Uri.IsHexEncoding(text, position))
            {
                throw ConsulException.ServerError("");
            }

            bytes.Append(Uri.HexUnescape(text, ref position));
        }

        return bytes.ToString();
    }

    internal static ILookup<string, string> ParseQuery(string query) =>
        query
            .Split('&', StringSplitOptions.RemoveEmptyEntries)
            .Select(parameter => parameter.Split('=', 2))
            .ToLookup(parts => Decode(parts[0]), parts => parts.Length > 1 ? Decode(parts[1]) : "");

    internal static bool IsPrintable(string path) => !path.Any(c => char.IsAscii(c) && char.IsControl(c));

    /// <summary>Removes empty and dot segments.</summary>
    internal static string CleanPath(string path)
    {
        if (!path.Contains("//", StringComparison.Ordinal) && !path.Contains("/.", StringComparison.Ordinal))
        {
            return path;
        }

        var segments = new Stack<string>();
        foreach (var segment in path.Split('/', StringSplitOptions.RemoveEmptyEntries))
        {
            if (segment == "..")
            {
                segments.TryPop(out _);
            }
            else if (segment != ".")
            {
                segments.Push(segment);
            }
        }

        var clean = "/" + string.Join('/', segments.Reverse());
        return path.EndsWith('/') && clean.Length > 1 ? clean + "/" : clean;
    }

    private static string Decode(string text) =>
        Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(Unescape(text.Replace('+', ' '))));
}
