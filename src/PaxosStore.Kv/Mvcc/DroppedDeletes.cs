using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Mvcc;

/// <summary>
/// Remembers the newest deletion that a compaction has dropped in each directory, in a table of a fixed size. A
/// directory is a key space, a table of the catalog, or the beginning of a key through a slash.
/// </summary>
/// <remarks>
/// The index of a Consul prefix must not fall below that of a deletion in it, or a client would miss the deletion. The
/// compact revision would be a safe bound too, but then every compaction would make the clients of all prefixes reload.
/// Directories whose hashes collide share an entry, which can only raise an index. No command reads the table, but
/// snapshots hold it, so that a client gets the same index from every member.
/// </remarks>
internal sealed class DroppedDeletes
{
    private const int Entries = 4096;

    // The index of an extra entry, whose revision is the minimum for every directory; see AddAll.
    private const int Floor = Entries;

    // These limits bound the work for one key. A deletion in a deeper or longer directory is recorded only for the
    // parents that are within the limits.
    private const int MaxDepth = 8;
    private const int MaxDirectoryBytes = 256;

    private readonly ImmutableSortedDictionary<int, long>.Builder _table = ImmutableSortedDictionary.CreateBuilder<
        int,
        long
    >();

    /// <summary>Gets the revisions by entry, for a view.</summary>
    public ImmutableSortedDictionary<int, long> Table => _table.ToImmutable();

    /// <summary>Returns a revision that no dropped deletion in a range of internal keys exceeds; or 0.</summary>
    public static long FindNewest(ImmutableSortedDictionary<int, long> table, in KeyRange range)
    {
        // A deletion of a/b/c is recorded for the key space, for a/ and for a/b/. So each directory that contains the
        // whole range gives an upper bound, and the lowest is the most precise. The key space always gives one.
        var newest = long.MaxValue;
        var start = range.Start.Span;
        foreach (var length in FindDirectories(start, stackalloc int[MaxDepth]))
        {
            if (range.End is not { } end || end.Span.SequenceCompareTo(KeyRange.After(start[..length])) <= 0)
            {
                newest = Math.Min(newest, table.GetValueOrDefault(GetEntry(start[..length])));
            }
        }

        return Math.Max(newest, table.GetValueOrDefault(Floor));
    }

    /// <summary>Writes a table at the end of a record.</summary>
    public static void Write(ByteWriter writer, ImmutableSortedDictionary<int, long> table)
    {
        foreach (var (entry, revision) in table)
        {
            writer.Signed(entry).Signed(revision);
        }
    }

    /// <summary>Reads what <see cref="Write"/> has written.</summary>
    public void Read(ref ByteReader reader, long compactRevision)
    {
        for (var previous = -1; reader.Remaining > 0; )
        {
            var (entry, revision) = (reader.Int(), reader.Signed());
            if (entry <= previous || entry > Floor || revision <= 0 || revision > compactRevision)
            {
                throw new FormatException("a dropped deletion is invalid");
            }

            _table[entry] = revision;
            previous = entry;
        }
    }

    /// <summary>Records a tombstone. They arrive in the order of their revisions.</summary>
    public void Add(KeyVersion tombstone)
    {
        foreach (var length in FindDirectories(tombstone.Key, stackalloc int[MaxDepth]))
        {
            _table[GetEntry(tombstone.Key.AsSpan(0, length))] = tombstone.ModRevision;
        }
    }

    /// <summary>Records that any key may have been deleted at a revision.</summary>
    public void AddAll(long revision)
    {
        _table.Clear();
        _table[Floor] = revision;
    }

    private static int GetEntry(ReadOnlySpan<byte> directory) => (int)(LargeValue.ComputeHash(directory) % Entries);

    /// <summary>Returns the lengths of an internal key's directories, the outermost first.</summary>
    private static Span<int> FindDirectories(ReadOnlySpan<byte> key, Span<int> lengths)
    {
        var count = 0;
        for (var at = 0; at < Math.Min(key.Length, MaxDirectoryBytes) && count < lengths.Length; at++)
        {
            // User keys have a directory at each slash. Catalog and znode keys have just one below the key space: their
            // table, which the second byte names.
            var endsDirectory = (KeySpace)key[0] == KeySpace.User ? key[at] == '/' : at == 1;
            if (at == 0 || endsDirectory)
            {
                lengths[count++] = at + 1;
            }
        }

        return lengths[..count];
    }
}
