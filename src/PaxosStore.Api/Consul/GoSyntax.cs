using System.Net;

namespace PaxosStore.Api.Consul;

/// <summary>Parses values the way Go's standard library does.</summary>
internal static class GoSyntax
{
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
}
