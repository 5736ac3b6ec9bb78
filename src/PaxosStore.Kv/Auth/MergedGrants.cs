using System.Collections.Immutable;

namespace PaxosStore.Kv.Auth;

/// <summary>
/// Caches the union of the roles of users who have so many that a check cannot ask each. It belongs to one set of
/// roles, has a fixed size, and changes no result. Thread-safe.
/// </summary>
internal sealed class MergedGrants
{
    /// <summary>The number of roles up to which a check asks each one.</summary>
    public const int MaxUnmergedRoles = 8;

    // An interval takes 16 bytes, so the cache holds about 4 MiB.
    private const int MaxIntervals = 1 << 18;
    private const int IntervalsPerEntry = 16;

    private Cache _cache = Cache.Empty;

    public Grants Get(AuthUser user, ImmutableSortedDictionary<string, AuthRole> roles)
    {
        var cache = Volatile.Read(ref _cache);
        if (cache.ByUser.TryGetValue(user, out var merged))
        {
            return merged;
        }

        merged = Grants.Of([.. user.Roles.Where(roles.ContainsKey).Select(role => roles[role].Grants)]);
        cache = cache.Intervals > MaxIntervals ? Cache.Empty : cache;

        // Count the user's list of roles too. After the user is changed or deleted, this cache entry still keeps the
        // old record in memory.
        var intervals = cache.Intervals + merged.Count + user.Roles.Length + IntervalsPerEntry;
        Volatile.Write(ref _cache, new Cache(cache.ByUser.Add(user, merged), intervals));
        return merged;
    }

    private sealed record Cache(ImmutableDictionary<AuthUser, Grants> ByUser, long Intervals)
    {
        public static Cache Empty { get; } =
            new(ImmutableDictionary.Create<AuthUser, Grants>(ReferenceEqualityComparer.Instance), 0);
    }
}
