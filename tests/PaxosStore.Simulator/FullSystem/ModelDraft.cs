namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// The uncommitted key changes of one Consul command. Each operation sees the changes of earlier operations. The
/// changes are committed together or discarded.
/// </summary>
internal sealed class ModelDraft(ModelKeys keys)
{
    private readonly SortedDictionary<string, ModelKeyValue> _changed = new(StringComparer.Ordinal);

    /// <summary>Gets the final version of each changed key, in key order.</summary>
    public IEnumerable<ModelKeyValue> Changed => _changed.Values;

    /// <summary>Gets the revision at which the changes will be committed.</summary>
    public long Revision => keys.Revision + 1;

    public ModelKeyValue? Find(string key)
    {
        if (!_changed.TryGetValue(key, out var changed))
        {
            return keys.Find(key, keys.Revision);
        }

        return changed.Deleted ? null : changed;
    }

    /// <summary>Returns the keys that begin with a prefix, in their order.</summary>
    public List<ModelKeyValue> FindByPrefix(string prefix) =>
        [
            .. keys
                .AllKeys.Union(_changed.Keys)
                .Where(k => k.StartsWith(prefix, StringComparison.Ordinal))
                .Order(StringComparer.Ordinal)
                .Select(Find)
                .OfType<ModelKeyValue>(),
        ];

    /// <summary>Writes a key unless it is unchanged, and returns the resulting version.</summary>
    public ModelKeyValue Put(string key, string value, long lease, ulong flags, long lockIndex)
    {
        var current = Find(key);
        if (
            current is not null
            && (current.Value, current.Lease, current.Flags, current.LockIndex) == (value, lease, flags, lockIndex)
        )
        {
            return current;
        }

        var version = 1L;
        if (current is not null)
        {
            version = current.ModRevision == Revision ? current.Version : current.Version + 1;
        }

        return _changed[key] = new ModelKeyValue(
            key,
            value,
            current?.CreateRevision ?? Revision,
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
            _changed[key] = new ModelKeyValue(key, "", 0, Revision, 0, 0, Deleted: true);
        }
    }
}
