namespace PaxosStore.Simulator.Whole;

/// <summary>
/// The uncommitted key changes of one Consul command. Each operation sees the changes of earlier operations. The
/// changes are committed together or discarded.
/// </summary>
internal sealed class ModelDraft(ModelKeys keys)
{
    private readonly SortedDictionary<string, ModelVersion> _changed = new(StringComparer.Ordinal);

    /// <summary>Gets the final version of each changed key, in key order.</summary>
    public IEnumerable<ModelVersion> Changed => _changed.Values;

    /// <summary>Gets the revision of all changes of the command.</summary>
    public long Revision => keys.Revision + 1;

    public ModelVersion? Find(string key)
    {
        if (!_changed.TryGetValue(key, out var changed))
        {
            return keys.Find(key, keys.Revision);
        }

        return changed.Deleted ? null : changed;
    }

    /// <summary>Returns the keys that begin with a prefix, in their order.</summary>
    public List<ModelVersion> Under(string prefix) =>
        [
            .. keys
                .UserKeys.Union(_changed.Keys)
                .Where(k => k.StartsWith(prefix, StringComparison.Ordinal))
                .Order(StringComparer.Ordinal)
                .Select(Find)
                .OfType<ModelVersion>(),
        ];

    /// <summary>Writes a key unless it is unchanged, and returns the resulting version.</summary>
    public ModelVersion Put(string key, string value, long lease, ulong flags, long lockIndex)
    {
        var now = Find(key);
        if (now is not null && (now.Value, now.Lease, now.Flags, now.LockIndex) == (value, lease, flags, lockIndex))
        {
            return now;
        }

        var version = 1L;
        if (now is not null)
        {
            version = now.Mod == Revision ? now.Version : now.Version + 1;
        }

        return _changed[key] = new ModelVersion(
            key,
            value,
            now?.Create ?? Revision,
            Revision,
            version,
            lease,
            Deleted: false
        )
        {
            Flags = flags,
            LockIndex = lockIndex,
        };
    }

    public void Delete(string key)
    {
        if (Find(key) is not null)
        {
            _changed[key] = new ModelVersion(key, "", 0, Revision, 0, 0, Deleted: true);
        }
    }
}
