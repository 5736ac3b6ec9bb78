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

    // These arrays record how each prefix has grown since Save, without its lock delays. If the delays counted, a full
    // prefix would refuse a command that ends a session, and the failed holder would keep its locks.
    private readonly Footprint[] _growth = new Footprint[quotas.All.Length];
    private readonly bool[] _hasNewKey = new bool[quotas.All.Length];

    public PrefixQuotas Quotas => quotas;

    public IReadOnlyList<Footprint> Used => _used;

    /// <summary>The growth that each quota has last refused. It is local, so no command may depend on it.</summary>
    public ImmutableDictionary<int, Footprint> Refused { get; private set; } =
        ImmutableDictionary<int, Footprint>.Empty;

    public void Add(byte[] key, Footprint growth, bool isNew)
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
        if (key[0] != (byte)KeySpace.Catalog)
        {
            _growth[index] += growth;
            _hasNewKey[index] |= isNew;
        }
    }

    public void Save()
    {
        foreach (var index in _changed)
        {
            _saved[index] = null;
            _growth[index] = default;
            _hasNewKey[index] = false;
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

    /// <summary>
    /// Returns false if a prefix is beyond its quota, and has grown or got a new key since <see cref="Save"/>.
    /// </summary>
    public bool TryAdmit()
    {
        foreach (var index in _changed)
        {
            var growth = _growth[index];
            var limit = quotas.All[index].Limit;
            if (_hasNewKey[index] ? _used[index].IsWithin(limit) : growth.Fits(limit - _used[index]))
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
