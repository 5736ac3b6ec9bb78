using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul;

/// <summary>Parameters by which requests select nodes and services.</summary>
internal static class CatalogSelection
{
    /// <summary>The name at the end of the path.</summary>
    /// <exception cref="ConsulException">There is none.</exception>
    internal static string Named(this ConsulCall call, string otherwise) =>
        call.RestText is { Length: > 0 } name ? name : throw ConsulException.BadRequest(otherwise);

    /// <summary>Whether a node has all of <c>?node-meta=key:value</c>.</summary>
    internal static bool Selects(this ConsulCall call, CatalogNode node) =>
        call.All("node-meta")
            .All(pair =>
            {
                var colon = pair.IndexOf(':', StringComparison.Ordinal);
                var (key, value) = colon < 0 ? (pair, "") : (pair[..colon], pair[(colon + 1)..]);
                return node.Meta.TryGetValue(key, out var found) && found == value;
            });

    /// <summary>Whether a service has all of <c>?tag=</c>, without regard to case.</summary>
    internal static bool Selects(this ConsulCall call, CatalogService service) =>
        call.All("tag").All(tag => service.Tags.Contains(tag, StringComparer.OrdinalIgnoreCase));

    /// <summary>A truth value; null when the parameter is not there.</summary>
    /// <exception cref="ConsulException">It is none.</exception>
    internal static bool? Flag(this ConsulCall call, string name, string otherwise) =>
        call.First(name) switch
        {
            null => null,
            var text => GoText.Flag(text) ?? throw ConsulException.BadRequest(otherwise),
        };
}
