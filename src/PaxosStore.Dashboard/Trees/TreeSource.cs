using PaxosStore.Dashboard.Common;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Dashboard.Trees;

/// <summary>
/// Reads and changes a tree of entries, either keys or znodes, as the visitor. Every method omits what the caller may
/// not read, and bounds its work. A prefix is any beginning of a name.
/// </summary>
public abstract class TreeSource
{
    private const int MaxVersions = 50;

    private protected const int MaxLargest = 8;
    private protected const int MaxMeasured = 250_000;

    private const int MaxLongNames = 1000;

    /// <summary>Gets the address of the page.</summary>
    internal abstract string Page { get; }

    /// <summary>Gets the key space of the entries.</summary>
    internal abstract KeySpace Space { get; }

    /// <summary>Gets the word for an entry.</summary>
    internal abstract string Noun { get; }

    /// <summary>Gets the maximum size of a name plus its value, in bytes.</summary>
    internal abstract int MaxBytes { get; }

    /// <summary>Lists the level below a prefix in order, starting at the name <paramref name="from"/>.</summary>
    internal abstract IEnumerable<TreeItem> List(
        CallerView state,
        ReadOnlyMemory<byte> prefix,
        ReadOnlyMemory<byte> from
    );

    /// <summary>Returns an entry with its history, or null if the store knows nothing about it.</summary>
    /// <exception cref="KvException">The caller may not read the entry.</exception>
    internal abstract Entry? Find(CallerView state, ReadOnlyMemory<byte> name);

    /// <summary>Returns the history as the visitor may see it, or null if the visitor may see none.</summary>
    internal abstract ChangeReader? ReadHistory(CallerView state);

    /// <summary>Enumerates each entry under a prefix with its size. Entries of one group are adjacent.</summary>
    private protected abstract IEnumerable<Usage> Measure(CallerView state, ReadOnlyMemory<byte> prefix);

    /// <summary>Writes a value if the entry is still at <paramref name="expected"/>, or is missing for null.</summary>
    /// <returns>False if somebody else has changed the entry.</returns>
    /// <exception cref="KvException">The store refused the write, or its outcome is unknown.</exception>
    /// <exception cref="EditException">The write is invalid.</exception>
    internal abstract Task<bool> TrySaveAsync(ReadOnlyMemory<byte> name, byte[] value, EntryVersion? expected);

    /// <summary>Deletes an entry if it is still at <paramref name="expected"/>.</summary>
    /// <inheritdoc cref="TrySaveAsync"/>
    internal abstract Task<bool> TryDeleteAsync(ReadOnlyMemory<byte> name, EntryVersion expected);

    /// <summary>Returns the groups below a prefix that use the most bytes.</summary>
    internal UsageReport FindLargest(CallerView state, ReadOnlyMemory<byte> prefix)
    {
        var largest = new PriorityQueue<Usage, long>();
        var total = new Usage(prefix, IsPrefix: true, 0, 0);
        var group = total;
        foreach (var entry in Measure(state, prefix).Take(MaxMeasured))
        {
            if (!entry.Name.Span.SequenceEqual(group.Name.Span))
            {
                Rank(group);
                group = entry with { Count = 0, Bytes = 0 };
            }

            group = group.Add(entry);
            total = total.Add(entry);
        }

        Rank(group);
        return new UsageReport(
            [.. largest.UnorderedItems.Select(item => item.Element).OrderByDescending(usage => usage.Bytes)],
            total,
            IsPartial: total.Count == MaxMeasured
        );

        void Rank(Usage usage)
        {
            if (usage.Count > 0)
            {
                largest.Enqueue(usage, usage.Bytes);
            }

            if (largest.Count > MaxLargest)
            {
                largest.Dequeue();
            }
        }
    }

    /// <summary>Returns the name that a link from <see cref="Links.ToEntry"/> refers to, or null.</summary>
    internal ReadOnlyMemory<byte>? Resolve(CallerView state, string name, string? hash)
    {
        var bytes = Names.Parse(name);
        if (string.IsNullOrEmpty(hash))
        {
            return bytes;
        }

        return List(state, bytes, default).Take(MaxLongNames).FirstOrDefault(i => Links.HashOf(i.Name) == hash)?.Name;
    }

    private protected static EntryVersion ToVersion(KeyValue entry, Stamp stamp) =>
        new(entry.Stored, entry.Version, entry.ModRevision, entry.CreateRevision, stamp);

    /// <summary>
    /// Returns an entry's values since its last creation, newest first, and the stamp of its deletion.
    /// </summary>
    private protected (List<EntryVersion> Versions, Stamp? Deletion) ReadVersions(
        ChangeReader history,
        ReadOnlyMemory<byte> name
    )
    {
        var versions = new List<EntryVersion>();
        Stamp? deletion = null;
        foreach (var (change, stamp) in history.Versions(new EntryFilter(Space, name, IsPrefix: false)))
        {
            if (change.IsDelete && versions.Count == 0 && deletion is null)
            {
                deletion = stamp;
                continue;
            }

            // The events come newest first. A change of a znode's ACL is an event too, but keeps the value and the
            // version number. Keep only the oldest event of each number, or the version would show the time of the ACL
            // change.
            var isSameValue = versions is [.., var newer] && newer.Number == change.Kv.Version;
            var isOtherLife = versions is [var newest, ..] && newest.CreateRevision != change.Kv.CreateRevision;
            if (change.IsDelete || isOtherLife || (versions.Count == MaxVersions && !isSameValue))
            {
                break;
            }

            if (isSameValue)
            {
                versions.RemoveAt(versions.Count - 1);
            }

            versions.Add(ToVersion(change.Kv, stamp));
            if (change.Kv.ModRevision == change.Kv.CreateRevision)
            {
                break;
            }
        }

        return (versions, deletion);
    }

    /// <exception cref="EditException">The entry is larger than the API allows.</exception>
    private protected void CheckSize(ReadOnlyMemory<byte> name, byte[] value)
    {
        if (name.Length + value.Length > MaxBytes)
        {
            throw EditException.TooLarge(MaxBytes);
        }
    }
}
