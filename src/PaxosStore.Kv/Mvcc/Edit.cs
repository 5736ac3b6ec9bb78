using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Mvcc;

/// <summary>What a key holds beside its name and its revisions.</summary>
internal readonly record struct KeyContent(ReadOnlyMemory<byte> Value, long Lease = 0, KeyAttributes? Attributes = null)
{
    public static KeyContent Of(KeyVersion version) => new(version.Value, version.Lease, version.Attributes);

    public bool Equals(KeyContent other) =>
        Lease == other.Lease && Attributes == other.Attributes && Value.Span.SequenceEqual(other.Value.Span);

    public override int GetHashCode() => (Value.Length, Lease).GetHashCode();
}

/// <summary>
/// Changes that a command prepares before it writes them at one revision, or drops them. Later steps of the command see
/// earlier ones. A key is written once, and only if a step has changed it. That holds even if a later step restores the
/// old content, because the reply tells the new revision.
/// </summary>
internal sealed class Edit(MvccReader stored, WorkBudget budget)
{
    private readonly SortedDictionary<byte[], KeyContent?> _changes = new(ByteOrder.Instance);

    // Keys that were deleted and written again: they begin anew, even with the content they had.
    private readonly SortedSet<byte[]> _renewed = new(ByteOrder.Instance);

    // How the live keys differ from the stored ones. These sets find the rank of a key in logarithmic time.
    private readonly ImmutableSortedSet<byte[]>.Builder _added = NewKeySet();
    private readonly ImmutableSortedSet<byte[]>.Builder _removed = NewKeySet();
    private readonly Dictionary<long, List<byte[]>> _attached = [];

    /// <summary>Revision at which the changes will be written.</summary>
    public long Revision => stored.Revision + 1;

    /// <summary>Keys that this edit has put with a lease. A later step may have detached them.</summary>
    public IEnumerable<byte[]> AttachedTo(long lease) => _attached.GetValueOrDefault(lease) ?? [];

    /// <summary>What a key holds by now; null when there is none.</summary>
    public KeyContent? Find(byte[] key)
    {
        budget.Charge(1);
        if (_changes.TryGetValue(key, out var changed))
        {
            return changed;
        }

        return Before(key) is { } live ? KeyContent.Of(live) : null;
    }

    /// <summary>The key as it was before the command; null when there was none.</summary>
    public KeyVersion? Before(byte[] key) =>
        KeyTree.Find(stored.Root, key) is { IsTombstone: false } live ? live : null;

    /// <summary>Revisions that the key will have after the command: of its creation and its last change.</summary>
    public (long Create, long Mod) Revisions(byte[] key)
    {
        var before = Before(key);
        return (
            before is null || _renewed.Contains(key) ? Revision : before.CreateRevision,
            _changes.ContainsKey(key) ? Revision : before?.ModRevision ?? Revision
        );
    }

    /// <summary>Keys that are there by now and begin with <paramref name="prefix"/>, in their order.</summary>
    public List<byte[]> KeysUnder(byte[] prefix)
    {
        if (IsEmptyUnder(prefix))
        {
            return [];
        }

        var versions = stored.LiveUnder(prefix);
        var (first, count) = RanksUnder(_added, prefix);
        budget.Charge(versions.Count + count);
        var keys = versions.Select(version => version.Key).Where(key => !_removed.Contains(key)).ToList();
        if (count > 0)
        {
            keys.AddRange(Enumerable.Range(first, count).Select(rank => _added[rank]));
            keys.Sort(ByteOrder.Instance);
        }

        return keys;
    }

    /// <summary>Whether no key is there by now that begins with <paramref name="prefix"/>.</summary>
    public bool IsEmptyUnder(byte[] prefix)
    {
        budget.Charge(1);
        return RanksUnder(_added, prefix).Count == 0 && stored.CountUnder(prefix) == RanksUnder(_removed, prefix).Count;
    }

    public void Put(byte[] key, KeyContent content)
    {
        if (Find(key) == content)
        {
            return;
        }

        if (_changes.TryGetValue(key, out var changed) && changed is null)
        {
            _renewed.Add(key);
        }

        Change(key, content);
        if (content.Lease != 0)
        {
            _attached.TryAdd(content.Lease, []);
            _attached[content.Lease].Add(key);
        }
    }

    public void Delete(byte[] key)
    {
        if (Find(key) is not null)
        {
            Change(key, null);
        }
    }

    /// <summary>Writes the changes and ends the edit; the revision moves by one if there are any.</summary>
    public void Commit(MvccStore store)
    {
        store.Begin();
        foreach (var (key, content) in _changes)
        {
            // A key that lasted for this command only leaves its trace: its revision has been told, and must not be
            // another's.
            if (content is null && store.Find(key) is null)
            {
                store.Put(key, default, 0, null);
            }

            if ((content is null || _renewed.Contains(key)) && store.Find(key) is { } live)
            {
                store.Delete(live);
            }

            if (content is { } written)
            {
                store.Put(key, KeyVersion.Own(written.Value), written.Lease, written.Attributes);
            }
        }

        store.Commit();
    }

    private void Change(byte[] key, KeyContent? content)
    {
        var before = Before(key);
        if (before is not null && !_changes.ContainsKey(key))
        {
            budget.AllowChange(before.Value.Length);
        }

        _changes[key] = content;
        _added.Remove(key);
        _removed.Remove(key);
        if (before is null && content is not null)
        {
            _added.Add(key);
        }

        if (before is not null && content is null)
        {
            _removed.Add(key);
        }
    }

    private static ImmutableSortedSet<byte[]>.Builder NewKeySet() =>
        ImmutableSortedSet.CreateBuilder<byte[]>(ByteOrder.Instance);

    // A prefix begins with its key space, so some key always follows it.
    private static (int First, int Count) RanksUnder(ImmutableSortedSet<byte[]>.Builder keys, byte[] prefix)
    {
        var first = Rank(keys.IndexOf(prefix));
        return (first, Rank(keys.IndexOf(KeyRange.After(prefix))) - first);

        static int Rank(int index) => index < 0 ? ~index : index;
    }
}
