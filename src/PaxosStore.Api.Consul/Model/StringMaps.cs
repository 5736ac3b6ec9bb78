using System.Collections.Immutable;

namespace PaxosStore.Api.Consul.Model;

/// <summary>Converts between the maps of the model and those of stored records.</summary>
internal static class StringMaps
{
    internal static ImmutableSortedDictionary<string, string> Empty { get; } =
        ImmutableSortedDictionary.Create<string, string>(StringComparer.Ordinal);

    internal static ImmutableSortedDictionary<string, string> ToStored(IReadOnlyDictionary<string, string>? map) =>
        map is null ? Empty : Empty.AddRange(map);

    internal static IReadOnlyDictionary<string, string>? NullIfEmpty(IReadOnlyDictionary<string, string> map) =>
        map.Count == 0 ? null : map;
}
