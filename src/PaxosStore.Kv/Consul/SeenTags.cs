namespace PaxosStore.Kv.Consul;

/// <summary>Tells whether an instance of a service has a name or a tag that the instances before it lack.</summary>
/// <param name="catalog">Charges what is remembered.</param>
internal sealed class SeenTags(CatalogView catalog)
{
    // A reader pays for this set although it may see few of the services, so others must not be able to make it large.
    private const int MaxPairs = 4_096;
    private const int MaxCharacters = 128 << 10;

    private readonly HashSet<(string Service, string? Tag)> _seen = [];
    private int _characters;

    /// <summary>
    /// Remembers an instance, and returns whether it has a new name or tag. Those that a full set could not remember
    /// count as new again.
    /// </summary>
    public bool Add(CatalogService instance)
    {
        var isNew = Add(instance.Name, tag: null);
        foreach (var tag in instance.Tags)
        {
            isNew |= Add(instance.Name, tag);
        }

        return isNew;
    }

    private bool Add(string service, string? tag)
    {
        if (_seen.Contains((service, tag)))
        {
            return false;
        }

        var characters = service.Length + (tag?.Length ?? 0);
        if (_seen.Count < MaxPairs && _characters + characters <= MaxCharacters)
        {
            catalog.Keep(service);
            catalog.Keep(tag);
            _characters += characters;
            _seen.Add((service, tag));
        }

        return true;
    }
}
