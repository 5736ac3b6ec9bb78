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
    internal const int MaxVersions = 50;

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
    /// <param name="state">The view and the caller.</param>
    /// <param name="name">The name.</param>
    /// <param name="searchesFiles">Whether to search the history files for versions before a deletion.</param>
    /// <exception cref="KvException">The caller may not read the entry.</exception>
    internal abstract Entry? Find(CallerView state, ReadOnlyMemory<byte> name, bool searchesFiles = false);

    /// <summary>Returns whether the caller may read an entry, which need not exist.</summary>
    internal abstract bool MayRead(CallerView state, ReadOnlyMemory<byte> name);

    /// <summary>Returns whether the caller may delete an entry, or else create or change it.</summary>
    internal abstract bool MayWrite(CallerView state, ReadOnlyMemory<byte> name, bool deletes);

    /// <summary>Returns false if it is certain that the caller may revert no entry of a change.</summary>
    internal virtual bool MayRevert(CallerView state, RevisionChange change) =>
        change.Count > 1 || MayWrite(state, change.Prefix, deletes: change.Created == 1);

    /// <summary>Tells how an entry that is created again differs from a deleted version.</summary>
    internal abstract string DescribeRecreation(EntryVersion deleted);

    /// <summary>Returns the history as the visitor may see it, or null if the visitor may see none.</summary>
    internal abstract ChangeReader? ReadHistory(CallerView state);

    /// <summary>Enumerates each entry under a prefix with its size. Entries of one group are adjacent.</summary>
    private protected abstract IEnumerable<Usage> Measure(CallerView state, ReadOnlyMemory<byte> prefix);

    /// <summary>Writes a value if the entry is still at <paramref name="expected"/>, or is missing for null.</summary>
    /// <remarks>A key gets the flags, unless it has a lease or a session, which a change of flags would end.</remarks>
    /// <returns>False if somebody else has changed the entry.</returns>
    /// <exception cref="KvException">The store refused the write, or its outcome is unknown.</exception>
    /// <exception cref="EditException">The write is invalid.</exception>
    internal abstract Task<bool> TrySaveAsync(
        ReadOnlyMemory<byte> name,
        byte[] value,
        EntryVersion? expected,
        ulong flags
    );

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

        // A deleted entry is not in the tree, but the history has its name.
        var deletions = ReadHistory(state)?.Versions(new EntryFilter(Space, bytes) { OnlyDeletes = true }) ?? [];
        var live = List(state, bytes, default).Select(item => item.Name).Take(MaxLongNames);
        var deleted = deletions.Select(stamped => stamped.Event.Kv.Key).Take(MaxLongNames);
        var found = live.Concat(deleted).FirstOrDefault(candidate => Links.HashOf(candidate) == hash);
        return found.IsEmpty ? default(ReadOnlyMemory<byte>?) : found;
    }

    private protected static EntryVersion ToVersion(StampedEvent stamped)
    {
        var entry = stamped.Event.Kv;
        return new EntryVersion(entry.Stored, entry.Version, entry.ModRevision, entry.CreateRevision, stamped.Stamp)
        {
            Flags = stamped.Flags,
            IsTemporary = entry.Lease != 0,
        };
    }

    /// <summary>Returns an entry's values, newest first.</summary>
    private protected List<EntryVersion> ReadVersions(
        ChangeReader history,
        ReadOnlyMemory<byte> name,
        bool searchesFiles
    )
    {
        var versions = new List<EntryVersion>();
        Deletion? deletion = null;
        foreach (var stamped in history.Versions(new EntryFilter(Space, name, IsPrefix: false)))
        {
            if (stamped.Event.IsDelete)
            {
                deletion = new Deletion(stamped.Event.Kv.ModRevision, stamped.Stamp);
                continue;
            }

            var version = ToVersion(stamped) with { Deletion = deletion };
            deletion = null;

            // The events come newest first. A change of a znode's ACL is an event too, but keeps the value and the
            // version number. Keep only the oldest event of each number, or the version would show the time of the ACL
            // change.
            if (
                versions is [.., var newer]
                && newer.Number == version.Number
                && newer.CreateRevision == version.CreateRevision
            )
            {
                versions[^1] = version with { Deletion = newer.Deletion };
            }
            else if (versions.Count < MaxVersions)
            {
                versions.Add(version);
            }
            else
            {
                break;
            }

            // Nothing in the files tells whether an entry has existed before its creation, so looking for that may read
            // a week of history.
            if (version.Revision == version.CreateRevision && !stamped.FollowsDeletion && !searchesFiles)
            {
                break;
            }
        }

        return versions;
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
