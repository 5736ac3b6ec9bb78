using PaxosStore.Api.Consul.Calls;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary>The query parameters that select nodes and services.</summary>
internal static class CatalogParameters
{
    /// <summary>Whether the metadata has every pair of <c>?node-meta=key:value</c>.</summary>
    internal static bool MatchesNodeMeta(this ConsulCall call, IReadOnlyDictionary<string, string>? meta) =>
        call.Parameters("node-meta")
            .Select(pair => pair.Split(':', 2))
            .All(pair => meta?.GetValueOrDefault(pair[0]) == (pair.Length > 1 ? pair[1] : ""));

    /// <summary>Whether the tags include every <c>?tag=</c>, ignoring case.</summary>
    internal static bool MatchesTags(this ConsulCall call, IReadOnlyList<string>? tags) =>
        call.Parameters("tag").All(tag => tags?.Contains(tag, StringComparer.OrdinalIgnoreCase) == true);
}
