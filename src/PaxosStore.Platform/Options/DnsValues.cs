using System.Net;

namespace PaxosStore.Platform.Options;

/// <summary>Parses DNS names and servers. Each method returns null for an invalid value.</summary>
public static class DnsValues
{
    private const int DnsPort = 53;
    private const int MaxLabelLength = 63;

    // Leaves room for an IPv6 address and the datacenter in a DNS name.
    private const int MaxDomainLength = 128;

    internal static string? ParseLabel(string text) => IsLabel(text) ? text.ToLowerInvariant() : null;

    /// <summary>Returns a domain in lower case, without its outer dots.</summary>
    public static string? ParseDomain(string text)
    {
        var domain = text.Trim('.').ToLowerInvariant();
        return domain.Length <= MaxDomainLength && domain.Split('.').All(IsLabel) ? domain : null;
    }

    /// <summary>Checks a host name, and keeps its spelling.</summary>
    public static string? ParseHostName(string text) => ParseDomain(text) is null ? null : text;

    /// <summary>Parses IP addresses with optional ports, separated by commas.</summary>
    public static IPEndPoint[]? ParseServers(string text)
    {
        var servers = new List<IPEndPoint>();
        foreach (var part in OptionValue.Split(text))
        {
            var isIPv6 = part.AsSpan().Count(':') > 1;
            if (!IPEndPoint.TryParse(part, out var server) || (!isIPv6 && GoSyntax.ParseIP(part.Split(':')[0]) is null))
            {
                return null;
            }

            servers.Add(server.Port == 0 ? new IPEndPoint(server.Address, DnsPort) : server);
        }

        return [.. servers];
    }

    private static bool IsLabel(string text) =>
        text.Length is > 0 and <= MaxLabelLength && text.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_');
}
