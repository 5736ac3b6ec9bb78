namespace PaxosStore.Api.Consul;

/// <summary>Rules for names in the catalog, which are case-insensitive.</summary>
internal static class ConsulNames
{
    // Limit the length, because every check stores a copy of its node and service names.
    private const int MaxLength = 1024;

    internal static bool AreEqual(string name, string other) =>
        string.Equals(name, other, StringComparison.OrdinalIgnoreCase);

    /// <summary>Whether the name has only ASCII letters, digits, hyphens and underscores.</summary>
    internal static bool IsIdentifier(string name) => name.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_');

    internal static string CheckLength(string name, int limit = MaxLength) =>
        name.Length <= limit
            ? name
            : throw ConsulException.BadRequest($"Name or ID is too long (limit: {limit} characters)");

    /// <summary>Applies a default. Consul does not distinguish an empty string from a missing one.</summary>
    internal static string IfEmpty(this string? text, string fallback) => string.IsNullOrEmpty(text) ? fallback : text;

    /// <summary>Sorts items in the order in which the catalog stores names.</summary>
    internal static IOrderedEnumerable<T> OrderByName<T>(this IEnumerable<T> items, Func<T, string> name) =>
        items.OrderBy(item => name(item).ToLowerInvariant(), StringComparer.Ordinal);
}
