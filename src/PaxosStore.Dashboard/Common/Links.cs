using System.Security.Cryptography;

namespace PaxosStore.Dashboard.Common;

/// <summary>Creates the addresses of pages, relative to the dashboard.</summary>
internal static class Links
{
    public const string Keys = "keys";
    public const string Znodes = "znodes";

    /// <summary>Links to a key or znode. A long name is replaced by its beginning and its hash.</summary>
    public static string ToEntry(string page, ReadOnlyMemory<byte> name, string? prefix = null) =>
        To(
            page,
            ("prefix", prefix),
            ("name", Names.Escape(name.Span[..Math.Min(name.Length, Names.MaxBytes)])),
            ("hash", HashOf(name))
        );

    /// <summary>Links to a lease or a session, by its ID in the format of its API.</summary>
    public static string ToSession(string id) => To("locks", ("search", id));

    /// <summary>Returns the hash that identifies a long name in a link, or null for a short name.</summary>
    public static string? HashOf(ReadOnlyMemory<byte> name) =>
        name.Length > Names.MaxBytes ? Convert.ToHexStringLower(SHA256.HashData(name.Span)) : null;

    /// <summary>Links to a page, and omits empty parameters. Slashes stay readable.</summary>
    public static string To(string page, params (string Name, string? Value)[] parameters)
    {
        var query = parameters
            .Where(parameter => !string.IsNullOrEmpty(parameter.Value))
            .Select(parameter => $"{parameter.Name}={Uri.EscapeDataString(parameter.Value!)}");
        return $"{page}?{string.Join('&', query)}".TrimEnd('?').Replace("%2F", "/", StringComparison.Ordinal);
    }
}
