using System.Net;

namespace PaxosStore.Server.Options;

/// <summary>Parses the values of the Consul options. Each method returns null for an invalid value.</summary>
internal static class ConsulValues
{
    private const int DnsPort = 53;
    private const int MaxLabelLength = 63;

    // Leaves room for an IPv6 address and the datacenter in a DNS name.
    private const int MaxDomainLength = 128;

    internal static string? ParseLabel(string text) => IsLabel(text) ? text.ToLowerInvariant() : null;

    internal static string? ParseDomain(string text)
    {
        var domain = text.Trim('.').ToLowerInvariant();
        return domain.Length <= MaxDomainLength && domain.Split('.').All(IsLabel) ? domain : null;
    }

    internal static IPEndPoint[]? ParseRecursors(string text)
    {
        var servers = new List<IPEndPoint>();
        foreach (var part in text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            if (!IPEndPoint.TryParse(part, out var server))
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
