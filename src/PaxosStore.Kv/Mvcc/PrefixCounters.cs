using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Mvcc;

/// <summary>
/// Counts the usage of each quota as versions are added, so that checking a write needs no walk through the tree. The
/// counters follow from the keys, so snapshots and backups hold only the quotas.
/// </summary>
internal sealed class PrefixCounters(PrefixQuotas quotas, KeyNode? root)
{
    private readonly Footprint[] _used = quotas.Measure(root);

    // The quotas that have changed since Save, and their usage at that time.
    private readonly List<int> _changed = [];
    private readonly Footprint?[] _saved = new Footprint?[quotas.All.Length];

    public PrefixQuotas Quotas => quotas;

    public IReadOnlyList<Footprint> Used => _used;

    /// <summary>The growth that each quota has last refused. It is local, so no command may depend on it.</summary>
    public ImmutableDictionary<int, Footprint> Refused { get; private set; } =
        ImmutableDictionary<int, Footprint>.Empty;

    public void Add(byte[] key, Footprint growth)
    {
        var index = growth == default ? -1 : quotas.IndexOf(key);
        if (index < 0)
        {
            return;
        }

        if (_saved[index] is null)
        {
            _saved[index] = _used[index];
            _changed.Add(index);
        }

        _used[index] += growth;
    }

    public void Save()
    {
        foreach (var index in _changed)
        {
            _saved[index] = null;
        }

        _changed.Clear();
    }

    public void RollBack()
    {
        foreach (var index in _changed)
        {
            _used[index] = _saved[index]!.Value;
        }
    }

    /// <summary>Returns false if a prefix has grown since <see cref="Save"/>, and is now beyond its quota.</summary>
    public bool TryAdmit()
    {
        foreach (var index in _changed)
        {
            var growth = _used[index] - _saved[index]!.Value;
            var limit = quotas.All[index].Limit;
            if (growth.Fits(limit - _used[index]))
            {
                continue;
            }

            // A write that exceeds the whole quota never fits, so a warning about it would never end.
            if (growth.IsWithin(limit))
            {
                Refused = Refused.SetItem(index, growth);
            }

            return false;
        }

        return true;
    }
}
