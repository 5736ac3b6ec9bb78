using System.Globalization;
using System.Security.Cryptography;

namespace PaxosStore.Api.Consul.Model;

/// <summary>Converts between the store's numeric IDs and Consul's UUIDs.</summary>
internal static class ConsulIds
{
    internal const int UuidLength = 36;
    private const long ForeignSession = -1;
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

    /// <summary>Returns the lease of a session to look up, or 0 if this store did not issue the ID.</summary>
    internal static long ParseSession(string id) =>
        id.Length == UuidLength
            ? ParseLease(id)
            : throw ConsulException.ServerError("failed session lookup: index error: UUID must be 36 characters");

    /// <summary>
    /// Returns the lease to compare with the holder of a lock. Consul only compares texts there, so any ID is valid. A
    /// foreign ID must not become 0, which is the holder of every free key: a check of the session would pass.
    /// </summary>
    internal static long ParseHolder(string id) =>
        id.Length == 0 ? 0
        : id.Length == UuidLength && ParseLease(id) is not 0 and var lease ? lease
        : ForeignSession;

    private static long ParseLease(string id)
    {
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
