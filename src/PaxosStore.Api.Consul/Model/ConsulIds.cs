using System.Globalization;
using System.Security.Cryptography;

namespace PaxosStore.Api.Consul.Model;

/// <summary>Converts between the store's numeric IDs and Consul's UUIDs.</summary>
internal static class ConsulIds
{
    internal const int UuidLength = 36;
    private const string SessionPrefix = "70617878-6f73-4000-";

    internal static string NewUuid() => new Guid(RandomNumberGenerator.GetBytes(16)).ToString();

    internal static bool IsUuid(string text) => text.Length == UuidLength && Guid.TryParseExact(text, "D", out _);

    internal static string FormatServer(ulong member) =>
        $"{(uint)member:x8}-{(ushort)(member >> 32):x4}-4000-8000-{member >> 48:x4}70617878";

    /// <summary>
    /// Formats an event ID whose two halves XOR to the revision, because clients compute the event's index that way.
    /// </summary>
    internal static string FormatEvent(ulong incarnation, long revision) =>
        $"{incarnation >> 32:x8}-{(ushort)(incarnation >> 16):x4}-{(ushort)incarnation:x4}-"
        + FormatHalf((long)incarnation ^ revision);

    /// <summary>Returns an empty string for 0, which means no session.</summary>
    internal static string FormatSession(long lease) => lease == 0 ? "" : SessionPrefix + FormatHalf(lease);

    /// <summary>Returns the lease of a session, or 0 for an ID that this store did not issue.</summary>
    internal static long ParseSession(string id)
    {
        if (id.Length != UuidLength)
        {
            throw ConsulException.ServerError("failed session lookup: index error: UUID must be 36 characters");
        }

        if (!id.StartsWith(SessionPrefix, StringComparison.OrdinalIgnoreCase))
        {
            return 0;
        }

        var digits = id[SessionPrefix.Length..].Replace("-", "", StringComparison.Ordinal);
        return long.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var lease)
            ? lease
            : 0;
    }

    private static string FormatHalf(long bits) => $"{(ulong)bits >> 48:x4}-{bits & 0xFFFF_FFFF_FFFF:x12}";
}

/// <summary>The reply to a request that creates an object.</summary>
internal sealed record CreatedId(string ID);
